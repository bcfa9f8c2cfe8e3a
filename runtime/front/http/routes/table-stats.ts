/** `POST /v1/table_stats`: how many rows the named tables hold together. */
import { array, maxLength, object, pipe, string } from "valibot";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { ApiContext } from "../api-context.ts";
import { type ApiRequest, callerOf } from "../exchange.ts";
import { jsonBody } from "../body/json-body.ts";
import type { Answers } from "./answers.ts";

export const tableStatsBody = object({ tables: pipe(array(string()), maxLength(10_000)) });

export async function tableStats(
  ctx: ApiContext,
  request: ApiRequest,
): Promise<Answers["TableStats"]> {
  const { tables } = jsonBody(request, tableStatsBody);
  await ctx.service.whenReadable();
  const known = new Set(ctx.service.node.schema().tables);
  const statements = tables
    .filter((table) => known.has(table))
    .map((table) => ({ sql: `SELECT count(*) FROM ${quoteName(table)}`, parameters: [] }));
  const counts = await ctx.service.firstValues(callerOf(request), statements);
  return {
    total_row_count: counts.reduce<number>((total, count) => total + Number(count), 0),
    invalid_tables: tables.filter((table) => !known.has(table)),
  };
}
