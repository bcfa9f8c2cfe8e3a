/** `GET /v1/tables` and `POST /v1/origins`: what a token may read, and who wrote a row's values. */
import { array, unknown } from "valibot";
import type { Value } from "../../../../core/crdt/value.ts";
import type { ApiContext } from "../api-context.ts";
import { HttpError } from "../api-error.ts";
import { jsonOf } from "../body/json-body.ts";
import { parseStatement } from "../body/statement-text.ts";
import { type ApiRequest, callerOf } from "../exchange.ts";
import type { Answers } from "./answers.ts";
import * as queryStrings from "./query-strings.ts";
import { bodyText } from "./request-options.ts";

/** Keys are parsed on the thread that serves requests. */
const maxKeyLength = 2 ** 20;

export async function tables(ctx: ApiContext, request: ApiRequest): Promise<Answers["Tables"]> {
  const caller = callerOf(request);
  const listed = await ctx.service.tables(
    caller,
    queryStrings.inspection.read(request).allow_incomplete,
  );
  const { name, admin, read } = ctx.service.permissions.principalOf(caller);
  return { token: { name, admin, reads_all: admin || read.has("*") }, tables: listed };
}

export async function origins(ctx: ApiContext, request: ApiRequest): Promise<Answers["Origins"]> {
  const { table } = queryStrings.origins.read(request);
  const found = await ctx.service.origins(callerOf(request), table, keyIn(request));
  const names = await ctx.service.node.actorNames(found.map(({ actorId }) => actorId));
  return {
    origins: found.map(({ column, actorId, version, ms }) => ({
      column,
      node: names[actorId] ?? null,
      actor_id: actorId,
      version: version === 0 ? null : version,
      written_at: new Date(ms).toISOString(),
    })),
  };
}

/** The primary key that is the request's body. */
export function keyIn(request: ApiRequest): readonly Value[] {
  const body = bodyText(request);
  if (body.length > maxKeyLength)
    throw new HttpError("body_too_large", "the key is larger than 1 MiB");
  jsonOf(body, array(unknown()));
  // Read like a statement's parameters, so that 64-bit integers and blobs stay exact.
  return parseStatement(`["",${body}]`).parameters as readonly Value[];
}
