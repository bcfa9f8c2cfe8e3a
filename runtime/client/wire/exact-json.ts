/** JSON for answers that contain rows as objects. Their values are written as in a query's rows (`value-text.ts`). */
import type { Value } from "../../../core/crdt/value.ts";
import { JsonText } from "./json-text.ts";
import { exactText } from "./value-text.ts";

/** The fields that hold a row's values by column, and those that hold one value. */
const rowFields = new Set(["key", "old", "new"]);
const valueFields = new Set(["amount"]);

export function exactJson(data: unknown, field = ""): string {
  if (valueFields.has(field)) return exactText(data as Value);
  if (typeof data !== "object" || data === null) return JSON.stringify(data);
  if (Array.isArray(data)) return `[${data.map((item) => exactJson(item)).join()}]`;
  const members = Object.entries(data).map(([name, value]) => {
    const text = rowFields.has(field) ? exactText(value as Value) : exactJson(value, name);
    return `${JSON.stringify(name)}:${text}`;
  });
  return `{${members.join()}}`;
}

/** @param read converts each value of a row @throws JsonSyntaxError */
export function parseExactJson(text: string, read: (value: Value) => Value): unknown {
  const json = new JsonText(text);
  const items = <T>(close: "]" | "}", item: () => T): T[] => {
    const all: T[] = [];
    if (json.takes(close)) return all;
    do all.push(item());
    while (json.more(close));
    return all;
  };
  const value = (): Value => {
    if (json.peek() === '"') return json.string();
    if (json.peek() === "[") return Uint8Array.from(JSON.parse(json.skip()) as number[]);
    return json.takesWord("null") ? null : read(json.number());
  };
  const any = (field: string): unknown => {
    if (valueFields.has(field)) return value();
    if (json.takes("[")) return items("]", () => any(""));
    if (!json.takes("{")) return JSON.parse(json.skip());
    const members = items("}", () => {
      const name = json.string();
      json.expect(":");
      return [name, rowFields.has(field) ? value() : any(name)] as const;
    });
    return Object.fromEntries(members);
  };
  const data = any("");
  json.end();
  return data;
}
