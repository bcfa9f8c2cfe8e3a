/** Type aliases that give a JSON value a more precise format in the OpenAPI document, which is generated from the API's types. */

/** A whole number. */
export type Integer = number;

/** A time in ISO 8601. */
export type IsoTime = string;
