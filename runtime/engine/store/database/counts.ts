/** Store metrics for dashboards, cheap enough to poll every few seconds. */
import { heldPattern } from "../../../../core/schema/canary.ts";
import type { Engine } from "./engine.ts";

export interface StoreCounts {
  /** Live rows and tombstones of all replicated tables. */
  readonly rows: number;
  readonly tombstones: number;
  /** Rows that lost a UNIQUE conflict and stand aside. */
  readonly aside: number;
  /** Versions that wait for a schema that knows their tables and columns. */
  readonly quarantined: number;
  /** Versions with missing chunks. */
  readonly partial: number;
  readonly actors: number;
}

/** Rows that stand aside, by table. */
export function asideCounts(engine: Engine): ReadonlyMap<string, number> {
  return new Map(
    [...engine.plans.values()].map((plan) => [plan.schema.name, engine.rows(plan).asideCount]),
  );
}

/** By table id, the keys of the rows that stand aside, as text. */
export function asideKeys(engine: Engine): ReadonlyMap<string, ReadonlySet<string>> {
  return new Map(
    [...engine.plans.values()].map((plan) => {
      const { aside, asideCount } = engine.rows(plan);
      if (aside === null || asideCount === 0) return [plan.id, new Set()];
      const key = plan.keyNames.map((name) => `quote(${name})`).join(" || ',' || ");
      const select = engine.db.prepare<[], string>(`SELECT ${key} FROM ${aside.name}`);
      return [plan.id, new Set(select.pluck().all())];
    }),
  );
}

export function countStore(engine: Engine): StoreCounts {
  let [rows, tombstones, aside, partial, actors] = [0, 0, 0, 0, 0];
  for (const plan of engine.plans.values()) {
    rows += plan.sum.rows;
    tombstones += plan.dead;
    aside += engine.rows(plan).asideCount;
  }
  for (const log of engine.actors.logs) {
    partial += log.partials.size;
    if (log.head > 0) actors++;
  }
  const quarantined = engine.statements
    .get("SELECT count(*) FROM patina_quarantine WHERE why NOT GLOB ?")
    .pluck()
    .get(heldPattern) as number;
  return { rows, tombstones, aside, quarantined, partial, actors };
}
