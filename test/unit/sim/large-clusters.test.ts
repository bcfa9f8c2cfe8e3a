/** If every node passes over all members when one fails, thousands of nodes no longer fit into a simulation. */
import { expect, test } from "vitest";
import { Directory } from "../../../core/swim/directory.ts";
import { createRun } from "../../../sim/run/run.ts";
import { defineScenario } from "../../../sim/scenario/parse.ts";

/** Counts the work, since times would depend on the machine. A spy would keep the arguments of millions of calls. */
function countLookUps(work: () => void): number {
  const originals = Object.getOwnPropertyDescriptors(Directory.prototype);
  let count = 0;
  for (const name of ["slotOf", "addressOf", "identityOf"] as const) {
    const original = originals[name].value as (this: Directory, key: unknown) => unknown;
    Object.defineProperty(Directory.prototype, name, {
      value(this: Directory, key: unknown) {
        count++;
        return original.call(this, key);
      },
    });
  }
  try {
    work();
  } finally {
    Object.defineProperties(Directory.prototype, originals);
  }
  return count;
}

function lookUpsPerNode(nodes: number): number {
  const scenario = defineScenario({
    nodes,
    durationMs: 5000,
    start: "warm",
    network: { latencyMs: 1, loss: 0.01 },
    faults: [{ kind: "crash", atMs: 1000, node: 7 }],
  });
  const run = createRun(scenario, { seed: "1", checks: [] });
  const lookUps = countLookUps(() => run.step(4_900_000));
  run.abandon();
  return lookUps / nodes;
}

test("SW28: a crash costs each of 400 simulated nodes about as many look-ups of members as each of 50", () => {
  expect(lookUpsPerNode(400) / lookUpsPerNode(50)).toBeLessThan(1.5);
});
