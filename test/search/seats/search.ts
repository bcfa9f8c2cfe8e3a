/** One run of the box office, on the memory store because SQLite would take ten times as long. */
import { readFileSync } from "node:fs";
import type { Op } from "../../../core/node/store.ts";
import { createRun } from "../../../sim/run/run.ts";
import { parseScenario } from "../../../sim/scenario/parse.ts";
import type { ClientStore, SimStore } from "../../../sim/store/store-factory.ts";
import type { Violation } from "../../../sim/world/world.ts";
import { faultyStores } from "../../unit/sim/faulty-stores.ts";
import boxOffice, { seats, take } from "./box-office.ts";

export const shop = JSON.parse(
  readFileSync(new URL("shop.json", import.meta.url), "utf8"),
) as object;
/** The last waits end by then. That the cluster converges afterwards is the matter of other searches. */
const afterFaultsMs = 2000;

export interface Sales {
  readonly violations: readonly Violation[];
  /** How often each status answered a buyer's transaction. */
  readonly statuses: ReadonlyMap<number, number>;
}

/** @param changes keys of the scenario to set */
export function sellSeats(
  seed: number,
  changes: object = {},
  trace?: (line: string) => void,
): Sales {
  const start = seed % 2 === 0 ? "warm" : "cold";
  const parsed = parseScenario({ ...shop, nodes: 3 + (seed % 3), start, ...changes }, "shop.json");
  if (!parsed.ok) throw new Error(parsed.error);
  const storeFactory = faultyStores(boxOfficeSql);
  const run = createRun(parsed.scenario, {
    seed,
    use: boxOffice,
    storeFactory,
    checks: ["waits"],
    ...(trace && { trace }),
  });
  run.step((parsed.scenario.durationMs + afterFaultsMs) * 1000);
  run.abandon();
  const statuses = new Map<number, number>();
  for (const { op, answer } of run.history) {
    if (op !== "execute" || answer === null) continue;
    statuses.set(answer.status, (statuses.get(answer.status) ?? 0) + 1);
  }
  return { violations: run.world.violations, statuses };
}

/** The three statements of the box office, as operations of the memory store. */
function boxOfficeSql(store: SimStore): Pick<ClientStore, "commitSql" | "query"> {
  const rowOf = (id: unknown) => [...store.rows("seat")].find((row) => row[0] === id);
  return {
    commitSql: (wallMs, [statement], each) => {
      const [sql, [buyer, id]] = statement as [string, [string, number]];
      if (sql !== take) {
        return store.commit(
          wallMs,
          Array.from({ length: seats }, (_, n): Op => ["insert", "seat", { id: n }]),
        );
      }
      if (rowOf(id)?.[1] !== null)
        return { type: "failed", code: "NOTHING_CHANGED", error: "taken" };
      each?.(1, { columns: [], rows: [] });
      return store.commit(wallMs, [["update", "seat", { id }, { buyer }]]);
    },
    query: (_, statement) => {
      const row = rowOf((statement as [string, [number]])[1][0]);
      return { type: "rows", columns: ["buyer"], rows: row === undefined ? [] : [row.slice(1)] };
    },
  };
}
