/**
 * The codes with which the HTTP front end refuses a request that it cannot read. The service never throws them. They are
 * part of its type only because the released `ServiceErrorCode` has them.
 */
export type ReleasedErrorCode =
  | "bad_http"
  | "bad_json"
  | "bad_shape"
  | "method_not_allowed"
  | "request_timeout"
  | "body_too_large"
  | "unsupported_media_type"
  | "misdirected"
  | "headers_too_large"
  | "not_implemented";
