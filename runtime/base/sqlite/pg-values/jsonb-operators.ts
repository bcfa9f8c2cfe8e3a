/** Searching and changing `jsonb` documents. A changed document has no `text`; `jsonbText` writes it. */
import { numericKey } from "./decimals.ts";
import { type Json, stringOf } from "./json.ts";
import { decimalOf } from "./numbers.ts";
import { notSupported, PgError, quoted } from "./pg-error.ts";

const isScalar = (json: Json): boolean => json.items === undefined && json.members === undefined;
const isString = (json: Json): boolean => json.text.startsWith('"');

/** Equal for equal scalars, such as 1 and 1.0. */
function scalarKey(json: Json): string {
  if (isString(json)) return `"${stringOf(json)}`;
  const decimal = decimalOf(json.text);
  return decimal === null ? json.text : `${decimal.negative} ${decimal.digits} ${decimal.point}`;
}

function holds(a: Json | undefined, b: Json): boolean {
  if (a === undefined) return false;
  if (isScalar(b)) return isScalar(a) && scalarKey(a) === scalarKey(b);
  const { items, members } = a;
  if (b.members !== undefined) {
    return members !== undefined && [...b.members].every(([key, v]) => holds(members.get(key), v));
  }
  if (items === undefined) return false;
  const scalars = new Set(items.filter(isScalar).map(scalarKey));
  return (b.items ?? []).every((item) =>
    isScalar(item) ? scalars.has(scalarKey(item)) : items.some((one) => holds(one, item)),
  );
}

/** `@>`. Only at the top does an array contain a bare scalar. */
export const contains = (a: Json, b: Json): boolean =>
  holds(a, a.items !== undefined && isScalar(b) ? { text: "", items: [b] } : b);

/** The strings that `?` finds. */
export const keysOf = (json: Json): ReadonlySet<string> =>
  new Set(json.members?.keys() ?? (json.items ?? [json]).filter(isString).map(stringOf));

/** `||`. */
export const concatenated = (a: Json, b: Json): Json =>
  a.members !== undefined && b.members !== undefined
    ? { text: "", members: new Map([...a.members, ...b.members]) }
    : { text: "", items: [...(a.items ?? [a]), ...(b.items ?? [b])] };

/** `-` with keys or with an index. */
export function without(json: Json, what: ReadonlySet<string> | number): Json {
  const { items, members } = json;
  if (isScalar(json)) throw new PgError("22023", "cannot delete from scalar");
  if (typeof what === "number") {
    if (items === undefined)
      throw new PgError("22023", "cannot delete from object using integer index");
    return { text: "", items: items.filter((_, i) => i !== what && i !== items.length + what) };
  }
  if (items !== undefined)
    return { text: "", items: items.filter((one) => !isString(one) || !what.has(stringOf(one))) };
  return { text: "", members: new Map([...(members ?? [])].filter(([key]) => !what.has(key))) };
}

/** `jsonb_set()`. Only the path's last step is created. */
export function withValue(
  document: Json,
  path: readonly Json[],
  value: Json,
  create: boolean,
): Json {
  if (isScalar(document)) throw new PgError("22023", "cannot set path in scalar");
  const set = (json: Json, depth: number): Json => {
    const step = path[depth];
    if (step === undefined) return value;
    const element = `path element at position ${depth + 1}`;
    if (step.text === "null") throw new PgError("22004", `${element} is null`);
    const [key, isAdded] = [stringOf(step), create && depth === path.length - 1];
    const { items, members } = json;
    if (members !== undefined) {
      const old = members.get(key) ?? (isAdded ? value : undefined);
      if (old === undefined) return json;
      return { text: "", members: new Map(members).set(key, set(old, depth + 1)) };
    }
    if (items === undefined) return json;
    if (!/^[+-]?\d{1,9}$/.test(key))
      throw new PgError("22P02", `${element} is not an integer: ${quoted(key)}`);
    const index = Number(key);
    const old = items.at(index);
    if (old !== undefined) return { text: "", items: items.with(index, set(old, depth + 1)) };
    return isAdded ? { text: "", items: index < 0 ? [value, ...items] : [...items, value] } : json;
  };
  return path.length === 0 ? document : set(document, 0);
}

/** Text that sorts as `jsonb` does: by kind, then by size, then by parts. @param json has its keys in `jsonb`'s order */
export function jsonbKey(json: Json, isWhole = true): string {
  const { text, items, members } = json;
  const size = (count: number): string => String(count).padStart(10, "0");
  const ofString = (value: string): string => `${Buffer.from(value).toString("hex")} `;
  // As PostgreSQL documents, an empty array at the top level sorts before everything else.
  if (isWhole && items?.length === 0) return "0";
  if (members) {
    const parts = Array.from(members, ([key, value]) => ofString(key) + jsonbKey(value, false));
    return `6${size(members.size)}${parts.join("")}`;
  }
  if (items) return `5${size(items.length)}${items.map((item) => jsonbKey(item, false)).join("")}`;
  if (text === "true" || text === "false") return `4${text}`;
  if (text === "null") return "1";
  return text.startsWith('"') ? `2${ofString(stringOf(json))}` : `3${numericKey(text)} `;
}

const pathStep = /\.(?:([a-z_]\w*)|"([^"\\]*)")|\[(0|[1-9]\d{0,8}|\*)\]/giy;

/** What a `jsonpath` of keys and subscripts finds. In its default mode, a value and an array of it are alike. */
export function atPath(json: Json, path: string): readonly Json[] {
  const steps = path.slice(1);
  if (!path.startsWith("$") || steps.replace(pathStep, "") !== "")
    throw notSupported(
      `the JSON path ${quoted(path)} is not supported`,
      "Use only keys and subscripts, as in $.a[0].",
    );
  let found: readonly Json[] = [json];
  for (const [, name, key = name, index] of steps.matchAll(pathStep)) {
    found = found.flatMap((one) => {
      const items = one.items ?? [one];
      if (key !== undefined) return items.flatMap((item) => item.members?.get(key) ?? []);
      return index === "*" ? items : (items[Number(index)] ?? []);
    });
  }
  return found;
}
