/** What docs/promises.md says of linearizability, judged from simulated histories by an outside checker: porcupine. */
import { describe, expect, test } from "vitest";
import {
  checkLinearizable,
  defineModule,
  parseScenario,
  runScenario,
} from "../../../packaging/exports/sim.ts";
import type { Operation } from "../../../sim/history/operation.ts";
import type { Client, Steps } from "../../../sim/module/api.ts";
import { skipFor } from "../../support/needs.ts";
import { porcupine, whyNoPorcupine } from "../../../bench/check/porcupine/run.ts";

/** What a client does with a row. Undefined: it had no effect. `isOpen`: its outcome is unknown. */
type Turn = (
  client: Client,
  id: number,
  value: string,
) => Steps<(Pick<Operation, "op" | "value" | "result"> & { isOpen?: boolean }) | undefined>;

const rows = 12;
const look = "SELECT v FROM cell WHERE id = ?";

/** The history of each row, from four clients at three nodes with a partition, a pause and a crash. */
function histories(turn: Turn): Operation[][] {
  const byRow = Array.from({ length: rows }, (): Operation[] => []);
  const use = defineModule({
    schema: ["CREATE TABLE cell (id INTEGER PRIMARY KEY, v TEXT NOT NULL DEFAULT '')"],
    setup: byRow.map((_, id) => ["INSERT INTO cell (id) VALUES (?)", [id]] as const),
    clients: {
      user: {
        count: 4,
        *run(client) {
          for (let n = 0; client.nowMs < 6000; n++) {
            const [id, startUs] = [Math.floor(client.nowMs / 500), Math.round(client.nowMs * 1000)];
            const op = yield* turn(client, id, `${client.name}#${n}`);
            const times = { start: startUs, end: Math.round(client.nowMs * 1000) };
            const outcome = op?.isOpen === true ? "unknown" : "ok";
            if (op !== undefined)
              byRow[id]?.push({ ...op, ...times, id: n, client: client.name, outcome });
            yield* client.sleep(client.rng.between(5, 60));
          }
        },
      },
    },
  });
  const faults = [
    { kind: "partition", atMs: 1000, untilMs: 2000, groups: [[0], [1, 2]] },
    { kind: "pause", atMs: 3100, node: 1 },
    { kind: "resume", atMs: 3400, node: 1 },
    { kind: "crash", atMs: 4600, node: 2, disk: "kept" },
    { kind: "restart", atMs: 4800, node: 2 },
  ];
  const network = { latencyMs: { min: 20, max: 60 } };
  const parsed = parseScenario(
    { nodes: 3, start: "warm", durationMs: 8000, network, faults },
    "cells",
  );
  if (!parsed.ok) throw new Error(parsed.error);
  expect(runScenario(parsed.scenario, { seed: 1, use }).violations).toEqual([]);
  return byRow;
}

/** Reads or overwrites the row. @param isAtHome always at the same node, or else at any */
function register(isAtHome: boolean, wait?: "all"): Turn {
  return function* (client, id, value) {
    const node = isAtHome ? id % 3 : client.rng.below(3);
    if (client.rng.chance(0.6)) {
      const read = yield* client.query<{ v: string }>(node, look, [id]);
      return read.ok ? { op: "read", result: read.rows[0]?.v ?? "no row" } : undefined;
    }
    const options = wait === undefined ? {} : { wait, waitTimeoutMs: 400 };
    const write = yield* client.execute(
      node,
      "UPDATE cell SET v = ? WHERE id = ?",
      [value, id],
      options,
    );
    if (!write.ok && !write.mayHaveRun) return undefined;
    return { op: "write", value, isOpen: write.status !== 200 };
  };
}

/** Claims the row at any node, as a seat is bought. */
function claim(wait: "decided" | 0): Turn {
  return function* (client, id, value) {
    const node = client.rng.below(3);
    const options = { mustChange: true, wait, waitTimeoutMs: 400 };
    const take = "UPDATE cell SET v = ? WHERE id = ? AND v = ''";
    const write = yield* client.execute(node, take, [value, id], options);
    if (!write.ok && !write.mayHaveRun) return undefined;
    const read = write.status === 200 ? yield* client.query<{ v: string }>(node, look, [id]) : null;
    if (read?.ok !== true) return { op: "cas", value: ["", value], isOpen: true };
    return { op: "cas", value: ["", value], result: read.rows[0]?.v === value };
  };
}

function linearizable(byRow: Operation[][]): boolean[] {
  const verdicts = porcupine(byRow).map(({ verdict }) => verdict === "ok");
  const own = byRow.map((row) => checkLinearizable("register", row, { initial: "" }));
  // A row on which no call succeeded is "unknown", whereas Porcupine accepts it.
  expect(own.map(({ verdict }) => verdict !== "violation")).toEqual(verdicts);
  return verdicts;
}

describe("porcupine", skipFor(whyNoPorcupine()), () => {
  test("a row that is written and read at its home node is linearizable", () => {
    const byRow = histories(register(true));
    expect(byRow.flat().length).toBeGreaterThan(300);
    expect(linearizable(byRow)).not.toContain(false);
  });

  test("a row that is used at any node is not, even if writes wait for all nodes", () => {
    expect(linearizable(histories(register(false, "all")))).toContain(false);
  });

  test("WT09: claims with wait=decided are a linearizable test-and-set, and those without are not", () => {
    const byRow = histories(claim("decided"));
    for (const won of [true, false])
      expect(byRow.flat()).toContainEqual(expect.objectContaining({ result: won }));
    expect(linearizable(byRow)).not.toContain(false);
    expect(linearizable(histories(claim(0)))).toContain(false);
  });
});
