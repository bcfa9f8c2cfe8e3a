/** Looks up which versions wrote the current values of a row. */
import { decodeKey, encodeKeyText, keyBytes, normaliseKey } from "../../../../core/crdt/key.ts";
import type { Origin } from "../../../../core/crdt/origin.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { storageClassOf, type Value } from "../../../../core/crdt/value.ts";
import type { Engine } from "../database/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { KeyRange } from "./key-range.ts";

export interface CellOrigin {
  readonly column: string;
  readonly actorId: string;
  /** 0 if unknown, as for a value that came by repair. */
  readonly version: number;
  /** The version's timestamp, in ms since 1970. */
  readonly ms: number;
}

/**
 * One entry per written column, and for a counter one more per actor that has added to it. Key columns have an entry
 * only if the row was inserted without any other.
 * @returns null if the table is not replicated or has no such row.
 */
export function rowOrigins(
  engine: Engine,
  table: string,
  key: readonly Value[],
): CellOrigin[] | null {
  const plan = engine.plans.get(table);
  const row = plan && rowWithKey(engine, plan, key);
  if (plan === undefined || row?.alive !== true) return null;
  const entries = (column: string, origins: readonly (Origin | null | undefined)[]): CellOrigin[] =>
    origins.flatMap((origin) =>
      origin ? [{ column, actorId: origin.actor, version: origin.version, ms: origin.hlc.ms }] : [],
    );
  return [
    ...plan.rules.keyColumns.flatMap(({ name }) => entries(name, [row.sentinel])),
    ...plan.rules.dataColumns.flatMap(({ name }, i) => {
      const tallies = row.counters?.[i]?.tallies ?? [];
      const base = row.counters?.[i]?.isJoined ? null : row.origins[i];
      return entries(name, [base, ...tallies.map(({ origin }) => origin)]);
    }),
  ];
}

/** The clock of a row or of its tombstone, without the values; null if the table has neither. */
export function rowWithKey(engine: Engine, plan: TablePlan, key: readonly Value[]): Row | null {
  if (plan.keyAffinities.length !== key.length || key.includes(null)) return null;
  const stored = plan.keyAffinities.map((affinity, i) => normaliseKey(key[i] as Value, affinity));
  const text = encodeKeyText(stored);
  // The range would scan for a key that it cannot decode, and find a fraction inside a span of integer keys.
  if (decodeKey(keyBytes(text), plan.keyAffinities) === null) return null;
  if (plan.byInteger && storageClassOf(stored[0] as Value) !== "integer") return null;
  engine.flushNow();
  const [rows] = new KeyRange(engine, plan, keyBytes(text), keyBytes(`${text}\0`)).batches(false);
  return rows?.[0] ?? null;
}
