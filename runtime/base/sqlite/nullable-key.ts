import { encodeKeyText } from "../../../core/crdt/key.ts";
import type { Value } from "../../../core/crdt/value.ts";

/** Like `encodeKeyText`, but for a key that may contain NULL, as in GROUP BY or a local table. NULL sorts first. */
export function encodeNullableKey(values: readonly Value[]): string {
  if (!values.includes(null)) return encodeKeyText(values);
  return values.map((value) => (value === null ? "\x01" : encodeKeyText([value]))).join("");
}
