/**
 * What a purge leaves of a migration's statements (CT48): the columns that each has assigned. A node that still has late writes
 * then lists them, as it does for any statement that it cannot repeat.
 */
import type { Op } from "../../../../../core/node/store.ts";
import { conversionKind, schemaTable } from "../../../../../core/schema/schema-rows.ts";
import { type Conversion, type ConversionStep, definedBy } from "./conversions.ts";
import { statementColumns } from "./statement-columns.ts";

export function erasedStep(step: ConversionStep): ConversionStep {
  if (step.kind !== "statement") return step;
  const { sql, table } = step;
  const columns = definedBy(table) === null ? [] : [...statementColumns(sql, table).assigned];
  return { kind: "computed", table, columns, isErased: true };
}

export function opOfErasedConversion(conversion: Conversion): Op {
  const { id, steps, held, recent, totals, region, wrote } = conversion;
  const sql = JSON.stringify({ steps: steps.map(erasedStep), held, recent, totals, region, wrote });
  return ["update", schemaTable, { kind: conversionKind, owner: "", id }, { sql }];
}
