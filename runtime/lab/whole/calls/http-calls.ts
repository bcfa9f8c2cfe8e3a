/** Turns a simulated program's HTTP messages into calls and answers for the history. It keeps no header that may hold a token. */
import { isReal, type Value } from "../../../../core/crdt/value.ts";
import type { Answer, Call, SqlParams } from "../../../../sim/module/api.ts";
import { success } from "../../../../sim/module/call-log.ts";
import { objectsOf } from "../../../../sim/module/statements.ts";
import { shortened } from "../../../../sim/scenario/json-values.ts";
import { readLine } from "../../../client/answer-lines.ts";
import { errorOf } from "../../../client/patina-error.ts";
import { JsonText } from "../../../client/wire/json-text.ts";
import { parseStatement } from "../../../front/http/body/statement-text.ts";
import { committedAnswer } from "../nodes/api-calls.ts";
import type { Asked } from "./conversation.ts";
import type { Head } from "./http-messages.ts";

const sqlRoutes = new Map<string, "execute" | "query">([
  ["POST /v1/transactions", "execute"],
  ["POST /v1/queries", "query"],
  ["POST /v1/subscriptions", "query"],
]);

/** The names of parameters and fields whose values are left out. A fencing token is a number, and stays. */
const secretPattern = /token|secret|password|authorization/i;
/** A longer body is not parsed, and only its length is kept. */
const maxParsedLength = 64 * 1024;
const nothing = [{ rows: [], rowsAffected: 0 }];

export function askedOf({ method, url, headers }: Head, body: string): Asked {
  const { pathname, searchParams: query } = new URL(url, "http://node");
  const op = sqlRoutes.get(`${method} ${pathname}`);
  const statements = op === undefined ? null : statementsIn(body, op === "execute");
  if (op === undefined || statements === null) {
    const kept = [...query].filter(([name]) => !secretPattern.test(name));
    const search = kept.length === 0 ? "" : `?${new URLSearchParams(kept).toString()}`;
    const readOnly = method === "GET" || method === "HEAD";
    return {
      op: "request",
      route: `${method} ${pathname}${search}`,
      ...(body !== "" && { data: valueOf(body) }),
      statements: [],
      options: readOnly ? { readOnly } : {},
      mayCommit: !readOnly,
    };
  }
  const [from, idempotencyKey] = [query.get("from"), headers.get("idempotency-key")];
  return {
    op,
    route: `${method} ${pathname}${from === null ? "" : `?from=${from}`}`,
    ...(idempotencyKey !== undefined && { idempotencyKey }),
    statements,
    options: optionsOf(query, headers),
    mayCommit: op === "execute",
  };
}

function optionsOf(query: URLSearchParams, headers: Head["headers"]): Call["options"] {
  const [wait, seconds] = [query.get("wait"), query.get("wait_timeout")];
  const [actor = "", version] = headers.get("x-patina-min-version")?.split(":") ?? [];
  return {
    ...(query.get("must_change") === "true" && { mustChange: true }),
    ...(wait !== null && { wait: wait === "all" || wait === "decided" ? wait : Number(wait) }),
    ...(seconds !== null && { waitTimeoutMs: 1000 * Number(seconds) }),
    ...(version !== undefined && { minVersion: { actor, version: Number(version) } }),
  };
}

/** Null if the node will refuse the body. */
function statementsIn(body: string, isList: boolean): Call["statements"] | null {
  try {
    return (isList ? elementsOf(body) : [body]).map(parseStatement).map(({ sql, parameters }) => {
      const entries = Object.entries(parameters as Readonly<Record<string, Value>>).map(
        ([name, value]) => [name, isReal(value) ? value.real : value] as const,
      );
      if (entries.length === 0) return { sql };
      const params = Array.isArray(parameters)
        ? entries.map(([, value]) => value)
        : Object.fromEntries(entries);
      return { sql, params: params as SqlParams };
    });
  } catch {
    return null;
  }
}

function elementsOf(list: string): string[] {
  const json = new JsonText(list);
  const elements: string[] = [];
  json.expect("[");
  do elements.push(json.skip());
  while (json.more("]"));
  return elements;
}

export function answerOf({ op, mayCommit }: Asked, status: number, text: string): Answer {
  if (status >= 300) {
    // Consul's errors are plain text.
    const ofPatina =
      text.startsWith("{") && text.includes('"code":') ? errorOf(status, text) : null;
    const { code = "refused", message: error = shortened(text.trim()), sqlite } = ofPatina ?? {};
    const mayHaveRun = mayCommit && (ofPatina?.mayHaveRun ?? status >= 500);
    return { ok: false, status, code, error, ...(sqlite != null && { sqlite }), mayHaveRun };
  }
  const ok = { status: status === 202 ? 202 : 200 } as const;
  if (op !== "execute") return { ...success(nothing, "", null), ...ok, value: valueOf(text) };
  return committedAnswer(ok.status, text);
}

/** @param lines the lines of a query's response, or the first ones of a live query */
export function rowsAnswer(lines: readonly string[]): Answer {
  const result = { columns: [] as readonly string[], rows: [] as (readonly Value[])[] };
  for (const line of lines.map(readLine)) {
    if (line.type === "columns") result.columns = line.columns;
    else if (line.type === "row") result.rows.push(line.row);
    else if (line.type === "end")
      return success([{ rows: objectsOf(result), rowsAffected: 0 }], "", null);
    else {
      const { code = "sql", error, sqlite } = line;
      return { ok: false, status: 400, code, error, ...(sqlite && { sqlite }), mayHaveRun: false };
    }
  }
  const error = "the response is incomplete";
  return { ok: false, status: 0, code: "unreachable", error, mayHaveRun: false };
}

/** A body as JSON if it is that, and otherwise as text. */
export function valueOf(text: string): unknown {
  if (text === "") return null;
  if (text.length > maxParsedLength) return `(${text.length} characters)`;
  try {
    return JSON.parse(text, (name, value: unknown) => {
      if (typeof value === "number") return Number.isFinite(value) ? value : null;
      return secretPattern.test(name) && value !== null ? "(hidden)" : value;
    });
  } catch {
    return text;
  }
}
