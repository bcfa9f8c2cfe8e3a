/** One seed of `npm run search:growth`, in a process of its own, since counting changes V8 and SQLite for good. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { draw } from "../../search/growth/growth.ts";
import { needs } from "../../support/needs.ts";

const seed = "6";
/** It takes a minute of CPU time, which a busy machine may stretch beyond the usual limit. */
const options = { ...needs("cc"), timeout: 1_500_000 };

test("no work grows faster than a service, also while its hosts are silent", options, () => {
  expect(draw(seed).shape.isOneService).toBe(true);
  const main = join(import.meta.dirname, "../../search/growth/main.ts");
  const words = [main, "--from", seed, "--runs", "1", "--only", "instances", "--counts"];
  const { stdout, stderr, status } = spawnSync(process.execPath, words, { encoding: "utf8" });
  const findings = stdout.split("\n").filter((line) => line.startsWith("✗"));
  expect({ status, findings }, stderr).toEqual({ status: 0, findings: [] });
  // The counts show work that does grow.
  const line = /query a large service, with a silent host: (\d+) -> (\d+) steps/;
  const [, small, large] = line.exec(stdout) ?? [];
  expect(Number(large) / Number(small)).toBeGreaterThan(5);
});
