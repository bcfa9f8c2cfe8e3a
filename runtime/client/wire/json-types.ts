/** What TypeScript cannot say of a JSON value. The API's OpenAPI document, which is made from its types, says it. */

/** A whole number. */
export type Integer = number;

/** A time in ISO 8601. */
export type IsoTime = string;
