/** The PostgreSQL types that a node knows, each with its conversions between the wire and stored values. */
import { hash } from "node:crypto";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Allowance } from "../../common/allowance.ts";
import { arrayForm } from "../../../base/sqlite/pg-values/arrays.ts";
import { formOf, labelled } from "../../../base/sqlite/pg-values/casts.ts";
import {
  fit,
  type Modifier,
  modifierOf,
  numericAffinity,
  withZeros,
} from "../../../base/sqlite/pg-values/modifiers.ts";
import {
  decodeUtf8,
  isStyled,
  type ScalarName,
  type Stored,
  type TextForm,
  textForms,
  type TimeStyle,
} from "../../../base/sqlite/pg-values/text-forms.ts";
import { type EnumName, enumOf, isEnum } from "../../../base/sqlite/pg-values/enums.ts";
import { fromSqlExact, toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { PgError } from "../errors.ts";
import { binaryArray, type BinaryForm, binaryForms, readNumeric } from "./binary-forms.ts";

export type { ScalarName };
export type TypeName = ScalarName | `${ScalarName}[]`;

/** A type as it is sent to another process. */
export interface PlainType {
  readonly name: TypeName | EnumName;
  /** The declared size, as in `varchar(20)`, to which input is fitted. `scale` is the least number of decimal places in output. */
  readonly modifier?: Modifier | undefined;
  readonly scale?: number | undefined;
  readonly style?: TimeStyle | undefined;
}

export interface PlainColumn {
  readonly name: string;
  readonly type: PlainType;
  readonly typmod?: number | undefined;
}

export interface Column extends PlainColumn {
  readonly type: PgType;
}

export interface PgType extends PlainType {
  /** The name in messages, such as `bigint`. */
  readonly sqlName: string;
  readonly oid: number;
  /** `pg_type.typlen`: the size in bytes, or -1 if it varies. */
  readonly length: number;
  /** The type of the elements; null unless this is an array. */
  readonly element: PgType | null;
  /** The type of an array of this type; null if there is none, as for an array. */
  readonly array: PgType | null;
  fromText(text: string): Value;
  fromBinary(bytes: Buffer): Value;
  toText(value: NonNullable<Value>): string;
  toBinary(value: NonNullable<Value>): Buffer;
}

const scalars: Readonly<Record<ScalarName, [oid: number, arrayOid: number, sqlName?: string]>> = {
  bool: [16, 1000, "boolean"],
  bytea: [17, 1001],
  char: [18, 1002, '"char"'],
  name: [19, 1003],
  int8: [20, 1016, "bigint"],
  int2: [21, 1005, "smallint"],
  int4: [23, 1007, "integer"],
  text: [25, 1009],
  oid: [26, 1028],
  json: [114, 199],
  float4: [700, 1021, "real"],
  float8: [701, 1022, "double precision"],
  inet: [869, 1041],
  bpchar: [1042, 1014, "character"],
  varchar: [1043, 1015, "character varying"],
  date: [1082, 1182],
  time: [1083, 1183, "time without time zone"],
  timetz: [1266, 1270, "time with time zone"],
  timestamp: [1114, 1115, "timestamp without time zone"],
  timestamptz: [1184, 1185, "timestamp with time zone"],
  interval: [1186, 1187],
  numeric: [1700, 1231],
  void: [2278, 0],
  uuid: [2950, 2951],
  jsonb: [3802, 3807],
};

function define(
  name: PgType["name"],
  sqlName: string,
  oid: number,
  text: TextForm,
  binary: BinaryForm,
) {
  return {
    name,
    sqlName,
    oid,
    length: binary.length,
    element: null as PgType | null,
    array: null as PgType | null,
    fromText: (given: string) => fromSqlExact(text.parse(given)),
    fromBinary: (bytes: Buffer) => fromSqlExact(binary.read(bytes)),
    toText: (value: Value) => text.format(toSqlExact(value) as Stored),
    toBinary: (value: Value) => binary.write(toSqlExact(value) as Stored),
  };
}

const all = (Object.keys(scalars) as ScalarName[]).flatMap((name): PgType[] => {
  const [oid, arrayOid, sqlName = name] = scalars[name];
  const scalar = define(name, sqlName, oid, textForms[name], binaryForms[name]);
  if (arrayOid === 0) return [scalar];
  const binary = binaryArray(name, oid);
  const array = define(`${name}[]`, `${sqlName}[]`, arrayOid, arrayForm(name), binary);
  [scalar.array, array.element] = [array, scalar];
  return [scalar, array];
});
const byName = new Map<string, PgType>(all.map((type) => [type.name, type]));
const byOid = new Map(all.map((type) => [type.oid, type]));

export const types = Object.fromEntries(byName) as Readonly<Record<TypeName, PgType>>;
export const typeOfOid = (oid: number): PgType | undefined => byOid.get(oid);

/** @param name not a client's text, which might pass for an enum's internal name */
export function typeNamed(name: string): PgType | undefined {
  const scalar = name.replace(/\[\]$/, "");
  if (!isEnum(scalar)) return byName.get(name);
  return scalar === name ? enumType(scalar) : (enumType(scalar).array as PgType);
}

function enumType(internal: EnumName): PgType {
  const { name } = enumOf(internal);
  // Drivers keep oids, so they follow from the name: the same on every node, and above any that the catalog assigns.
  const oid = 2 ** 30 + 2 * (hash("sha256", name, "buffer").readUInt32BE() >>> 3);
  const checked = (suffix: string, text: TextForm, binary: BinaryForm) =>
    define(
      `${internal}${suffix}`,
      name + suffix,
      suffix ? oid + 1 : oid,
      { ...text, parse: (given) => labelled(text.parse(given), internal + suffix) },
      { ...binary, read: (bytes) => labelled(binary.read(bytes), internal + suffix) },
    );
  const scalar = checked("", textForms.text, { ...binaryForms.text, length: 4 });
  const array = checked("[]", arrayForm("text"), binaryArray("text", oid));
  [scalar.array, array.element] = [array, scalar];
  return scalar;
}

/** The first match counts. After the types that SQLite lacks come its own rules of affinity, in their order. */
const declaredTypes: readonly (readonly [RegExp, ScalarName])[] = [
  [/\bBOOL(?:EAN)?\b/i, "bool"],
  [/\bTIMESTAMPTZ\b|\bTIMESTAMP WITH TIME ZONE\b/i, "timestamptz"],
  [/\b(?:TIMESTAMP|DATETIME)\b/i, "timestamp"],
  [/\bDATE\b/i, "date"],
  [/\bTIMETZ\b|\bTIME WITH TIME ZONE\b/i, "timetz"],
  [/\bTIME\b/i, "time"],
  [/\bINTERVAL\b/i, "interval"],
  [/\bJSONB\b/i, "jsonb"],
  [/\bJSON\b/i, "json"],
  [/\bUUID\b/i, "uuid"],
  [/\bINET\b/i, "inet"],
  [/\b(?:INT2|SMALLINT|SMALLSERIAL|SERIAL2)\b/i, "int2"],
  [/\b(?:INT4|SERIAL4?)\b/i, "int4"],
  [/\bFLOAT4\b/i, "float4"],
  [/\b(?:VARCHAR|CHAR(?:ACTER)?\s+VARYING)\b/i, "varchar"],
  [/^(?:CHAR|CHARACTER|BPCHAR)\s*\(\s*[1-9]/i, "bpchar"],
  [/POINT\b|RANGE\b/i, "text"],
  [/INT|SERIAL/i, "int8"],
  [/CHAR|CLOB|TEXT/i, "text"],
  [/BLOB|BYTEA/i, "bytea"],
  [/REAL|FLOA|DOUB/i, "float8"],
  [/\b(?:NUMERIC|DECIMAL)\b/i, "numeric"],
];

/** The type of a column that the schema declares as `declared`. */
export function typeOfDeclared(declared: string): PgType {
  const type = types[declaredTypes.find(([pattern]) => pattern.test(declared))?.[1] ?? "text"];
  if (!/\[\d*\]|\sARRAY\b/i.test(declared)) return type;
  return type === types.bytea ? types.text : (type.array as PgType);
}

/** The size that the schema declares for a column, if its type has one. */
export function modifierOfDeclared(declared: string): Modifier | null {
  const { name } = typeOfDeclared(declared);
  if (/^(?:text|jsonb?)$/.test(name)) {
    const keepsText = /^$|CHAR|CLOB|TEXT|BLOB/i.test(declared) && !/INT/i.test(declared);
    return keepsText ? null : numericAffinity;
  }
  const [, size, scale = 0] = /\(\s*(\d+)\s*(?:,\s*(\d+)\s*)?\)/.exec(declared) ?? [];
  const modifier = modifierOf(name, Number(size), Number(scale));
  if (modifier === null) return name.endsWith("[]") ? numericAffinity : null;
  return name === "bpchar" && /^CHAR/i.test(declared)
    ? { ...modifier, keepsPadding: true }
    : modifier;
}

/** The type for reading values into a column that has this modifier. */
export function fitting(type: PgType, modifier: Modifier): PgType {
  const fitted = (value: Value): Value =>
    fromSqlExact(fit(toSqlExact(value) as Stored, type.name, modifier));
  const given = type === types.numeric ? numericWithScale(0) : type;
  return {
    ...type,
    modifier,
    fromText: (text) => fitted(given.fromText(text)),
    fromBinary: (bytes) => fitted(given.fromBinary(bytes)),
  };
}

/** `numeric`, read as text with all its digits, and written with at least this many decimal places. */
export function numericWithScale(scale: number): PgType {
  const { numeric } = types;
  const toText = (value: Value): string => withZeros(toSqlExact(value) as Stored, scale);
  return {
    ...numeric,
    scale,
    fromText: (text) => numeric.toText(text),
    fromBinary: readNumeric,
    toText,
    toBinary: (value) => numeric.toBinary(toText(value)),
  };
}

/** The type as a session with this style reads and writes its text. */
export function styled(type: PgType, style: TimeStyle): PgType {
  if (!isStyled(type.name, style)) return type;
  const [form, usual] = [formOf(type.name, style), formOf(type.name)];
  return {
    ...type,
    style,
    fromText: (text) => type.fromText(usual.format(form.parse(text))),
    toText: (value) => form.format(toSqlExact(value) as Stored),
  };
}

export const plainType = ({ name, modifier, scale, style }: PgType): PlainType => ({
  name,
  modifier,
  scale,
  style,
});

export function typeFrom({ style, ...plain }: PlainType): PgType {
  if (style !== undefined) return styled(typeFrom(plain), style);
  const { name, modifier, scale } = plain;
  if (scale !== undefined) return numericWithScale(scale);
  const type = typeNamed(name) as PgType;
  return modifier === undefined ? type : fitting(type, modifier);
}

export const plainColumn = ({ type, ...rest }: Column): PlainColumn => ({
  ...rest,
  type: plainType(type),
});
export const columnFrom = ({ type, ...rest }: PlainColumn): Column => ({
  ...rest,
  type: typeFrom(type),
});

function lengthOf(value: Value | readonly Value[]): number {
  if (typeof value === "string" || value instanceof Uint8Array) return value.length;
  return Array.isArray(value) ? value.reduce<number>((sum, one) => sum + lengthOf(one), 1) : 1;
}

/** Converts `input` to or from the type, and spends the length of the input or of the result, whichever is greater. */
export function metered<T extends Value>(
  allowance: Allowance,
  type: string,
  input: Value | readonly Value[],
  convert: () => T,
): T {
  // In jsonb, 1e16000 has all its digits. That growth is limited for each document, but an array has many.
  const cost = lengthOf(input) * (type === "jsonb[]" ? 16 : 1);
  allowance.spend(cost);
  const result = convert();
  allowance.spend(Math.max(0, lengthOf(result) - cost));
  return result;
}

/** Reads a parameter or a field of COPY. @throws PgError */
export function decodeValue(type: PgType, bytes: Buffer | null, binary: boolean): Value {
  if (bytes === null) return null;
  return binary ? type.fromBinary(bytes) : type.fromText(decodeUtf8(bytes));
}

/** Writes a field of a result. @throws PgError that names the column, if the value does not fit the type */
export function encodeValue(
  type: PgType,
  value: Value,
  binary: boolean,
  column: string,
): string | Buffer | null {
  if (value === null) return null;
  try {
    return binary ? type.toBinary(value) : type.toText(value);
  } catch (error) {
    if (!(error instanceof PgError)) throw error;
    const message = `a value in column "${column}" does not fit type ${type.sqlName}: ${error.message}`;
    throw new PgError(error.code, message, { ...error.fields, column });
  }
}
