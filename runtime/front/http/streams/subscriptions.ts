/** Serves live queries (`/v1/subscriptions`) and row changes (`/v1/updates`) in Corrosion's format, with opt-in extensions. */
import type { Followed } from "../../../client/wire/node-status.ts";
import type {
  LiveEvent,
  LiveInfo,
  LiveSink,
  LiveStart,
  LiveSubscription,
  RowUpdate,
  UpdateSink,
} from "../../../engine/service/live.ts";
import { ServiceError, type Statement } from "../../../engine/service/node-service.ts";
import type { Caller } from "../../../engine/service/permissions.ts";
import type { ApiContext } from "../api-context.ts";
import { streamErrorJson, wantsEvents, wantsFullErrors } from "../server/error-answer.ts";
import { callerOf, type Exchange } from "../exchange.ts";
import { SubscriberStream } from "./subscriber-stream.ts";
import { unbuffered, withMarks } from "./line-stream.ts";
import {
  bytesOf,
  type Line,
  linesOf,
  plain,
  sharedBytes,
  type UpdatesAsked,
  updateLines,
} from "./live-lines.ts";
import { JsonShapeError, JsonSyntaxError } from "../../../client/wire/json-text.ts";
import { openAnswer, type StreamSink } from "./stream-sinks.ts";
import * as queryStrings from "../routes/query-strings.ts";
import { badParameter, headerOf } from "../routes/request-options.ts";
import { parseStatement } from "../body/statement-text.ts";
import { openWebSocket, wantsWebSocket } from "./websockets.ts";

interface Begun extends LiveSubscription {
  /** An EventSource's initial event id, if no line would set one before the first change. */
  readonly eventId?: string;
  /** Why the stream does not continue where an EventSource left off. */
  readonly gap?: ServiceError;
}

/** Connects a stream to its source. @param left aborts if the client disconnects first. @throws ServiceError */
export type Begin = (
  caller: Caller,
  subscriber: SubscriberStream,
  left: AbortSignal,
) => Promise<Begun>;

export function ofStatement(ctx: ApiContext, statement: Statement, start: LiveStart): Begin {
  return async (caller, subscriber, left) => {
    const sink = new QuerySink(subscriber, start);
    return begun(await ctx.service.live.subscribe(caller, statement, start, sink, left), start);
  };
}

export function ofSubscription(ctx: ApiContext, id: string, start: LiveStart): Begin {
  return async (caller, subscriber) =>
    begun(
      await ctx.service.live.resume(caller, id, start, new QuerySink(subscriber, start)),
      start,
    );
}

export function ofTable(
  ctx: ApiContext,
  table: string,
  request: Pick<Exchange, "query">,
  after?: number | null,
): Begin {
  const { inserts, ids, from: given } = queryStrings.updates.read(request);
  const from = after === undefined ? given || null : after;
  return async (caller, subscriber) => {
    const found = await ctx.service.live.watch(
      caller,
      table,
      from,
      new TableSink(subscriber, { inserts, ids }),
    );
    return begun({ ...found, hash: "" }, { from, skipRows: true });
  };
}

function begun(found: LiveSubscription, start: Pick<LiveStart, "from" | "skipRows">): Begun {
  const isFromNow = start.skipRows && start.from === null && found.change !== undefined;
  return isFromNow ? { ...found, eventId: `${found.id}:${found.change}` } : found;
}

/** Resumes an EventSource's stream, or starts a new one if its position is gone: an error would close it for good. */
function orRestart(resumed: Begin, restart: Begin, bringsRows: boolean): Begin {
  return async (...how) => {
    try {
      return await resumed(...how);
    } catch (error) {
      const { code } = error as ServiceError;
      if (code !== "not_found" && code !== "bad_parameter") throw error;
    }
    const found = await restart(...how);
    return bringsRows ? { ...found, eventId: "" } : { ...found, gap: missed() };
  };
}

function missed(): ServiceError {
  return new ServiceError("not_found", "changes since the last event may have been missed", {
    hint: "read the rows again; this stream continues from now on",
  });
}

/** `POST /v1/subscriptions` */
export async function subscribe(ctx: ApiContext, exchange: Exchange): Promise<void> {
  const statement = await ctx.statements.one(exchange);
  await follow(ctx, exchange, ofStatement(ctx, statement, startOf(exchange)));
}

/** `GET /v1/subscriptions?query=SQL&params=JSON`, for clients that cannot POST. */
export async function subscribeByUrl(ctx: ApiContext, exchange: Exchange): Promise<void> {
  const { query = "", params } = queryStrings.subscribeByUrl.read(exchange);
  const statement = statementOf(query, params);
  const start = startOf(exchange);
  const last = lastEventOf(exchange);
  const begin =
    last === null
      ? ofStatement(ctx, statement, start)
      : orRestart(
          ofSubscription(ctx, last.id, { ...start, from: last.change }),
          ofStatement(ctx, statement, { ...start, from: null }),
          !start.skipRows,
        );
  await follow(ctx, exchange, begin);
}

/** `GET /v1/subscriptions/:id` */
export async function resume(ctx: ApiContext, exchange: Exchange): Promise<void> {
  const id = exchange.rest;
  const start = startOf(exchange);
  const last = lastEventOf(exchange);
  const from = last?.id === id ? last.change : start.from;
  await follow(ctx, exchange, ofSubscription(ctx, id, { ...start, from }));
}

/** `/v1/updates/:table` */
export async function updates(ctx: ApiContext, exchange: Exchange): Promise<void> {
  const table = exchange.rest;
  const last = lastEventOf(exchange);
  if (last === null) return await follow(ctx, exchange, ofTable(ctx, table, exchange));
  const resumed: Begin = async (...how) => {
    const found = await ofTable(ctx, table, exchange, last.change)(...how);
    // The number may come from another node and be valid here only by chance.
    return found.id === last.id ? found : { ...found, gap: missed() };
  };
  await follow(ctx, exchange, orRestart(resumed, ofTable(ctx, table, exchange, null), false));
}

/** `GET /v1/subscriptions` */
export async function listSubscriptions(ctx: ApiContext, exchange: Exchange): Promise<Followed[]> {
  try {
    return (await ctx.service.live.list(callerOf(exchange))).map(infoBody);
  } catch (error) {
    const { code, message } = error as ServiceError;
    if (code !== "forbidden") throw error;
    throw new ServiceError(code, message, {
      hint: "listing live queries needs a token with admin = true; to subscribe with GET, add query=SQL",
    });
  }
}

function infoBody(info: LiveInfo): Followed {
  const { id, hash, sql, ordered, listeners, rows, change, lagSeconds, cost, asks, runs } = info;
  return {
    id,
    hash,
    sql,
    positions: ordered,
    listeners,
    rows,
    change_id: change,
    lag: lagSeconds,
    cost,
    asks,
    runs,
    full_runs_for: info.obstacle ?? null,
  };
}

export function startOf(request: Pick<Exchange, "query">): LiveStart {
  const { from, skip_rows, positions, versions } = queryStrings.subscribe.read(request);
  return { from: from || null, skipRows: skip_rows, ordered: positions, versions };
}

/** The last event that an EventSource received, which it sends when it reconnects. */
function lastEventOf(exchange: Exchange): { readonly id: string; readonly change: number } | null {
  const match = /^([\da-f-]{36}):(\d{1,16})$/.exec(headerOf(exchange, "last-event-id") ?? "");
  return match === null ? null : { id: match[1] as string, change: Number(match[2]) };
}

function statementOf(query: string, params: string): Statement {
  try {
    return parseStatement(`[${JSON.stringify(query)},${params}]`);
  } catch (error) {
    if (!(error instanceof JsonSyntaxError || error instanceof JsonShapeError)) throw error;
    throw badParameter("params", "a single JSON list or object");
  }
}

/** Opens a stream to a client. Keeps little of the request in memory, because there may be thousands. */
async function follow(ctx: ApiContext, exchange: Exchange, begin: Begin): Promise<void> {
  const { headers, url = "" } = exchange.request;
  // Read the request to its end, even if it has no body.
  exchange.request.resume();
  const byWebSocket = wantsWebSocket(exchange.request);
  const byEvents = wantsEvents(headers);
  const { heartbeat } = queryStrings.stream.read(exchange);
  const subscriber = new SubscriberStream(ctx, {
    fullErrors: byEvents || byWebSocket || wantsFullErrors(headers, url),
    heartbeatMs: heartbeat === undefined ? null : heartbeat * 1000,
  });
  const { response } = exchange;
  const leave = (): void => subscriber.close();
  response.on("close", leave);
  let found: Begun;
  try {
    const { principal, token } = callerOf(exchange);
    found = await whileConnected(response, (left) => begin({ principal, token }, subscriber, left));
  } catch (error) {
    subscriber.close();
    throw error;
  }
  exchange.takeOver();
  response.off("close", leave);
  // Release the body and all else held for the request, which now counts as answered.
  response.emit("close");
  response.removeAllListeners("finish");
  let sink: StreamSink | null = null;
  if (!subscriber.isOver) {
    if (byWebSocket) sink = openWebSocket(response, ctx.stalledMs, leave);
    else {
      sink = openAnswer(response, {
        headers: headersOf(found, byEvents),
        framing: byEvents ? "events" : "lines",
        stalledMs: ctx.stalledMs,
        closed: leave,
        taken: ctx.keep,
      });
    }
  }
  // The client disconnected meanwhile, or its WebSocket handshake was invalid.
  if (sink === null) {
    subscriber.close();
    found.stop();
    return;
  }
  // These clients cannot read headers, so the id to resume with goes in the stream.
  if (byEvents || byWebSocket) sink.out.write(bytesOf(firstLines(found), sink.form));
  subscriber.open(sink, found);
}

function firstLines({ id, eventId, gap }: Begun): Line[] {
  const json = JSON.stringify({ subscription: id });
  if (gap === undefined) return [{ json, id: eventId ?? null }];
  // The id comes last, so that a client that is disconnected before it reads the gap gets it again.
  return [plain(json), { json: streamErrorJson(gap, true), id: eventId ?? null }];
}

async function whileConnected<T>(
  response: Exchange["response"],
  work: (left: AbortSignal) => Promise<T>,
): Promise<T> {
  const left = new AbortController();
  const leave = (): void => left.abort();
  response.on("close", leave);
  try {
    return await work(left.signal);
  } finally {
    response.off("close", leave);
  }
}

function headersOf({ id, hash }: LiveSubscription, byEvents: boolean): Record<string, string> {
  return {
    "corro-query-id": id,
    ...(hash === "" ? {} : { "corro-query-hash": hash }),
    ...unbuffered,
    ...withMarks,
    ...(byEvents ? { "content-type": "text/event-stream" } : {}),
  };
}

class QuerySink implements LiveSink {
  readonly #subscriber: SubscriberStream;
  /** Whether changes are followed by an event that lists the versions they include. */
  readonly #versions: boolean;

  constructor(subscriber: SubscriberStream, { versions }: LiveStart) {
    this.#subscriber = subscriber;
    this.#versions = versions;
  }

  take(event: LiveEvent): void | Promise<void> {
    const subscriber = this.#subscriber;
    const { form, id } = subscriber;
    if (form === null) return;
    if (event.type === "ready") subscriber.last = event.change;
    if (event.type !== "changes" && event.type !== "applied") {
      return subscriber.writeRows(sharedBytes(event, form, "", () => linesOf(event, id)));
    }
    if (event.type === "changes") {
      subscriber.last = event.changes.at(-1)?.change ?? subscriber.last;
      if (this.#versions) subscriber.gather();
    }
    const bytes = sharedBytes(event, form, "", () => linesOf(event, id));
    return subscriber.write(bytes);
  }

  end(why: ServiceError): void {
    this.#subscriber.end(why);
  }
}

/** Notifies a client of the rows that are written in a table. */
class TableSink implements UpdateSink {
  readonly #subscriber: SubscriberStream;
  readonly #asked: UpdatesAsked;

  constructor(subscriber: SubscriberStream, asked: UpdatesAsked) {
    this.#subscriber = subscriber;
    this.#asked = asked;
  }

  take(updates: readonly RowUpdate[]): void | Promise<void> {
    const subscriber = this.#subscriber;
    const { form, id } = subscriber;
    if (form === null) return;
    subscriber.last = updates.at(-1)?.change ?? subscriber.last;
    const { inserts, ids } = this.#asked;
    const lines = (): Line[] => updateLines(updates, this.#asked, id);
    return subscriber.write(sharedBytes(updates, form, `${inserts} ${ids}`, lines));
  }

  end(why: ServiceError): void {
    // An EventSource that keeps its id learns of the gap after reconnecting. Only then can it safely read the table.
    this.#subscriber.end(why, true);
  }
}
