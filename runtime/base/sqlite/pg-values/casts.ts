/** PostgreSQL's casts between stored values. SQLite's own CAST never fails, and knows only its storage classes. */
import { arrayForm, elementsOf, hasOtherShape, storedArray } from "./arrays.ts";
import { isInfinite, roundNumeric } from "./decimals.ts";
import { checkedLabel, enumOf, isEnum } from "./enums.ts";
import { inetText, parseInet } from "./inet.ts";
import { parseJson } from "./json.ts";
import { decimalOf, parseFloating, parseNumeric, roundEven, toNumeric } from "./numbers.ts";
import { PgError, quoted } from "./pg-error.ts";
import { unpadded } from "./strings.ts";
import {
  booleanOf,
  bytesOf,
  floatOf,
  instantOf,
  numericOf,
  type ScalarName,
  type Stored,
  type TextForm,
  textForms,
  styledForm,
  textOf,
  usualStyle,
} from "./text-forms.ts";
import { clockText, dateText, day, floorTo, timestampText, usualTimestamp } from "./times.ts";
import { fromLocal, toLocal } from "./time-zones.ts";

const integerNames = { int2: "smallint", int4: "integer", int8: "bigint", oid: "oid" } as const;
export const integerNameOf = (type: string) =>
  Object.hasOwn(integerNames, type) ? integerNames[type as keyof typeof integerNames] : undefined;

const isText = (type: string): boolean => /^(?:text|varchar|bpchar|name|char)$/.test(type);
export const isNumber = (type: string): boolean => /^(?:int\d|float\d|numeric|oid)$/.test(type);
const isInstant = (type: string): boolean => /^(?:date|timestamp(?:tz)?)$/.test(type);

function scalarName(type: string): ScalarName {
  if (type.startsWith("enum_")) return "text";
  if (Object.hasOwn(textForms, type)) return type as ScalarName;
  throw new PgError("42704", `type ${quoted(type)} does not exist`);
}
export const elementOf = (type: string): ScalarName | null =>
  type.endsWith("[]") ? scalarName(type.slice(0, -2)) : null;

export function formOf(type: string, style = usualStyle): TextForm {
  const element = elementOf(type);
  return element === null ? styledForm(scalarName(type), style) : arrayForm(element, style);
}

/** A cast to the same type checks the value and gives its usual stored form. */
export function cast(value: Stored, from: string, to: string, style = usualStyle): Stored | null {
  if (from === to && isInstant(to) && typeof value !== "object")
    return usualTimestamp(value).slice(0, to === "date" ? 10 : undefined);
  const [fromElement, toElement] = [elementOf(from), elementOf(to)];
  if (fromElement !== null && toElement !== null && !(from === to && hasOtherShape(value))) {
    const elements = elementsOf(value, fromElement);
    return storedArray(
      elements.map((v) => (v === null ? null : cast(v, fromElement, toElement, style))),
    );
  }
  if (from === "bool" && isText(to)) return String(booleanOf(value));
  if (from === "bpchar" && to !== from && isText(to)) return unpadded(textOf(value));
  if (from === "inet" && isText(to)) return inetText(parseInet(textOf(value)), true);
  if (from === "bool" && isNumber(to)) return booleanOf(value) ? 1n : 0n;
  if (isNumber(from) && to === "bool") return booleanOf(value) ? 1n : 0n;
  if (isNumber(from) && isNumber(to)) return castNumber(value, from, to);
  if (from === "bytea" && to === "bytea") return bytesOf(value);
  if (from === "jsonb" && (to === "bool" || isNumber(to))) return castJsonb(textOf(value), to);
  if (isInstant(from) && (isInstant(to) || to === "time")) {
    const stored = from === "date" ? floorTo(instantOf(value), day) : instantOf(value);
    if (to === "timestamptz")
      return timestampText(from === to ? stored : fromLocal(style.zone, stored));
    const local = from === "timestamptz" ? toLocal(style.zone, stored) : stored;
    if (to === "time") return clockText(local - floorTo(local, day));
    return to === "date" ? dateText(local) : timestampText(local);
  }
  return formOf(to, style).parse(formOf(from, style).format(value));
}

/** Checks text, or an array of texts, against an enum or an array of it. */
export function labelled(value: Stored, type: string): Stored {
  const name = type.replace("[]", "");
  if (!isEnum(name)) return value;
  const definition = enumOf(name);
  for (const label of name === type ? [value] : elementsOf(value, "text"))
    if (label !== null) checkedLabel(definition, textOf(label));
  return value;
}

function castNumber(value: Stored, from: string, to: string): Stored {
  const n = from.startsWith("float") ? floatOf(value) : numericOf(value);
  if (to === "float8") return floatOf(n);
  if (to === "float4") return parseFloating(String(n), "real");
  if (to === "numeric") {
    if (!from.startsWith("float")) return parseNumeric(String(n));
    return numericResult(Number(from === "float4" ? Number(n).toPrecision(6) : n));
  }
  if (typeof n === "bigint") return formOf(to).parse(String(n));
  // A REAL in an integer expression this large is the result of an overflow.
  const overflowed =
    integerNameOf(from) !== undefined && Math.abs(Number(n)) > Number.MAX_SAFE_INTEGER;
  if (isInfinite(n) || overflowed) throw new PgError("22003", `${integerNameOf(to)} out of range`);
  const whole = from.startsWith("float") ? roundEven(Number(n)) : roundNumeric(n, 0);
  return formOf(to).parse(String(BigInt(whole)));
}

/** The stored form of a `numeric` that was computed as a double. */
export function numericResult(n: number): bigint | number {
  return parseNumeric(String(toNumeric(n)));
}

function castJsonb(document: string, to: string): Stored | null {
  const { text } = parseJson(document);
  if (text === "null") return null;
  if (to === "bool" && /^(?:true|false)$/.test(text)) return textForms.bool.parse(text);
  if (to === "bool" || decimalOf(text) === null)
    throw new PgError("22023", `cannot cast jsonb ${quoted(text)} to type ${to}`);
  if (to.startsWith("float")) return formOf(to).parse(text);
  return castNumber(text, "numeric", to);
}

/** `to_json()`. */
export function toJson(value: Stored | null, type: string, style = usualStyle): string {
  if (value === null) return "null";
  const element = elementOf(type);
  if (element !== null) {
    const items = elementsOf(value, element).map((item) => toJson(item, element, style));
    return `[${items.join(",")}]`;
  }
  if (type === "bool") return String(booleanOf(value));
  const text = formOf(type, style).format(value);
  if (type.startsWith("json")) return text;
  if (isNumber(type) && type !== "oid" && !text.endsWith("Infinity")) return text;
  return JSON.stringify(
    isInstant(type) ? text.replace(" ", "T").replace(/T[\d:.]+[+-]\d\d(?!:)/, "$&:00") : text,
  );
}
