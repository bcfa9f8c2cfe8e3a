/** Combines the digests (hashes) of all tables into the state hash, by which nodes compare their data. */
import { schemaTable } from "../../../../core/schema/schema-rows.ts";
import { StateSum } from "../../../../core/crdt/state-hash.ts";
import type { StoreSummary } from "../../../../core/node/store.ts";
import type { TablePlan } from "../tables/table-plan.ts";

const summed = new StateSum();

/** @param hasRegion whether the file has, or ever had, regional tables. */
export function summaryOf(plans: readonly TablePlan[], hasRegion: boolean): StoreSummary {
  if (!hasRegion) return sumOf(plans);
  const regional = sumOf(plans.filter(({ schema }) => schema.regional === true));
  const { hash, rows } = sumOf(plans.filter(({ schema }) => schema.regional !== true));
  return { hash, rows: rows + regional.rows, regional };
}

function sumOf(plans: readonly TablePlan[]): StoreSummary {
  let a = 0;
  let b = 0;
  let rows = 0;
  for (const { sum, schema } of plans) {
    a = (a + sum.a) | 0;
    b = (b + sum.b) | 0;
    // The row count covers only the user's tables.
    if (schema.name !== schemaTable) rows += sum.rows;
  }
  summed.a = a;
  summed.b = b;
  return { hash: summed.hex(), rows };
}
