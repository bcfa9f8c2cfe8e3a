/**
 * The built-in scenario `random-schemas`. Each seed gets its own tables, indexes, views and triggers, schema changes
 * that reach the nodes at different times, and realistic transactions. All of that is explicit in the scenario, so a
 * failing run can be shrunk and read; only network and disk faults are left to the nemesis.
 */
import { assert } from "../../core/base/assert.ts";
import type { Rng } from "../../core/base/rng.ts";
import { createRng } from "../kernel/rng.ts";
import { parseScenario } from "../scenario/parse.ts";
import type { Scenario } from "../scenario/scenario.ts";
import { Draw } from "./draw.ts";
import { type SchemaShape, schemaSql } from "./shape.ts";
import { makeStages } from "./stages.ts";
import { firstRows, makeTransaction } from "./statements.ts";

export const randomSchemas = {
  name: "random-schemas",
  summary: "Random tables, triggers and SQL; schema files that reach nodes at different times.",
  nodes: 3,
  minNodes: 1,
} as const;

/**
 * Runs are short, because the bugs a seed finds depend on its schema: many short runs find more than a few long ones.
 */
const durationMs = 2000;
/** A fault-free start in which all nodes get some rows, so that later writes conflict. */
const quietMs = 300;
const everyMs = 30;

/** The scenario of one seed. @throws RangeError for too few nodes. */
export function drawScenario(seed: string, nodes: number = randomSchemas.nodes): Scenario {
  const { name, summary, minNodes } = randomSchemas;
  if (!Number.isInteger(nodes) || nodes < minNodes) {
    throw new RangeError(`${name} takes at least ${minNodes} nodes, not ${nodes}`);
  }
  const rng = createRng(seed).fork(name);
  const draw = new Draw(rng.fork("schema"));
  const now = "strftime('%Y-%m-%d %H:%M:%f', 'now')";
  const stages = makeStages(draw, { stages: draw.one([1, 1, 1, 2, 2, 3]), now });
  const texts = stages.map(schemaSql);
  const changes = planChanges(new Draw(rng.fork("changes")), stages.length, nodes);
  const parsed = parseScenario(
    {
      name,
      summary,
      nodes,
      durationMs,
      schema: texts[0],
      network: { latencyMs: { min: 1, max: 20 }, loss: 0.02, duplicate: 0.01 },
      clocks: { skewMsMax: 500, driftPpmMax: 200 },
      workload: writes(rng.fork("writes"), stages, changes, nodes),
      faults: [
        ...changes.map(({ atMs, node, stage }) => {
          return { kind: "schema", atMs, node, schema: texts[stage] };
        }),
        {
          kind: "random",
          fromMs: quietMs,
          toMs: durationMs,
          everyMs: 250,
          kinds: ["partition", "partition", "link", "crash", "pause", "clock"],
        },
      ],
      expect: { convergeWithinMs: 60_000 },
      collect: { everyMs: 400, forgetAfterMs: 2000 },
      start: "warm",
    },
    name,
  );
  assert(parsed.ok, parsed.ok ? "a scenario that was drawn is valid" : parsed.error);
  return parsed.scenario;
}

interface Change {
  readonly atMs: number;
  readonly node: number;
  readonly stage: number;
}

/**
 * Each stage reaches some nodes, one by one, before the next stage starts. The last reaches all when the faults end.
 */
function planChanges(draw: Draw, stages: number, nodes: number): Change[] {
  const changes: Change[] = [];
  const span = (durationMs - quietMs) / stages;
  for (let stage = 1; stage < stages; stage++) {
    const fromMs = quietMs + span * (stage - 0.5);
    const reached = draw.some(
      Array.from({ length: nodes }, (_, n) => n),
      70,
    );
    // At least one node must get the stage, or it would never be deployed.
    if (reached.length === 0) reached.push(draw.between(0, nodes - 1));
    for (const node of reached) {
      changes.push({ atMs: Math.floor(fromMs + draw.between(0, 99) * 0.01 * span), node, stage });
    }
  }
  return changes.sort((a, b) => a.atMs - b.atMs);
}

function writes(
  rng: Rng,
  stages: readonly SchemaShape[],
  changes: readonly Change[],
  nodes: number,
): object[] {
  const draw = new Draw(rng);
  const stageOf = (node: number, atMs: number): SchemaShape => {
    const last = changes.findLast((change) => change.node === node && change.atMs < atMs);
    return stages[last?.stage ?? 0] as SchemaShape;
  };
  const work: object[] = firstRows(draw, stages[0] as SchemaShape).map((sql, i) => {
    return { kind: "sql", atMs: 20 + 5 * i, node: 0, statements: [sql] };
  });
  for (let atMs = quietMs; atMs < durationMs; atMs += draw.between(1, 2 * everyMs)) {
    const node = draw.between(0, nodes - 1);
    work.push({ kind: "sql", atMs, node, statements: makeTransaction(draw, stageOf(node, atMs)) });
  }
  return work;
}
