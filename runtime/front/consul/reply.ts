/** Builds the Consul API's responses, ready to be sent to any number of clients. Errors are plain text, as Consul's are. */
import { ServiceError, type ServiceErrorCode } from "../../engine/service/node-service.ts";

export interface Reply {
  readonly status: number;
  /** Names and values, alternating. */
  readonly headers: string[];
  readonly body: Buffer;
}

/** A request that is answered with an error. */
export class Refusal extends Error {
  override name = "Refusal";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

function reply(status: number, type: string, body: Buffer): Reply {
  const headers = ["Content-Type", type, "Content-Length", String(body.length)];
  // Browsers must not take a stored value for a page.
  return { status, headers: [...headers, "X-Content-Type-Options", "nosniff"], body };
}

export function textReply(body: string | Uint8Array, status = 200): Reply {
  return reply(status, "text/plain; charset=utf-8", Buffer.from(body));
}

/** @param json is already serialised */
export function jsonReply(json: string, status = 200): Reply {
  return reply(status, "application/json", Buffer.from(json));
}

export function answerTooLarge(): ServiceError {
  return new ServiceError("overloaded", "the answer is too large", {
    hint: "ask for less, register fewer tags (each check repeats its service's), or raise limits.memory",
  });
}

/**
 * Serialises values up to a total length. Checks are counted one by one, since each repeats its service's tags.
 * The returned function throws a ServiceError beyond that length.
 */
export function jsonWithin(maxLength: number): (value: object) => string {
  let length = 0;
  const write = (value: object): string => {
    if ("Checks" in value && Array.isArray(value.Checks)) {
      const rest = write({ ...value, Checks: undefined });
      return `${rest.slice(0, -1)},"Checks":[${value.Checks.map(write).join(",")}]}`;
    }
    const json = JSON.stringify(value);
    if ((length += json.length) > maxLength) throw answerTooLarge();
    return json;
  };
  return write;
}

export const done = textReply("");
export const succeeded = jsonReply("true");

export function withHeaders(plain: Reply, ...headers: readonly string[]): Reply {
  return { ...plain, headers: [...plain.headers, ...headers] };
}

export function withIndex(plain: Reply, index: number): Reply {
  const leader = ["X-Consul-KnownLeader", "true", "X-Consul-LastContact", "0"];
  return withHeaders(plain, "X-Consul-Index", String(index), ...leader);
}

/** Adds a header which says that the lock is free, but was not granted because this node lacks its last holder's writes. */
export function notGrantedYet(refusal: Reply): Reply {
  return withHeaders(refusal, "X-Patina-Not-Granted", "behind");
}

/** Corrects what `withIndex` says of the leader. */
export function withoutLeader(indexed: Reply, lastContactMs: number): Reply {
  const headers = indexed.headers.slice(0, indexed.headers.indexOf("X-Consul-KnownLeader"));
  const leader = ["X-Consul-KnownLeader", "false", "X-Consul-LastContact", String(lastContactMs)];
  return { ...indexed, headers: [...headers, ...leader] };
}

const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown };

/** Keeps the digits of numbers, since a key's flags have 64 bits. */
function exactly(_: string, value: unknown, parsed?: { source: string }): unknown {
  return typeof value === "number" && parsed !== undefined ? rawJSON(parsed.source) : value;
}

/** Indenting cannot be interrupted, and may make a text seven times as long. */
const maxIndentedBytes = 2 * 1024 * 1024;

/** For `?pretty`. A long reply stays as it is. */
export function indented(plain: Reply): Reply {
  if (plain.headers[1] !== "application/json" || plain.body.length > maxIndentedBytes) return plain;
  const text = plain.body.toString();
  // A reviver makes parsing many times slower.
  const value: unknown = JSON.parse(text, /"Flags":\d{16}/.test(text) ? exactly : undefined);
  const pretty = jsonReply(`${JSON.stringify(value, null, 4)}\n`, plain.status);
  return withHeaders(pretty, ...plain.headers.slice(pretty.headers.length));
}

const statuses: Partial<Record<ServiceErrorCode, number>> = {
  bad_parameter: 400,
  refused: 400,
  sql: 400,
  unauthorized: 403,
  forbidden: 403,
  not_found: 404,
  overloaded: 503,
  shutting_down: 503,
};

/** Null if the error is unexpected. */
export function errorReply(error: unknown): Reply | null {
  if (error instanceof Refusal) return textReply(error.message, error.status);
  if (!(error instanceof ServiceError)) return null;
  const { code, message, hint } = error;
  // Consul's clients recognise a missing right by these words.
  const prefix = code === "forbidden" ? "Permission denied: " : "";
  return textReply(`${prefix}${message}${hint === null ? "" : `; ${hint}`}`, statuses[code] ?? 500);
}
