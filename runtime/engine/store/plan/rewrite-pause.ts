/** Estimates how long the rewrite of a table blocks writes. `npm run bench large` prints the estimate beside the pause. */
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** Microseconds on the machine of `docs/reference/figures.md`. */
const costUs = { row: 6, cell: 1, indexEntry: 2, byte: 0.06 };
/** A conversion also reads the values from the log. A copy also writes, compresses and merges versions. */
const factors = { converted: 1.7, copied: 3 };
const sampleRows = 1000;

/** @param isCopied whether the key or a merge policy changes */
export function rewritePauseMs(
  db: Db,
  plan: TablePlan,
  next: TableSchema,
  isCopied: boolean,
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
  const liveUs = names.length * costUs.cell + indexes * costUs.indexEntry + bytes * costUs.byte;
  const factor = isCopied ? factors.copied : isConverted ? factors.converted : 1;
  return Math.ceil((factor * (plan.known * costUs.row + plan.sum.rows * liveUs)) / 1000);
}
