/** `POST /v1/queries`: runs one read-only statement and streams its rows as lines, at the client's pace. */
import { longestRow } from "../../../engine/config/memory.ts";
import { asApiError, errorBody } from "../api-error.ts";
import {
  type OpenAnswer,
  type ReadRequest,
  usualMs,
} from "../../../engine/service/client-service.ts";
import { whileHeld } from "../../../engine/service/held-rights.ts";
import {
  type RowLines,
  type WholeResult,
  ServiceError,
} from "../../../engine/service/node-service.ts";
import type { ApiContext } from "../api-context.ts";
import { type ApiRequest, callerOf, type Exchange } from "../exchange.ts";
import { wantsFullErrors } from "../server/error-answer.ts";
import { LineStream, ndjson } from "../streams/line-stream.ts";
import { joinBatch } from "./query-batch.ts";
import * as queryStrings from "./query-strings.ts";
import { minVersionOf, timeoutMsOf } from "./request-options.ts";
import { sizeOfRow } from "../../../engine/service/query-rules.ts";
import { realText, rowLine } from "../../../client/wire/value-text.ts";

type Row = WholeResult["rows"][0];

/** A client that reads nothing for this long is disconnected, because its query occupies a database reader. */
const stalledMs = 30_000;
/** Output is buffered up to this length before it is written to the connection. */
const pieceLength = 65_536;
/** The memory counted for a streamed response: rows that were read ahead, and their text. */
const aheadBytes = 768 * 1024;

export async function queries(ctx: ApiContext, exchange: Exchange): Promise<void> {
  await joinBatch();
  const statement = await ctx.statements.one(exchange);
  const { infinity, timeout, allow_incomplete } = queryStrings.queries.read(exchange);
  const least = minVersionOf(exchange);
  const began = performance.now();
  let lines: LineStream | null = null;
  const request: ReadRequest = {
    statement,
    timeoutMs: timeoutMsOf(timeout ?? usualMs.query / 1000),
    version:
      least === null ? null : { ...least, waitMs: timeoutMsOf(timeout ?? usualMs.wait / 1000) },
    // `lineOf` enforces the exact limit. This looser one keeps the reader process from sending us a far longer row at all.
    maxRowBytes: 4 * longestRow(ctx.config),
    allowIncomplete: allow_incomplete,
    lines: { infinity, maxRowBytes: longestRow(ctx.config) },
    abandoned: () => {
      const gone = new AbortController();
      lines = new LineStream(exchange.response, undefined, () => gone.abort());
      return gone.signal;
    },
  };
  const answer = await ctx.service.query(callerOf(exchange), request);
  if (answer.type === "whole") {
    sendWhole(ctx, answer, exchange, began, infinity);
    return;
  }
  try {
    await send(ctx, answer, lines as unknown as LineStream, exchange, began, infinity);
  } finally {
    answer.close();
  }
}

/** Sends an already complete result in one write. */
function sendWhole(
  ctx: ApiContext,
  { columns, rows }: WholeResult,
  exchange: Exchange,
  began: number,
  infinity: boolean,
): void {
  let text = `{"columns":${JSON.stringify(columns)}}\n`;
  for (let i = 0; i < rows.length; i++) text += lineOf(ctx, i + 1, rows[i] as Row, infinity);
  text += eoqLine(began);
  exchange.takeOver();
  ctx.bodies.holdAnswer(exchange.response, text.length);
  ctx.metrics.rowsSent(rows.length);
  exchange.response.writeHead(200, {
    "content-type": ndjson,
    "content-length": Buffer.byteLength(text),
  });
  exchange.response.end(text);
}

/** @throws ServiceError if the row is too large for the node's memory. */
function lineOf({ config }: ApiContext, number: number, row: Row, infinity: boolean): string {
  const bytes = sizeOfRow(row);
  if (bytes <= longestRow(config)) return rowLine(number, row, infinity);
  const megabytes = Math.ceil(bytes / 1024 / 1024);
  const why = `row ${number} is too large for the node's memory limit (${megabytes} MiB)`;
  throw new ServiceError("refused", why, {
    hint: "read long values in parts, with substr(), or raise limits.memory",
  });
}

function eoqLine(began: number): string {
  return `{"eoq":{"time":${realText((performance.now() - began) / 1000)}}}\n`;
}

/**
 * Streams a result. The first batch decides between rows and an error, so nothing is sent before it. Batches that are
 * ready together are written together: the buffer is flushed when the source makes us wait.
 */
async function send(
  ctx: ApiContext,
  { columns, batches, right }: OpenAnswer,
  lines: LineStream,
  exchange: Exchange,
  began: number,
  infinity: boolean,
): Promise<void> {
  const source: AsyncIterator<readonly Row[] | RowLines> = batches[Symbol.asyncIterator]();
  let rows = 0;
  let begun = false;
  let text = `{"columns":${JSON.stringify(columns)}}\n`;
  const flush = (): void => {
    if (text !== "") lines.write(text);
    text = "";
  };
  const refuse = (): void => {
    lines.end(errorLine(exchange, right.signal.reason));
    lines.destroyAfter(stalledMs);
  };
  try {
    let next = await whileHeld(right, source.next());
    exchange.takeOver();
    ctx.bodies.holdAnswer(exchange.response, aheadBytes);
    begun = true;
    right.signal.addEventListener("abort", refuse);
    while (next.done !== true) {
      const batch = next.value;
      if ("lines" in batch) {
        // A result of one batch is sent in one write, with its length.
        if (rows === 0) text += Buffer.from(batch.lines).toString();
        else {
          flush();
          lines.write(batch.lines);
        }
        rows += batch.length;
      } else {
        for (const row of batch) {
          text += lineOf(ctx, ++rows, row, infinity);
          if (text.length < pieceLength) continue;
          flush();
          await waitForClient(lines);
          if (lines.closed) return;
        }
      }
      const coming = source.next();
      const timer = setImmediate(flush);
      try {
        next = await coming;
      } finally {
        clearImmediate(timer);
      }
      if (lines.closed) return;
      await waitForClient(lines);
    }
    lines.end(`${text}${eoqLine(began)}`);
  } catch (error) {
    if (!begun) throw error;
    const reported = asApiError(error);
    if (reported.code === "internal") ctx.log.error({ err: error }, "a query failed unexpectedly");
    lines.end(`${text}${errorLine(exchange, reported)}`);
    if (reported.code === "slow_consumer") lines.destroyAfter(stalledMs);
  } finally {
    right.signal.removeEventListener("abort", refuse);
    ctx.metrics.rowsSent(rows);
    await source.return?.();
  }
}

/** Corrosion's clients expect an object with one key, so code and hint are opt-in. */
function errorLine(request: ApiRequest, error: unknown): string {
  const { error: message, ...more } = errorBody(asApiError(error));
  const reported = wantsFullErrors(request.headers, "")
    ? { error: message, ...more }
    : { error: message };
  return `${JSON.stringify(reported)}\n`;
}

/** @throws ServiceError when the client does not catch up. */
async function waitForClient(lines: LineStream): Promise<void> {
  if (await lines.drained(stalledMs)) return;
  throw new ServiceError("slow_consumer", `the client read nothing for ${stalledMs / 1000} s`);
}
