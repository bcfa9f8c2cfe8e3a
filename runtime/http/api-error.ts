/** Error responses: a status, a stable code, a message and an optional hint. */
import { ServiceError, type ServiceErrorCode } from "../service/node-service.ts";
import { JsonShapeError, JsonSyntaxError } from "./body/json-text.ts";

/** Every code that an error object can carry, with the status that goes with it. `docs/http.md` lists them for users. */
export const errorStatus = {
  bad_http: 400,
  bad_json: 400,
  bad_shape: 422,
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
  method_not_allowed: 405,
  request_timeout: 408,
  body_too_large: 413,
  unsupported_media_type: 415,
  misdirected: 421,
  headers_too_large: 431,
  internal: 500,
  store_failed: 500,
  not_implemented: 501,
  schema_refused: 400,
  schema_changed: 503,
  overloaded: 503,
  shutting_down: 503,
  timeout: 504,
  version_timeout: 504,
  disk_full: 507,
  slow_consumer: 200,
} as const satisfies Record<ServiceErrorCode, number>;

export type ErrorCode = ServiceErrorCode;

export function statusOf({ code }: ServiceError): number {
  return errorStatus[code];
}

export interface ErrorBody {
  readonly error: string;
  readonly code: ErrorCode;
  readonly hint?: string;
  readonly sqlite?: string;
}

export function errorBody({ message, code, hint, sqlite }: ServiceError): ErrorBody {
  return {
    error: message,
    code,
    ...(hint === null ? {} : { hint }),
    ...(sqlite === null ? {} : { sqlite }),
  };
}

/** Converts anything thrown into the error for the caller. Details of unexpected errors are withheld. */
export function asServiceError(error: unknown): ServiceError {
  if (error instanceof ServiceError) return error;
  if (error instanceof JsonSyntaxError) return new ServiceError("bad_json", error.message);
  if (error instanceof JsonShapeError) return new ServiceError("bad_shape", error.message);
  return new ServiceError("internal", "internal error; see the node's log for details");
}
