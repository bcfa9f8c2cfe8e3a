import { unlessThrown } from "../../core/base/unless-thrown.ts";

/**
 * The API's error codes (docs/reference/http.md), plus two from the client: `unreachable` if no node answered, and `unknown` for
 * an error without a code, such as Corrosion's or a proxy's refusal of the request.
 */
export type ErrorCode =
  | "bad_http"
  | "bad_json"
  | "bad_parameter"
  | "bad_shape"
  | "body_too_large"
  | "disk_full"
  | "forbidden"
  | "headers_too_large"
  | "internal"
  | "key_reused"
  | "method_not_allowed"
  | "misdirected"
  | "no_statements"
  | "not_found"
  | "not_implemented"
  | "not_readonly"
  | "nothing_changed"
  | "overloaded"
  | "refused"
  | "request_timeout"
  | "schema_changed"
  | "schema_refused"
  | "shutting_down"
  | "slow_consumer"
  | "sql"
  | "store_failed"
  | "timeout"
  | "unauthorized"
  | "unsupported_media_type"
  | "version_timeout"
  | "unreachable"
  | "unknown";

/** An error returned by a node, or a failure to reach any node. */
export class PatinaError extends Error {
  override name = "PatinaError";
  /** Later releases may add codes. */
  readonly code: ErrorCode | (string & Record<never, never>);
  /** HTTP status, of the node or of a proxy; 0 when there was no answer. */
  readonly status: number;
  readonly hint: string | null;
  /** SQLite's own code, such as SQLITE_CONSTRAINT_UNIQUE. */
  readonly sqlite: string | null;
  /** The 0-based index of the transaction's failed statement; null if no statement is at fault, or it is unknown. */
  readonly statement: number | null;
  /** Whether the request may have reached the node and its response was lost. If so, a transaction may have committed. */
  readonly mayHaveRun: boolean;

  constructor(code: string, message: string, status: number, more: ErrorDetails = {}) {
    super(message);
    this.code = code;
    this.status = status;
    this.hint = more.hint ?? null;
    this.sqlite = more.sqlite ?? null;
    this.statement = more.statement ?? null;
    this.mayHaveRun = more.mayHaveRun ?? false;
  }
}

export interface ErrorDetails {
  readonly hint?: string | undefined;
  readonly sqlite?: string | undefined;
  readonly statement?: number | undefined;
  readonly mayHaveRun?: boolean;
}

export interface ErrorFields {
  readonly error?: string;
  readonly code?: string;
  readonly hint?: string;
  readonly sqlite?: string;
  readonly statement?: number;
  readonly may_have_run?: boolean;
}

/** Signals that a stream should be reopened immediately. It is not a failure. */
export class Reopen extends Error {
  override name = "Reopen";
}

/** Whether a proxy uses this status for a node that it cannot reach. Those from 520 on are Cloudflare's. */
export function isGatewayError(status: number): boolean {
  return (status >= 502 && status <= 504) || (status >= 520 && status <= 530);
}

/** Whether this is the start of a JSON text without its end. A proxy may pass a lost connection on as a normal end. */
export function isCutShort(text: string): boolean {
  return /^(?:[{[]|$)/.test(text) && jsonOf(text) === undefined;
}

export function brokenOff(message: string): PatinaError {
  return new PatinaError("unreachable", message, 0, { mayHaveRun: true });
}

function jsonOf(text: string): unknown {
  return unlessThrown((): unknown => JSON.parse(text), undefined);
}

/** Statuses with which a proxy refuses the request itself, so that another attempt would fare no better. */
const refusals: ReadonlySet<number> = new Set([401, 403, 407, 413, 414, 431]);

/** The error for a response that did not come from a node. A proxy that has lost a response may send any page instead. */
export function notOfNode(status: number, what: string, node = "the node"): PatinaError {
  return new PatinaError("unreachable", `${node} cannot be reached: ${what}`, status, {
    hint: "is this the address of the node's API, is the node running, and can the proxy reach it?",
    mayHaveRun: true,
  });
}

/** @param text the body of an error response, from a node or from something in front of it, such as a proxy. */
export function errorOf(status: number, text: string, node = "the node"): PatinaError {
  const body = (jsonOf(text) ?? {}) as ErrorFields & { readonly results?: readonly ErrorFields[] };
  const result = Array.isArray(body.results) ? ((body.results as ErrorFields[]).at(-1) ?? {}) : {};
  const errorFields = typeof body.error === "string" ? { ...result, ...body } : result;
  const isOfNode = typeof errorFields.code === "string" && status !== 502;
  if (!isOfNode && (isGatewayError(status) || status === 429)) {
    const why = errorFields.error ?? `a proxy answered ${status}`;
    return new PatinaError("unreachable", `${node} cannot be reached: ${why}`, status, {
      hint: "is the node running, and can the proxy reach it?",
      mayHaveRun: status !== 429,
    });
  }
  if (text !== "" && isCutShort(text)) return brokenOff("the response is incomplete");
  if (typeof errorFields.error !== "string") {
    if (!refusals.has(status))
      return notOfNode(status, `a proxy or another server answered ${status}`, node);
    return new PatinaError(
      "unknown",
      `a proxy in front of ${node} refused the request with ${status}`,
      status,
      {
        hint: "check the proxy's access rules and size limits",
      },
    );
  }
  return errorFrom(
    status,
    errorFields,
    errorFields.may_have_run !== false &&
      isUndecided(status, errorFields.code, body.results !== undefined),
  );
}

/** Whether the request may have run despite the error. @param begun whether the statements were passed to the store. */
function isUndecided(status: number, code: string | undefined, begun: boolean): boolean {
  if (code === undefined) return status >= 500;
  return begun && (code === "shutting_down" || code === "store_failed" || code === "internal");
}

export function errorFrom(
  status: number,
  { error, code, hint, sqlite, statement }: ErrorFields,
  mayHaveRun = false,
): PatinaError {
  const message = error ?? `unexpected status ${status}`;
  // The node's hint names a route of the HTTP API.
  const advice =
    code === "not_readonly" ? "use execute() or transaction() for statements that write" : hint;
  const more = { hint: advice, sqlite, statement, mayHaveRun };
  return new PatinaError(code ?? "unknown", message, status, more);
}

/** Runs a response parser. @throws PatinaError if parsing fails, which means the response is not from a node. */
export function parseResponse<T>(read: () => T, node?: string): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof PatinaError) throw error;
    throw notOfNode(
      200,
      `not a valid response from a Patina node: ${(error as Error).message}`,
      node,
    );
  }
}

/** The error to report for a read. Whether or not the request ran, it changed nothing. */
export function ofRead<T>(error: T): T | PatinaError {
  return error instanceof PatinaError ? withOutcome(error, false) : error;
}

export function withOutcome(error: PatinaError, mayHaveRun: boolean): PatinaError {
  if (error.mayHaveRun === mayHaveRun) return error;
  const { code, message, status, hint, sqlite, statement } = error;
  return new PatinaError(code, message, status, {
    hint: hint ?? undefined,
    sqlite: sqlite ?? undefined,
    statement: statement ?? undefined,
    mayHaveRun,
  });
}
