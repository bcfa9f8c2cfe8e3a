/** `GET /v1/history`: recent transactions, with their old and new values. */
import type { Value } from "../../../../core/crdt/value.ts";
import { readList } from "../../../client/answer-lines.ts";
import { exactJson } from "../../../client/wire/exact-json.ts";
import { JsonSyntaxError, JsonText } from "../../../client/wire/json-text.ts";
import { parseTransactionId, type TransactionId } from "../../../client/wire/transaction-id.ts";
import { lifetimeMs, lifetimePattern } from "../../../engine/config/lifetime.ts";
import { askHistory, type HistoryRequest } from "../../../engine/service/history/ask-history.ts";
import type { ApiContext } from "../api-context.ts";
import { answerJson, callerOf, type Exchange } from "../exchange.ts";
import * as queryStrings from "./query-strings.ts";
import { badParameter } from "./request-options.ts";

const timeForm = /^\d{4}-\d\d-\d\dT\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?(?:Z|[+-]\d\d:\d\d)$/;

export async function history(ctx: ApiContext, exchange: Exchange): Promise<void> {
  const answer = await askHistory(ctx.service, callerOf(exchange), requestOf(exchange));
  const text = exactJson(answer);
  exchange.takeOver();
  ctx.bodies.holdAnswer(exchange.response, text.length);
  answerJson(exchange.response, 200, text, { "cache-control": "no-store" });
}

/** @throws ApiError */
function requestOf(exchange: Exchange): HistoryRequest {
  const query = queryStrings.history.read(exchange);
  const request = {
    table: query.table,
    key: keyOf(query.key),
    token: query.by,
    node: query.node,
    id: idOf(query.id, "id"),
    before: idOf(query.before, "before"),
    sinceMs: timeOf(query.since, "since"),
    untilMs: timeOf(query.until, "until"),
    limit: query.limit,
    rows: query.rows,
  };
  const { key, table, id, node, sinceMs = -Infinity, untilMs = Infinity } = request;
  if (key !== undefined && table === undefined) throw badParameter("table", "given with key");
  if (id !== undefined && node !== undefined) throw badParameter("node", "left out with id");
  if (sinceMs > untilMs) throw badParameter("since", "earlier than until");
  return request;
}

function keyOf(text: string | undefined): Value[] | undefined {
  if (text === undefined) return undefined;
  try {
    const json = new JsonText(text);
    const key = readList(json);
    json.end();
    if (key.length > 0 && !key.includes(null)) return key;
  } catch (error) {
    if (!(error instanceof JsonSyntaxError)) throw error;
  }
  throw badParameter("key", 'a JSON list of the primary key\'s values, such as [7] or ["eu","m1"]');
}

function idOf(text: string | undefined, name: string): TransactionId | undefined {
  const id = text === undefined ? undefined : parseTransactionId(text);
  if (id === null) throw badParameter(name, "the id of a transaction, such as web-3:1042");
  return id;
}

function timeOf(text: string | undefined, name: string): number | undefined {
  if (text === undefined) return undefined;
  if (lifetimePattern.test(text)) return Date.now() - lifetimeMs(text);
  const ms = timeForm.test(text) ? Date.parse(text) : Number.NaN;
  if (!Number.isNaN(ms)) return ms;
  throw badParameter(name, "a time such as 2026-12-24T03:00:00Z, or a time before now such as 10m");
}
