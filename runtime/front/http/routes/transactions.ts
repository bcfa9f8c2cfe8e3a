/** `POST /v1/transactions`: statements, run in one transaction. */
import { type ApiError, asApiError, errorBody, type ErrorCode, statusOf } from "../api-error.ts";
import type { WriteAnswer, WriteRequest } from "../../../engine/service/client-service.ts";
import type { StatementResult, WholeResult } from "../../../engine/service/node-service.ts";
import type { ApiContext } from "../api-context.ts";
import { answerJson, callerOf, type Exchange } from "../exchange.ts";
import * as queryStrings from "./query-strings.ts";
import { headerOf, idempotencyKeyOf, timeoutMsOf } from "./request-options.ts";
import { exactRowText, realText, rowText } from "../../../client/wire/value-text.ts";

/** Errors that are attributed to the statement that was running. */
const blamesStatement: ReadonlySet<ErrorCode> = new Set([
  "sql",
  "refused",
  "forbidden",
  "disk_full",
  "nothing_changed",
]);

type Committed = Extract<WriteAnswer, { type: "committed" }>;

export async function transactions(ctx: ApiContext, exchange: Exchange): Promise<void> {
  const statements = await ctx.statements.list(exchange);
  const query = queryStrings.transactions.read(exchange);
  const textOf = query.infinity ? exactRowText : rowText;
  const request: WriteRequest = {
    statements,
    timeoutMs: timeoutMsOf(query.timeout),
    wait: waitOf(query.wait, timeoutMsOf(query.wait_timeout)),
    mustChange: query.must_change,
    onAbandoned: query.cancel_on_close
      ? (cancel) => void exchange.response.once("close", cancel)
      : undefined,
    idempotencyKey: idempotencyKeyOf(exchange),
    observer: ctx.spans.active ? ctx.spans.write(headerOf(exchange, "traceparent")) : null,
  };
  try {
    const answer = await ctx.service.transact(callerOf(exchange), request);
    if (answer.type === "failed") {
      const reported = asApiError(answer.error);
      const statement = blamesStatement.has(reported.code) ? answer.statement : null;
      fail(ctx, exchange, reported, answer.seconds, statement);
      return;
    }
    const { peers } = answer;
    const status = peers !== null && peers.applied < peers.wanted ? 202 : 200;
    exchange.takeOver();
    const text = committedText(answer, ctx.service.node.actorId, textOf);
    ctx.bodies.holdAnswer(exchange.response, text.length);
    answerJson(exchange.response, status, text);
  } catch (error) {
    const reported = asApiError(error);
    if (reported.code === "internal")
      ctx.log.error({ err: error }, "a transaction failed unexpectedly");
    fail(ctx, exchange, reported, 0, null);
  }
}

function waitOf(wait: string | undefined, timeoutMs: number | null): WriteRequest["wait"] {
  if (wait === undefined) return null;
  if (wait === "all" || wait === "decided") return { peers: wait, timeoutMs };
  return { peers: Number(wait), timeoutMs };
}

function committedText(
  { results, seconds, version, peers, author: actor }: Committed,
  actorId: string,
  textOf: typeof rowText,
): string {
  let text = '{"results":[';
  for (let i = 0; i < results.length; i++) {
    const { rowsAffected, answer, seconds: taken } = results[i] as StatementResult;
    if (i > 0) text += ",";
    text += `{"rows_affected":${rowsAffected}`;
    if (answer !== undefined) text += answerText(answer, textOf);
    text += `,"time":${realText(taken)}}`;
  }
  text += `],"time":${realText(seconds)},"version":${version},"actor_id":"${actor ?? actorId}"`;
  if (peers !== null) text += `,"peers":{"wanted":${peers.wanted},"applied":${peers.applied}}`;
  return `${text}}`;
}

function answerText({ columns, rows }: WholeResult, textOf: typeof rowText): string {
  return `,"columns":${JSON.stringify(columns)},"rows":[${rows.map(textOf).join(",")}]`;
}

/**
 * Sends the error as Corrosion's clients expect it: as the only result. Errors other than 400 are also given at the top
 * level, as elsewhere in this API.
 */
function fail(
  ctx: ApiContext,
  exchange: Exchange,
  error: ApiError,
  seconds: number,
  statement: number | null,
): void {
  const body = errorBody(error);
  const result = statement === null ? body : { ...body, statement };
  const aside = statusOf(error) === 400 ? "" : `,${JSON.stringify(body).slice(1, -1)}`;
  exchange.takeOver();
  answerJson(
    exchange.response,
    statusOf(error),
    `{"results":[${JSON.stringify(result)}],"time":${realText(seconds)},"version":null,"actor_id":"${ctx.service.node.actorId}"${aside}}`,
    statusOf(error) === 503 ? { "retry-after": "1" } : {},
  );
}
