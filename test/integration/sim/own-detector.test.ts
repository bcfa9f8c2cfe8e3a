import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { testFolder } from "../../support/folders.ts";
import { startedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

test("SW40: real nodes find a crash with φ accrual, and return to SWIM when their detector throws", async () => {
  const file = join(testFolder(), "detector.ts");
  writeFileSync(
    file,
    `import { existsSync } from "node:fs";
    import { defineModule } from "patina/sim";
    import phi from "${resolve("experiments/examples/phi-accrual.ts")}";
    export default defineModule({ params: phi.params, detector(node) {
      const own = phi.detector(node);
      return { ...own, tick() {
        if (node.peers.length === 0 && existsSync("${file}.armed")) throw new Error("left alone");
        for (const peer of node.peers) node.send(peer, "hello");
        own.tick();
      } };
    } });`,
  );
  const settings = { "gossip.profile": "fast", "gossip.detector_module": file };
  const cluster = await startedCluster({ nodes: 2, settings });
  writeFileSync(`${file}.armed`, "");
  await cluster.stop(1, "SIGKILL");
  await expect
    .poll(() => readFileSync(cluster.logFile(0), "utf8"), { timeout: 60_000 })
    .toMatch(/loaded a failure detector[^]*SWIM's probes.*left alone/);
  expect(cluster.unexpectedExit).toBeNull();

  writeFileSync(file, "export default {};");
  for (const command of [["agent"], ["config", "check"]]) {
    const { status, stdout, stderr } = await patina([...command, "-c", cluster.plan(1).configFile]);
    expect([status, stdout + stderr]).toEqual([3, expect.stringContaining("has no detector")]);
  }
});
