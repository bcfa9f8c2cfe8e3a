/** What is not responding in a real node: it is told, the process ends so that a service manager starts it again, and nothing is lost. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { childrenOf, commandOf } from "../../support/child-processes.ts";
import { needsLinux } from "../../support/needs.ts";
import { plannedCluster } from "../../support/node-process.ts";

const watchful = { "watchdog.stuck_ms": 1000, "watchdog.restart": true };

/** A module that runs first in every thread: the network thread is not responding for ever once a file is there. */
const stuckOnDemand = (file: string): string => `
import { existsSync } from "node:fs";
import { isMainThread, workerData } from "node:worker_threads";
if (!isMainThread && workerData?.gossip !== undefined) {
  setInterval(() => {
    if (existsSync(${JSON.stringify(file)})) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  }, 50);
}
`;

test("a hung network thread stops the node, which has all its rows after a restart", async () => {
  const cluster = await plannedCluster({ nodes: 1, settings: watchful });
  const [module, file] = [join(cluster.dir, "stuck.mjs"), join(cluster.dir, "now")];
  writeFileSync(module, stuckOnDemand(file));
  const node = await cluster.start(0, [], { env: { NODE_OPTIONS: `--import=${module}` } });
  expect((await node.transact(["INSERT INTO kv VALUES ('a', '1')"])).version).toBe(1);
  writeFileSync(file, "");
  expect(await node.exited).toEqual({ code: 1, signal: null });
  expect(cluster.log(0)).toMatch(/the network thread is not responding/);
  expect(cluster.log(0)).toMatch(/is stuck: exiting so that the node is restarted/);

  const again = await cluster.start(0);
  expect(await again.rows("SELECT k FROM kv")).toEqual([["a"]]);
  expect((await again.transact(["INSERT INTO kv VALUES ('b', '1')"])).version).toBe(2);
});

function stopWriterOf({ pid: parent }: { pid: number }): number | undefined {
  const writer = childrenOf(parent).find((pid) =>
    /runtime\/(engine\/)?writer\//.test(commandOf(pid)),
  );
  if (writer !== undefined) process.kill(writer, "SIGSTOP");
  return writer;
}

test(
  "a hung writer process is replaced, and one that outlives its node does not block the restart",
  needsLinux,
  async () => {
    const cluster = await plannedCluster({ nodes: 1, settings: watchful });
    const node = await cluster.start(0);
    expect((await node.transact(["INSERT INTO kv VALUES ('a', '1')"])).version).toBe(1);
    expect(stopWriterOf(node)).toBeDefined();
    // A write with a timeout would have the writer replaced for that.
    const insert = "INSERT INTO kv VALUES ('b', '1')";
    expect((await node.transact([insert], "?timeout=0")).version).toBe(2);
    expect(cluster.log(0)).toMatch(/the writer process is being restarted/);

    const orphan = stopWriterOf(node) as number;
    process.kill(node.pid, "SIGKILL");
    await node.exited;
    const again = await cluster.start(0);
    expect(await again.rows("SELECT k FROM kv")).toEqual([["a"], ["b"]]);
    expect((await again.transact(["INSERT INTO kv VALUES ('c', '1')"])).version).toBe(3);
    expect(commandOf(orphan)).toBe("");
  },
);
