/**
 * `POST /v1/parameters`: which parameters of a statement are stored in or compared with TEXT columns. Tools that take
 * parameters as typed by a person use it, so that 1.10 stays 1.10 in a TEXT column.
 */
import type { ApiContext } from "../api-context.ts";
import { type ApiRequest, callerOf } from "../exchange.ts";
import type { Answers } from "../routes/answers.ts";
import * as queryStrings from "../routes/query-strings.ts";

export async function textParameters(
  ctx: ApiContext,
  request: ApiRequest,
): Promise<Answers["TextParameters"]> {
  const statement = await ctx.statements.one(request);
  if (!queryStrings.inspection.read(request).allow_incomplete) await ctx.service.whenReadable();
  return { text: await ctx.service.textParameters(callerOf(request), statement) };
}
