/** Maps PostgreSQL's column types to SQLite declarations that still identify them (docs/reference/postgres-sql.md, "Types"). */
import type * as Pg from "libpg-query";
import { nameInSql } from "../../../../core/schema/schema-text.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { as, builtInName, constantText, strings } from "../sql/tree.ts";
import { fitting, modifierOfDeclared, type PgType, typeOfDeclared } from "../types/types.ts";

export interface ColumnType {
  /** PostgreSQL's name, without its schema. */
  readonly name: string;
  readonly declared: string;
  /** A group of types that store equal values in the same way. For example, "int" covers `int2`, `int4` and `int8`. */
  readonly family: string;
  /** The decimal places of a `numeric` or a time. */
  readonly scale?: number | undefined;
  /** The digits of a `numeric`. */
  readonly precision?: number | undefined;
  /** The width of an integer. */
  readonly bits?: number | undefined;
  /** Whether the type is `timestamp without time zone`. */
  readonly isLocal?: boolean | undefined;
  readonly labels?: readonly string[];
  /** For an array of an enum, the name of the enum. */
  readonly ofEnum?: string | undefined;
  /** Whether the type is `citext` or an array of it. */
  readonly ignoresCase?: boolean;
  /** The constraints of a domain, those of the innermost domain first. */
  readonly constraints?: readonly Pg.Constraint[];
  /** Whether the type has no equivalent here, so that its values are kept as text. */
  readonly isText?: boolean;
}

/** The user-defined types of a dump or a client's schema, by their qualified names. */
interface OwnTypes {
  readonly enums: ReadonlyMap<string, readonly string[]>;
  readonly domains: ReadonlyMap<string, ColumnType>;
}

const families: Readonly<Record<string, string>> = {
  int: "int2 int4 int8 oid",
  text: "text varchar name",
  timestamp: "timestamp timestamptz",
};
const ownFamilies =
  "bool numeric float4 float8 bpchar bytea uuid date time timetz interval json jsonb inet".split(
    " ",
  );
const declarations: Readonly<Record<string, string>> = {
  bool: "BOOLEAN",
  int2: "SMALLINT",
  int8: "BIGINT",
  oid: "BIGINT",
  name: "TEXT",
  bytea: "BLOB",
  json: "JSON TEXT",
  jsonb: "JSONB TEXT",
};

export function columnType(dump: OwnTypes, { arrayBounds, ...scalar }: Pg.TypeName): ColumnType {
  if (arrayBounds !== undefined) {
    const { name, family, declared, isText, ignoresCase = false } = columnType(dump, scalar);
    const isLost = isText === true || family === "enum" || family === "bytea";
    const array = isLost ? "TEXT ARRAY" : declared.replace(/(?=\()|$/, " ARRAY");
    const ofEnum = family === "enum" ? name : undefined;
    return {
      name: `${name}[]`,
      family: "array",
      declared: array,
      isText: isLost,
      ofEnum,
      ignoresCase,
    };
  }
  const [qualified, name = ""] = [builtInName(scalar.names), strings(scalar.names).at(-1)];
  const labels = dump.enums.get(qualified) ?? dump.enums.get(qualified.replace(/^public\./, ""));
  if (labels !== undefined) return { name, family: "enum", declared: "ENUM TEXT", labels };
  const domain = dump.domains.get(qualified);
  if (domain !== undefined) return domain;
  if (name === "citext") return { name, family: "text", declared: "TEXT", ignoresCase: true };
  const family =
    Object.keys(families).find((one) => families[one]?.split(" ").includes(qualified)) ??
    ownFamilies.find((one) => one === qualified);
  if (family === undefined) return { name, family: qualified, declared: "TEXT", isText: true };
  const sizes =
    name === "interval" ? [] : (scalar.typmods ?? []).map((one) => Number(constantText(one)));
  const declared =
    (declarations[name] ?? name.toUpperCase()) + (sizes.length > 0 ? `(${sizes.join(", ")})` : "");
  const scale = family.startsWith("time") ? sizes[0] : sizes[1];
  const precision = family === "numeric" ? sizes[0] : undefined;
  const bits = /^int\d$/.test(name) ? 8 * Number(name.at(-1)) : undefined;
  return { name, family, declared, scale, precision, bits, isLocal: name === "timestamp" };
}

/** The type of a column that is declared in SQLite's SQL. */
export function declaredType(sql: string): ColumnType {
  const declared = sql.replace(/\/\*.*\*\//s, "").trim();
  const { name } = typeOfDeclared(declared);
  const sizes = /\((.*)\)/.exec(declared)?.[1]?.split(",") ?? [];
  return columnType(
    { enums: new Map(), domains: new Map() },
    {
      names: [{ String: { sval: name.replace("[]", "") } }],
      typmods: sizes.map((sval) => ({ String: { sval } })),
      ...(name.endsWith("[]") && { arrayBounds: [] }),
    },
  );
}

export function domainType(dump: OwnTypes, domain: Pg.CreateDomainStmt): ColumnType {
  const base = columnType(dump, domain.typeName ?? {});
  const own = (domain.constraints ?? []).flatMap((one) => as(one, "Constraint") ?? []);
  return { ...base, constraints: [...(base.constraints ?? []), ...own] };
}

/** Converts a dump's text to what the PostgreSQL front end would store in such a column. */
export function readerOf(declared: string): PgType {
  const [type, modifier] = [typeOfDeclared(declared), modifierOfDeclared(declared)];
  return modifier === null ? type : fitting(type, modifier);
}

/** Capitals are quoted too, since the system catalogs read checks and views as PostgreSQL does. */
export const identifier = (name: string): string =>
  /[A-Z]|^(?:true|false|user)$/.test(name) ? quoteName(name) : nameInSql(name);
