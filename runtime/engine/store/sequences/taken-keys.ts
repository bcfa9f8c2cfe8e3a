/**
 * Finds the numbers that a sequence must skip, because users have inserted rows with those keys. They are looked up beforehand: a
 * SQL function cannot query the connection that calls it.
 */
import { type Sequence, ownerOf } from "../../../../core/schema/sequences.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { fullIndexesOf } from "../../../base/sqlite/table-info.ts";

/** Bounds the work for one statement. A key beyond these causes a unique violation, as any would in PostgreSQL. */
const maxKeys = 100_000;

export interface Taken {
  /** Where the sequence should continue: all of this node's lower numbers are already in use as keys. */
  readonly from: number;
  readonly keys: ReadonlySet<number>;
}

/** The query for `takenKeys`; null unless the sequence belongs to a unique column. */
export function keyQuery(db: Db, sequence: Sequence): string | null {
  const owner = ownerOf(sequence);
  if (owner === undefined) return null;
  const isUnique = fullIndexesOf(db, owner.table).some(
    ({ unique, columns }) => unique && columns.length === 1 && columns[0] === owner.name,
  );
  const key = quoteName(owner.name);
  return isUnique
    ? `SELECT ${key} FROM ${quoteName(owner.table)} WHERE ${key} BETWEEN ? AND ? ORDER BY 1`
    : null;
}

/** Scans the keys from `from` on, until `wanted` free numbers are found. @param owned this node's ranges, ascending */
export function takenKeys(
  query: Statement,
  owned: Iterable<readonly [number, number]>,
  from: number,
  wanted: number,
): Taken {
  const taken = { from, keys: new Set<number>() };
  let free = 0;
  for (const [low, high] of owned) {
    let next = Math.max(low, from);
    for (const key of query.iterate(next, high) as Iterable<number>) {
      if (!Number.isInteger(key)) continue;
      free += key - next;
      next = key + 1;
      if (free >= wanted || taken.keys.size === maxKeys) return taken;
      if (free === 0) taken.from = next;
      else taken.keys.add(key);
    }
    free += Math.max(0, high + 1 - next);
    if (free >= wanted) break;
  }
  return taken;
}
