/** Estimates how long the rewrite of a table blocks writes. `npm run bench large` prints the estimate beside the pause. */
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/**
 * How the new table is filled. `transferred`: SQLite copies the rows. `merged`: it rejects some, so each is merged. `copied`:
 * the key or a merge policy changes, which also writes, compresses and merges versions.
 */
export type RewriteKind = keyof typeof costsUs;

/** Microseconds on the machine of `docs/reference/figures.md`. A conversion reads the row's value from the log. */
const costsUs = {
  transferred: { row: 1.5, cell: 0.15, indexEntry: 1, byte: 0.045, conversion: 10 },
  merged: { row: 6, cell: 1, indexEntry: 2, byte: 0.06, conversion: 10 },
  copied: { row: 18, cell: 3, indexEntry: 6, byte: 0.18, conversion: 0 },
};
const sampleRows = 1000;

export function rewritePauseMs(
  db: Db,
  plan: TablePlan,
  next: TableSchema,
  kind: RewriteKind,
): number {
  const names = [...plan.keyNames, ...plan.dataNames];
  const size = names.map((name) => `ifnull(octet_length(${name}), 0)`).join(" + ");
  const [bytes, indexes] = db
    .prepare(
      `SELECT ifnull(avg(size), 0), (SELECT count(*) FROM pragma_index_list(?))
       FROM (SELECT ${size} AS size FROM ${plan.table} LIMIT ${sampleRows})`,
    )
    .raw()
    .get(plan.schema.name) as [number, number];
  const isConverted = next.columns.some((column) =>
    plan.schema.columns.some(
      (old) => idOf(old) === idOf(column) && old.affinity !== column.affinity,
    ),
  );
  const cost = costsUs[kind];
  const storedUs = names.length * cost.cell + indexes * cost.indexEntry + bytes * cost.byte;
  const liveUs = storedUs + (isConverted ? cost.conversion : 0);
  return Math.ceil((plan.known * cost.row + plan.sum.rows * liveUs) / 1000);
}
