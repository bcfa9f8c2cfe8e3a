/**
 * The combinators with which the format of a scenario file is described. One description both reads a value and gives its JSON
 * Schema. The schema has the keys, types and fixed ranges; only reading checks values against each other, such as a time against
 * `durationMs`.
 *
 * Valibot would not replace these parts: its schemas take no context, on which many checks and defaults here depend.
 */
import {
  at,
  type JsonObject,
  readArray,
  readBoolean,
  readInteger,
  readNumber,
  readObject,
  readOneOf,
  readString,
  required,
  ScenarioError,
} from "./json-reader.ts";

/** The parser and JSON Schema of one value. `Context` is what the parser must know about the rest of the file. */
export interface Format<Value, Context = unknown> {
  readonly schema: JsonObject;
  /** @throws ScenarioError */
  readonly read: (json: unknown, path: string, context: Context) => Value;
  readonly isRequired?: boolean;
}

type Formats = Readonly<Record<string, Format<unknown, never>>>;
type ValueOf<F> = F extends Format<infer Value, never> ? Value : never;
type ContextOf<F extends Formats> = [F[keyof F]] extends [Format<unknown, infer C>] ? C : never;
type OptionalKey<F> = { [K in keyof F]: undefined extends ValueOf<F[K]> ? K : never }[keyof F];
type ObjectOf<F> = { [K in Exclude<keyof F, OptionalKey<F>>]: ValueOf<F[K]> } & {
  [K in OptionalKey<F>]?: Exclude<ValueOf<F[K]>, undefined>;
};

export const text: Format<string> = { schema: { type: "string" }, read: readString };
export const flag: Format<boolean> = { schema: { type: "boolean" }, read: readBoolean };
export const anyObject: Format<JsonObject> = {
  schema: { type: "object" },
  read: (json, path) => readObject(json, path, Object.keys(json ?? {})),
};

export function number(minimum: number, maximum: number, what?: string): Format<number> {
  return {
    schema: { type: "number", minimum, maximum },
    read: (json, path) => readNumber(json, path, minimum, maximum, what),
  };
}

export function integer(minimum: number, maximum: number): Format<number> {
  return {
    schema: { type: "integer", minimum, maximum },
    read: (json, path) => readInteger(json, path, minimum, maximum),
  };
}

export function choice<const T extends string>(choices: readonly T[]): Format<T> {
  return { schema: { enum: choices }, read: (json, path) => readOneOf(json, path, choices) };
}

export function list<T, C>(item: Format<T, C>): Format<T[], C> {
  return {
    schema: { type: "array", items: item.schema },
    read: (json, path, context) =>
      readArray(json, path).map((one, i) => item.read(one, `${path}[${i}]`, context)),
  };
}

export function nonEmptyList<T, C>(item: Format<T, C>): Format<T[], C> {
  return refine(annotate(list(item), { minItems: 1 }), (items, path) => {
    if (items.length === 0) throw new ScenarioError(path, "must not be empty");
    return items;
  });
}

/** Adds keywords to the schema alone. */
export function annotate<T, C>(format: Format<T, C>, keywords: JsonObject): Format<T, C> {
  return { ...format, schema: { ...format.schema, ...keywords } };
}

/** Checks or converts a value once it is read. `json` is the value as written. */
export function refine<T, U, C, More = unknown>(
  format: Format<T, C>,
  convert: (value: T, path: string, context: More, json: unknown) => U,
): NoInfer<Format<U, C & More>> {
  return {
    ...format,
    read: (json, path, context) => convert(format.read(json, path, context), path, context, json),
  };
}

/** Also accepts null, and reads it as `meaning`. */
export function orNull<T, C, U>(format: Format<T, C>, meaning: U): Format<T | U, C> {
  return {
    schema: { anyOf: [format.schema, { type: "null" }] },
    read: (json, path, context) => (json === null ? meaning : format.read(json, path, context)),
  };
}

/** A value with several forms. `choose` says which one was meant, so that an error is about that one. */
export function either<F extends Formats>(
  forms: F,
  choose: (json: unknown, path: string) => keyof F,
): Format<ValueOf<F[keyof F]>, ContextOf<F>> {
  return {
    schema: { anyOf: Object.values(forms).map(({ schema }) => schema) },
    read(json, path, context) {
      const form = forms[choose(json, path)] as Format<ValueOf<F[keyof F]>>;
      return form.read(withoutUndefined(json), path, context);
    },
  };
}

/** Code may give the keys of the other forms too, as undefined. */
function withoutUndefined(json: unknown): unknown {
  if (typeof json !== "object" || json === null || Array.isArray(json)) return json;
  return Object.fromEntries(Object.entries(json).filter(([, value]) => value !== undefined));
}

/** A key that must be given. */
export function key<T, C>(description: string, format: Format<T, C>): NoInfer<Format<T, C>> {
  return {
    schema: { description, ...format.schema },
    read: (json, path, context) => format.read(required(json, path), path, context),
    isRequired: true,
  };
}

/** A key that is read as `initial` if it is absent or null. */
export function defaulted<T, C, More = unknown>(
  description: string,
  format: Format<T, C>,
  initial: ((context: More) => unknown) | JsonObject | readonly unknown[] | Scalar,
): NoInfer<Format<T, C & More>> {
  const varies = typeof initial === "function";
  return {
    schema: { description, ...format.schema, ...(!varies && { default: initial }) },
    read: (json, path, context) =>
      format.read(json ?? (varies ? initial(context) : initial), path, context),
  };
}

type Scalar = string | number | boolean | null;

/** A key that may be omitted, and is then omitted from the result too. Editors show `assumed` as its default. */
export function optional<T, C>(
  description: string,
  format: Format<T, C>,
  assumed?: Scalar,
): Format<T | undefined, C> {
  return {
    schema: { description, ...format.schema, ...(assumed !== undefined && { default: assumed }) },
    read: (json, path, context) =>
      json === undefined ? undefined : format.read(json, path, context),
  };
}

/** A key that is null if it is absent. */
export function nullable<T, C>(description: string, format: Format<T, C>): Format<T | null, C> {
  return defaulted(description, orNull(format, null), null);
}

/** A key that is left out unless it is true. */
export function trueOrAbsent(description: string): Format<true | undefined> {
  return refine(defaulted(description, flag, false), (isSet) => isSet || undefined);
}

/** The result has its keys in the order of `keys`. Keep that order: the hash of a trace depends on it. */
export function object<F extends Formats>(keys: F): Format<ObjectOf<F>, ContextOf<F>> {
  const [names, entries] = [Object.keys(keys), Object.entries(keys)];
  return {
    schema: {
      type: "object",
      properties: Object.fromEntries(entries.map(([name, { schema }]) => [name, schema])),
      required: names.filter((name) => keys[name]?.isRequired),
      additionalProperties: false,
    },
    read(json, path, context) {
      const given = readObject(json, path, names);
      const result: Record<string, unknown> = {};
      for (const [name, format] of entries) {
        const value = format.read(given[name], at(path, name), context as never);
        if (value !== undefined) result[name] = value;
      }
      return result as ObjectOf<F>;
    },
  };
}

/** An object whose `kind` decides its other keys. */
export function byKind<F extends Formats>(
  formats: F,
): Format<{ [K in keyof F]: { kind: K } & ValueOf<F[K]> }[keyof F], ContextOf<F>> {
  const kinds = choice(Object.keys(formats));
  const everyKey = new Set(Object.values(formats).flatMap((one) => Object.keys(keysOf(one))));
  // Editors give better errors for `if` than for `oneOf`.
  const allOf = Object.entries(formats).map(([kind, format]) => ({
    if: { properties: { kind: { const: kind } }, required: ["kind"] },
    // oxlint-disable-next-line unicorn/no-thenable -- a keyword of JSON Schema
    then: { ...format.schema, properties: { kind: {}, ...keysOf(format) } },
  }));
  return {
    schema: { type: "object", properties: { kind: kinds.schema }, required: ["kind"], allOf },
    read(json, path, context) {
      const { kind: given, ...rest } = anyObject.read(json, path, context);
      // Once the kind is known, only its own keys are suggested for a wrong one.
      if (given === undefined) readObject(json, path, ["kind", ...everyKey]);
      const kind = kinds.read(required(given, at(path, "kind")), at(path, "kind"), context);
      return { kind, ...(formats[kind]?.read(rest, path, context as never) as object) } as never;
    },
  };
}

/** The schemas of an object's keys. */
export function keysOf({ schema }: Format<unknown, never>): JsonObject {
  return schema["properties"] as JsonObject;
}
