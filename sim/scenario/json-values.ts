/** The JSON of what a module's protocol sends, stores and shows. Bytes are written as `{ "$bytes": "00ff" }`. */
import { utf8Length } from "../../core/base/utf8.ts";
import { ScenarioError } from "./json-reader.ts";

/** The longest JSON that a trace line carries. */
const tracedLength = 1000;

const hexOfByte = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
const bytesPattern = /\{"\$bytes":"([0-9a-f]*)"\}/g;

/** @throws ScenarioError for a value that would silently change in a JSON round trip */
export function exactJson(value: unknown, path: string): string {
  if (value === undefined) throw new ScenarioError(path, "the value is missing");
  if (isSimple(value)) return JSON.stringify(value);
  let tag: object | null = null;
  return JSON.stringify(value, function (this: Record<string, unknown>, key, converted) {
    const part = this[key];
    if (part instanceof Uint8Array) return (tag = tagOf(part));
    // The protocol's own text under this key is marked, so that it comes back as text.
    if (key === "$bytes" && this !== tag && typeof part === "string") return `'${part}`;
    const what = notJson(part);
    if (what === null) return converted as unknown;
    const subject = key === "" ? "the value" : JSON.stringify(key);
    const allowed = "plain objects, lists, text, finite numbers, booleans, null and Uint8Array";
    throw new ScenarioError(path, `${subject} is ${what}; use only ${allowed}`);
  });
}

/** The value that `exactJson` was given. */
export function parseExact(json: string): ReturnType<typeof JSON.parse> {
  if (!json.includes('"$bytes":')) return JSON.parse(json);
  return JSON.parse(json, (_key, part: { readonly $bytes?: unknown } | null) => {
    const text = part?.$bytes;
    if (typeof text !== "string") return part;
    if (text.startsWith("'")) return { ...part, $bytes: text.slice(1) };
    return new Uint8Array(text.length / 2).map((_, i) =>
      parseInt(text.slice(2 * i, 2 * i + 2), 16),
    );
  });
}

/** The size of the result of `exactJson` on the wire, where bytes travel as they are. */
export function wireLength(json: string): number {
  return utf8Length(json.replace(bytesPattern, (_tag, hex: string) => hex.slice(hex.length / 2)));
}

/** Whether the value needs no replacer, which makes `JSON.stringify` several times slower. A cycle counts as too deep. */
function isSimple(value: unknown, depth = 0): boolean {
  if (typeof value !== "object" || value === null)
    return value !== undefined && notJson(value) === null;
  if (depth > 16) return false;
  if (Array.isArray(value)) return value.every((item) => isSimple(item, depth + 1));
  if (value.constructor !== Object) return false;
  for (const key in value)
    if (key === "$bytes" || !isSimple(value[key as keyof object], depth + 1)) return false;
  return true;
}

function tagOf(bytes: Uint8Array): object {
  return { $bytes: Array.from(bytes, (byte) => hexOfByte[byte]).join("") };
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
  if (isSimple(value)) return JSON.stringify(value);
  return JSON.stringify(value ?? null, (_key, part: unknown) => {
    if (part instanceof Uint8Array) return tagOf(part);
    if (part instanceof Set) return [...(part as Set<unknown>)];
    if (part instanceof Map) return Object.fromEntries(part) as unknown;
    return typeof part === "bigint" ? String(part) : part;
  });
}

/** The value for a trace line; the beginning of its text if it is long. */
export function traced(json: string): unknown {
  return json.length <= tracedLength ? JSON.parse(json) : shortened(json);
}

export function shortened(text: string): string {
  return text.length <= tracedLength ? text : `${text.slice(0, tracedLength)}…`;
}
