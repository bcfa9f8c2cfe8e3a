/** The check `waits` on made-up events. That it finds wrong waits is shown by the mutants in test/search/mutants/list-waits.ts. */
import { expect, test } from "vitest";
import { WaitsCheck } from "../../../../sim/check/waits.ts";
import type { SimNode } from "../../../../sim/host/node.ts";
import { Packet, planeIndex } from "../../../../sim/network/packet.ts";
import { createRun } from "../../../../sim/run/run.ts";
import { parseScenario } from "../../../../sim/scenario/parse.ts";

/** What is reported if node 0 says that it has caught up, after a report that was sent so long after its start. */
function violationsAfterReport(afterStartUs: number): string[] {
  const faults = [{ kind: "partition", atMs: 0, groups: [[0], [1]] }];
  const workload = [{ kind: "random", ratePerSec: 50 }];
  const parsed = parseScenario(
    { nodes: 2, start: "warm", durationMs: 2000, faults, workload },
    "apart",
  );
  if (!parsed.ok) throw new Error(parsed.error);
  const run = createRun(parsed.scenario, { seed: 1, use: {} });
  run.step(1_000_000);
  run.abandon();
  const [check, node] = [new WaitsCheck(run.world), run.world.nodes[0] as SimNode];
  const sentUs = run.nowUs + afterStartUs;
  check.booted(node);
  check.received(
    new Packet(1, 1, 0, planeIndex.sync, true, "syncDigest", new Uint8Array(), sentUs, 1, 1),
  );
  check.caughtUp(node);
  return run.world.violations.map(({ check: name }) => name);
}

test("RD01: a node that is ready but behind is found, unless the report was on its way when it started", () => {
  expect([violationsAfterReport(1), violationsAfterReport(0)]).toEqual([["waits"], []]);
});
