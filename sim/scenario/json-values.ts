/** The JSON of what a module's protocol sends, stores and shows. */
import { ScenarioError } from "./json-reader.ts";

/** The longest JSON that a trace line carries. */
const tracedLength = 1000;

/** @throws ScenarioError for a value that would silently change in a JSON round trip */
export function exactJson(value: unknown, path: string): string {
  if (value === undefined) throw new ScenarioError(path, "the value is missing");
  return JSON.stringify(value, function (this: Record<string, unknown>, key, converted) {
    const what = notJson(this[key]);
    if (what === null) return converted as unknown;
    const subject = key === "" ? "the value" : JSON.stringify(key);
    const allowed = "plain objects, lists, text, finite numbers, booleans and null";
    throw new ScenarioError(path, `${subject} is ${what}; JSON has only ${allowed}`);
  });
}

function notJson(value: unknown): string | null {
  const type = typeof value;
  if (type === "number") return Number.isFinite(value) ? null : String(value);
  if (type === "bigint" || type === "function" || type === "symbol") return `a ${type}`;
  if (type !== "object" || value === null || Array.isArray(value) || isPlain(value)) return null;
  return `an instance of ${(value as object).constructor.name}`;
}

/** Whether an object is a plain object rather than a class instance. */
export function isPlain(object: unknown): boolean {
  const prototype: unknown = Object.getPrototypeOf(object);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** JSON for display: a Set becomes a list, and a Map an object. */
export function readableJson(value: unknown): string {
  return JSON.stringify(value ?? null, (_key, part: unknown) => {
    if (part instanceof Set) return [...(part as Set<unknown>)];
    if (part instanceof Map) return Object.fromEntries(part) as unknown;
    return typeof part === "bigint" ? String(part) : part;
  });
}

/** The value for a trace line; the beginning of its text if it is long. */
export function traced(json: string): unknown {
  return json.length <= tracedLength ? JSON.parse(json) : `${json.slice(0, tracedLength)}…`;
}
