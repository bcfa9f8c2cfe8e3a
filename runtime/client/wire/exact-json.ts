/** JSON for answers that contain rows as objects. Their values are written as in a query's rows (`value-text.ts`). */
import type { Value } from "../../../core/crdt/value.ts";
import { JsonText } from "./json-text.ts";
import { exactText } from "./value-text.ts";

/** The fields that hold values by name or position, and those that hold one value. */
const rowFields = new Set(["key", "old", "new", "parameters"]);
const valueFields = new Set(["amount"]);

export function exactJson(data: unknown, field = ""): string {
  if (valueFields.has(field)) return exactText(data as Value);
  if (typeof data !== "object" || data === null) return JSON.stringify(data);
  const textOf = (value: unknown, name = ""): string =>
    rowFields.has(field) ? exactText(value as Value) : exactJson(value, name);
  if (Array.isArray(data)) return `[${data.map((item) => textOf(item)).join()}]`;
  const members = Object.entries(data)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${JSON.stringify(name)}:${textOf(value, name)}`);
  return `{${members.join()}}`;
}

/** @param read converts each value of a row @throws JsonSyntaxError */
export function parseExactJson(text: string, read: (value: Value) => Value): unknown {
  const json = new JsonText(text);
  const value = (): Value => {
    if (json.peek() === '"') return json.string();
    if (json.peek() === "[") return json.bytes();
    return json.takesWord("null") ? null : read(json.number());
  };
  const any = (field: string): unknown => {
    if (valueFields.has(field)) return value();
    const inner = (name = ""): unknown => (rowFields.has(field) ? value() : any(name));
    if (json.peek() === "[") return json.items("[", inner);
    return json.peek() === "{" ? json.object(inner) : JSON.parse(json.skip());
  };
  const data = any("");
  json.end();
  return data;
}
