/** The soak for some seconds; for longer: `npm run soak`. */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { deep } from "../../depth.ts";
import { replaceHosts } from "../../search/hosts/replace-hosts.ts";
import { runSoak } from "../../search/soak/soak.ts";

test("no acknowledged write is lost, and all agree, through kills, pauses and restarts beside a sick host", async () => {
  const said: string[] = [];
  const result = await runSoak({
    seed: "suite",
    nodes: 3,
    hasSickHost: true,
    network: "proxies",
    ms: deep(6_000),
    dir: mkdtempSync(join(tmpdir(), "patina-soak-")),
    tell: (line) => said.push(line),
  });
  expect(result.wrong, said.join("\n")).toBeNull();
  expect(result.acknowledged).toBeGreaterThan(0);
  expect(result.agreed.answered).toBeGreaterThan(0);
  expect(Object.values(result.faults).reduce((sum, n) => sum + n, 0)).toBeGreaterThan(0);
});

test("no acknowledged write is lost while a host is replaced", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-soak-"));
  const result = await replaceHosts({ seed: "a", ms: 0, dir, tell: () => {} });
  expect(result.wrong).toBeNull();
  expect(Math.min(result.replaced, result.acknowledged, result.locks)).toBeGreaterThan(0);
});
