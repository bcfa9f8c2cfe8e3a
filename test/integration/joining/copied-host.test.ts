/** A host that joined by token, and whose folder is copied. */
import { cpSync } from "node:fs";
import { expect, test } from "vitest";
import { hostMaker, patience } from "./hosts.ts";

const newHost = hostMaker();

test("a running copy of a joined host is reported by its name", async () => {
  const [founder, copy] = [await newHost(), await newHost()];
  await founder.start(["--init", "--name", "founder"]);
  await founder.stop("SIGTERM");
  cpSync(founder.dir, copy.dir, { recursive: true });
  await founder.restart();
  await copy.start(["--join", founder.gossip]);
  const status = async () => (await founder.ask("/v1/status")).text();
  await expect.poll(status, patience).toContain("name_shared");
});
