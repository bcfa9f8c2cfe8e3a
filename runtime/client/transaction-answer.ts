/** Parses the response to a transaction, reading its rows without losing numeric precision. */
import type { Value } from "../../core/crdt/value.ts";
import { JsonText } from "./wire/json-text.ts";
import { readList } from "./answer-lines.ts";

/** @param read converts each value of a row. @throws JsonSyntaxError */
export function readTransaction(text: string, read: (value: Value) => Value): unknown {
  // Fast path: most responses have no rows.
  if (!text.includes('"rows":[')) return JSON.parse(text);
  const json = new JsonText(text);
  return readObject(json, {
    results: () => {
      const rows = () => listOf(json, () => readList(json).map(read));
      return listOf(json, () => readObject(json, { rows }));
    },
  });
}

/** @param special custom readers for some keys; the other values are parsed as plain JSON. */
function readObject(json: JsonText, special: Readonly<Record<string, () => unknown>>): unknown {
  const entries: [string, unknown][] = [];
  json.expect("{");
  if (json.takes("}")) return {};
  do {
    const name = json.string();
    json.expect(":");
    const read = Object.hasOwn(special, name) ? special[name] : undefined;
    entries.push([name, read === undefined ? JSON.parse(json.skip()) : read()]);
  } while (json.more("}"));
  return Object.fromEntries(entries);
}

function listOf<T>(json: JsonText, read: () => T): T[] {
  const list: T[] = [];
  json.expect("[");
  if (json.takes("]")) return list;
  do list.push(read());
  while (json.more("]"));
  return list;
}
