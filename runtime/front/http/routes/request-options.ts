/** Reads a request's body and headers. `query-strings.ts` has the parameters of each route. */
import { ServiceError } from "../../../engine/service/node-service.ts";
import { isUtf8 } from "node:buffer";
import { isHexId } from "../../../../core/base/ids.ts";
import { nearest } from "../../../../core/base/nearest.ts";
import type { ApiRequest } from "../exchange.ts";
import { type ApiError, HttpError } from "../api-error.ts";

export type QueryString = Readonly<Record<string, string | readonly string[] | undefined>>;

/** @throws ApiError */
export function bodyText(request: ApiRequest): string {
  return utf8Text(bodyOf(request));
}

/** @throws ApiError */
export function bodyOf(request: ApiRequest): Buffer {
  const { body } = request;
  if (!Buffer.isBuffer(body)) {
    throw new HttpError("unsupported_media_type", "the request needs a JSON body", {
      hint: "send it with content-type: application/json",
    });
  }
  const encoding = request.headers["content-encoding"] ?? "identity";
  if (encoding.toLowerCase() !== "identity") {
    throw new HttpError("unsupported_media_type", `unsupported content-encoding: ${encoding}`, {
      hint: "send the body uncompressed, without content-encoding",
    });
  }
  return body;
}

/** @throws ApiError */
export function utf8Text(body: Buffer): string {
  if (!isUtf8(body)) throw new HttpError("bad_json", "the body is not valid UTF-8");
  return body.toString("utf8");
}

/** The longest delay that a timer supports. */
const maxTimeoutMs = 2 ** 31 - 1;

/** Null for 0, which means no limit. */
export function timeoutMsOf(seconds: number): number | null {
  return seconds === 0 ? null : Math.min(maxTimeoutMs, Math.ceil(seconds * 1000));
}

/**
 * Returns an error for an unknown parameter that looks like a typo of a known one. Other unknown parameters are
 * ignored, as in Corrosion, whose clients may send extra ones.
 */
export function mistyped(query: QueryString, known: readonly string[]): ApiError | null {
  for (const name of Object.keys(query)) {
    if (known.includes(name)) continue;
    const meant = nearest(name, known);
    if (meant === null) continue;
    return new ServiceError("bad_parameter", `unknown parameter: ${name}`, {
      hint: `did you mean ${meant}?`,
    });
  }
  return null;
}

export function badParameter(name: string, wanted: string): ApiError {
  return new ServiceError("bad_parameter", `${name} must be ${wanted}`);
}

export function headerOf(request: ApiRequest, name: string): string | null {
  const value = request.headers[name];
  return typeof value === "string" ? value : null;
}

const idempotencyForm = /^[\x21-\x7e]{1,200}$/;

/** @throws ApiError */
export function idempotencyKeyOf(request: ApiRequest): string | null {
  const key = headerOf(request, "idempotency-key");
  if (key === null) return null;
  if (!idempotencyForm.test(key)) {
    throw badParameter("the header idempotency-key", "1 to 200 printable ASCII characters");
  }
  return key;
}

export interface MinVersion {
  readonly actorId: string;
  readonly version: number;
}

/** @throws ApiError */
export function minVersionOf(request: ApiRequest): MinVersion | null {
  const text = headerOf(request, "x-patina-min-version");
  if (text === null) return null;
  const colon = text.indexOf(":");
  const actorId = text.slice(0, Math.max(colon, 0)).replaceAll("-", "").toLowerCase();
  const version = text.slice(colon + 1);
  if (!isHexId(actorId) || !/^\d{1,15}$/.test(version)) {
    throw badParameter(
      "the header x-patina-min-version",
      "ACTOR:VERSION, the actor_id and version from a response of /v1/transactions",
    );
  }
  // Versions start at 1, so 0 means there is nothing to wait for.
  return Number(version) === 0 ? null : { actorId, version: Number(version) };
}
