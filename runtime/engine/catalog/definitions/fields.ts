/** Reads the fields of a Consul definition. Keys match in any letter case, with or without underscores. */
import { isObject } from "../../../../core/base/is-object.ts";
import { nearest } from "../../../../core/base/nearest.ts";
import { removeQuotes, unquoted } from "../../../base/quoted-values.ts";
import { ServiceError } from "../../service/node-service.ts";

/** The line of each key of the objects that were read from a file; "" has the object's own line. */
export const keyLines = new WeakMap<object, ReadonlyMap<string, number>>();

export class DefinitionError extends ServiceError {
  /** Null unless the definition is from a file. */
  readonly line: number | null;

  constructor(message: string, line: number | null) {
    super("bad_parameter", message);
    this.line = line;
  }
}

const unitMs: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1e3,
  m: 6e4,
  h: 3.6e6,
};
/** Go's durations have 63 bits of nanoseconds. */
const maxDurationMs = 2 ** 63 / 1e6;
/** The longest delay of a timer. */
export const maxTimerMs = 2 ** 31 - 1;

/** A duration as Go writes it, such as "1m30s", in ms; null if it is none. */
export function parseDuration(text: string): number | null {
  if (text === "0") return 0;
  let [ms, read] = [0, 0];
  for (const [whole, number, unit = ""] of text.matchAll(
    /(\d+(?:\.\d*)?|\.\d+)(ns|us|µs|ms|s|m|h)/gy,
  )) {
    ms += Number(number) * (unitMs[unit] ?? 0);
    read += whole.length;
  }
  return read > 0 && read === text.length ? ms : null;
}

const folded = (key: string): string => key.toLowerCase().replaceAll("_", "");

/** Go's clients send every field, most of them empty. */
function isEmpty(value: unknown): boolean {
  if (typeof value === "object" && value !== null) return Object.keys(value).length === 0;
  return !value;
}

export class Fields {
  readonly #object: Record<string, unknown>;
  readonly #what: string;
  readonly #keys: ReadonlyMap<string, string>;
  readonly #asked = new Set<string>();

  /** @param what for messages, such as "service" @throws DefinitionError, like all methods */
  constructor(value: unknown, what: string, line: number | null = null) {
    if (!isObject(value)) throw new DefinitionError(`${what} must be an object`, line);
    this.#object = value;
    this.#what = what;
    this.#keys = new Map(Object.keys(value).map((key) => [folded(key), key]));
  }

  get isEmpty(): boolean {
    return Object.values(this.#object).every(isEmpty);
  }

  get isFromFile(): boolean {
    return keyLines.has(this.#object);
  }

  /** @param name the field at fault, for its line */
  fail(message: string, name = ""): never {
    throw new DefinitionError(`${this.#what}: ${message}`, this.#lineOf(name));
  }

  /** The field's value; undefined if it is absent or null. */
  value(name: string): unknown {
    this.#asked.add(name);
    const key = this.#keys.get(folded(name));
    return key === undefined ? undefined : (this.#object[key] ?? undefined);
  }

  text(name: string): string {
    const value = this.value(name) ?? "";
    if (typeof value !== "string") this.#wrong(name, "a string");
    if (!value.isWellFormed() || value.includes("\0"))
      this.#wrong(name, "valid Unicode without NUL");
    return value;
  }

  flag(name: string): boolean {
    const value = this.value(name) ?? false;
    return typeof value === "boolean" ? value : this.#wrong(name, "true or false", "boolean");
  }

  integer(name: string, min: number, max: number, initial = 0): number {
    const value = this.value(name) ?? initial;
    const isValid =
      typeof value === "number" && Number.isInteger(value) && value >= min && value <= max;
    return isValid ? value : this.#wrong(name, `an integer from ${min} to ${max}`, "number");
  }

  /** In ms; 0 if absent. A number counts nanoseconds. */
  duration(name: string): number {
    const value = this.value(name) || 0;
    // In a file, `interval = 10` is meant as seconds, and Consul refuses it too.
    const isNumber = typeof value === "number" && (value === 0 || !this.isFromFile);
    const ms = isNumber ? value / 1e6 : typeof value === "string" ? parseDuration(value) : null;
    return ms !== null && ms >= 0 && ms <= maxDurationMs
      ? ms
      : this.#wrong(name, 'a duration, such as "10s" or "1m30s"');
  }

  texts(name: string): string[] {
    const value = this.value(name) ?? [];
    return Array.isArray(value) && value.every((one) => one === null || typeof one === "string")
      ? value.map((one) => one ?? "")
      : this.#wrong(name, "a list of strings");
  }

  /** An object whose keys are the user's own, kept as they are. Tools that turn HCL into JSON put it in a list. */
  table<T>(
    name: string,
    form: string,
    read: (value: unknown, key: string) => T | null,
  ): Record<string, T> {
    const parts = [this.value(name) ?? []].flat();
    if (!parts.every(isObject)) this.#wrong(name, form);
    const pairs = parts.flatMap((part) => Object.entries(part));
    return Object.fromEntries(
      pairs.map(([key, one]) => [key, read(one, key) ?? this.#wrong(name, form)]),
    );
  }

  /** One object or a list of them, without the empty ones. */
  objects(name: string, what = name): Fields[] {
    const all = [this.value(name) ?? []].flat().filter((one) => one !== null);
    return all
      .map((one) => new Fields(one, what, this.#lineOf(name)))
      .filter((one) => !one.isEmpty);
  }

  /** Refuses these fields unless they are empty. */
  unsupported(names: readonly string[], why: string): void {
    for (const name of names)
      if (!isEmpty(this.value(name))) this.fail(`${name} is not supported: ${why}`, name);
  }

  /** Like `unsupported`, for an object that Go's clients fill with empty values. */
  unsupportedStruct(name: string, why: string, isBlank = isEmpty): void {
    const value = this.value(name);
    if (!isObject(value) || !Object.values(value).every(isBlank)) this.unsupported([name], why);
  }

  /** Refuses unknown fields: those that no earlier call has read. */
  finish(): void {
    const known = new Set([...this.#asked].map(folded));
    for (const [name, key] of this.#keys) {
      if (known.has(name) || this.#object[key] === null) continue;
      const near = nearest(key, [...this.#asked]);
      this.fail(
        `unknown field ${JSON.stringify(key.slice(0, 100))}${near === null ? "" : `; did you mean ${near}?`}`,
        key,
      );
    }
  }

  /** @param type the field's type, if its values are written without quotes */
  #wrong(name: string, form: string, type?: "number" | "boolean"): never {
    const value = this.value(name);
    const remedy = typeof value === "string" && typeof unquoted(value) === type ? removeQuotes : "";
    return this.fail(`${this.#keys.get(folded(name)) ?? name} must be ${form}${remedy}`, name);
  }

  #lineOf(name: string): number | null {
    const lines = keyLines.get(this.#object);
    return lines?.get(this.#keys.get(folded(name)) ?? "") ?? lines?.get("") ?? null;
  }
}
