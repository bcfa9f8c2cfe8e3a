/** Parses the response to a transaction, reading its rows without losing numeric precision. */
import type { Value } from "../../core/crdt/value.ts";
import { JsonText } from "./wire/json-text.ts";
import { readList } from "./answer-lines.ts";

/** @param read converts each value of a row. @throws JsonSyntaxError */
export function readTransaction(text: string, read: (value: Value) => Value): unknown {
  // Fast path: most responses have no rows.
  if (!text.includes('"rows":[')) return JSON.parse(text);
  const json = new JsonText(text);
  const plain = (): unknown => JSON.parse(json.skip());
  const rows = () => json.items("[", () => readList(json).map(read));
  const result = () => json.object((name) => (name === "rows" ? rows() : plain()));
  return json.object((name) => (name === "results" ? json.items("[", result) : plain()));
}
