import { encodeKeyText } from "../../../core/crdt/key.ts";
import type { Value } from "../../../core/crdt/value.ts";

/** As `encodeKeyText`, for values that may be NULL: those of a group, or the key of a local table. NULL sorts first. */
export function encodeNullableKey(values: readonly Value[]): string {
  if (!values.includes(null)) return encodeKeyText(values);
  return values.map((value) => (value === null ? "\x01" : encodeKeyText([value]))).join("");
}
