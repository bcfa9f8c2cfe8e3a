/** Commands read a running node's `--set` options from /proc, which simulated hosts lack. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { hostMaker } from "./hosts.ts";

const newHost = hostMaker();

test("a token from --set is not reported as revoked, and a reload names the list that it hides", async () => {
  const a = await newHost();
  await a.start([
    "--init",
    "--set",
    `api.tokens=[{"name":"app","hash":"sha256:${"0".repeat(64)}"}]`,
  ]);
  expect(await a.run("token", "revoke", "app")).toMatchObject({
    status: 3,
    stderr: expect.stringContaining("--set") as string,
  });
  expect((await a.run("reload")).stdout).toBe("nothing has changed\n");
  writeFileSync(join(a.dir, "patina.toml"), a.read("patina.toml").replace('"app"', '"other"'));
  expect((await a.run("reload")).stdout).toContain("--set overrides it");
});
