/** Error responses: a status, a stable code, a message and an optional hint. */
import { hints, notBegunHint } from "../../engine/service/hints.ts";
import { ServiceError, type ServiceErrorCode } from "../../engine/service/node-service.ts";
import { JsonShapeError, JsonSyntaxError } from "../../client/wire/json-text.ts";

/** The codes for requests that never reach the service, with their statuses. */
export const httpErrorStatus = {
  bad_http: 400,
  bad_json: 400,
  bad_shape: 422,
  method_not_allowed: 405,
  request_timeout: 408,
  body_too_large: 413,
  unsupported_media_type: 415,
  misdirected: 421,
  headers_too_large: 431,
  not_implemented: 501,
  unavailable: 503,
} as const;

type HttpErrorCode = keyof typeof httpErrorStatus;

export type ErrorCode = ServiceErrorCode | HttpErrorCode;

/** Every code that an error object can carry, with the status that goes with it. `docs/reference/http.md` lists them for users. */
export const errorStatus = {
  ...httpErrorStatus,
  bad_parameter: 400,
  no_statements: 400,
  sql: 400,
  not_readonly: 400,
  refused: 400,
  key_reused: 422,
  nothing_changed: 409,
  unauthorized: 401,
  forbidden: 403,
  not_found: 404,
  internal: 500,
  store_failed: 500,
  schema_refused: 400,
  schema_changed: 503,
  overloaded: 503,
  shutting_down: 503,
  timeout: 504,
  version_timeout: 504,
  disk_full: 507,
  slow_consumer: 200,
} as const satisfies Record<ErrorCode, number>;

/** The HTTP front end cannot parse a request, or does not accept it. */
export class HttpError extends Error {
  override name = "HttpError";
  readonly code: HttpErrorCode;
  readonly hint: string | null;
  readonly sqlite = null;

  constructor(code: HttpErrorCode, message: string, more: { readonly hint?: string | null } = {}) {
    super(message);
    this.code = code;
    this.hint = more.hint ?? null;
  }
}

export type ApiError = ServiceError | HttpError;

export function statusOf({ code }: ApiError): number {
  return errorStatus[code];
}

/** The service's hints, with the routes and parameters of this API. */
const httpHints: Readonly<Record<keyof typeof hints, string>> = {
  useQuery: "send it to /v1/queries",
  useTransaction: "send it to /v1/transactions",
  waitLonger: "query the node that ran the transaction, or wait longer with timeout=",
  queryLongValues: "leave out long values, and read them with /v1/queries",
  pollQuery: "poll it with /v1/queries; only replicated and local tables can be subscribed to",
  subscribeAgain: "subscribe again with POST /v1/subscriptions",
  startOver: "subscribe again without from=",
  resumeById: "resume with GET /v1/subscriptions/ID, or subscribe again without from=",
  readTableAgain: "read the table again, then request its updates without from=",
};
const hintFor = new Map<string, string>(
  Object.entries(hints).map(([name, hint]) => [hint, httpHints[name as keyof typeof hints]]),
);

export interface ErrorBody {
  readonly error: string;
  readonly code: ErrorCode;
  readonly hint?: string;
  /** SQLite's own code. */
  readonly sqlite?: string;
  /** Present if the request has certainly not run, although the code would leave that open. */
  readonly may_have_run?: false;
}

export function errorBody({ message, code, hint, sqlite }: ApiError): ErrorBody {
  return {
    error: message,
    code,
    ...(hint === null ? {} : { hint: hintFor.get(hint) ?? hint }),
    ...(sqlite === null ? {} : { sqlite }),
    ...(hint === notBegunHint && { may_have_run: false }),
  };
}

/** Restores an error that was sent between threads as its `errorBody`. */
export function errorFromBody({ error, code, ...more }: ErrorBody): ApiError {
  return Object.hasOwn(httpErrorStatus, code)
    ? new HttpError(code as HttpErrorCode, error, more)
    : new ServiceError(code as ServiceErrorCode, error, more);
}

/** Converts anything thrown into the error for the caller. Details of unexpected errors are withheld. */
export function asApiError(error: unknown): ApiError {
  if (error instanceof ServiceError || error instanceof HttpError) return error;
  if (error instanceof JsonSyntaxError) return new HttpError("bad_json", error.message);
  if (error instanceof JsonShapeError) return new HttpError("bad_shape", error.message);
  return new ServiceError("internal", "internal error; see the node's log for details");
}
