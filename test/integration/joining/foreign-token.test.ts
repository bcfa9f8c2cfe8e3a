import { expect, test } from "vitest";
import { hostMaker } from "./hosts.ts";

const newHost = hostMaker();
const warning = "the join token is ignored";

test("a member warns of another cluster's join token, but not of its own cluster's or a missing one", async () => {
  const [founder, mistaken] = [await newHost(), await newHost()];
  await Promise.all([founder.start(["--init"]), mistaken.start(["--init"])]);
  await Promise.all([founder.stop(), mistaken.stop()]);

  for (const file of ["join.token", "deleted.token"]) {
    await mistaken.start(["--join", mistaken.gossip, "--token-file", file]);
    await mistaken.stop();
  }
  expect(mistaken.log).not.toContain(warning);

  mistaken.launch(["--join", founder.gossip, "--token", founder.read("join.token")]);
  await expect.poll(() => mistaken.log).toContain(warning);
  expect(mistaken.log).toContain("choose an empty folder with --dir");
});
