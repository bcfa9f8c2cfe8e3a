/** Random changes of the cluster's schema, as `patina schema apply --allow-destructive` takes them. Some are refused. */
import type { Draw } from "../../../sim/random-schema/draw.ts";
import type { ColumnShape, SchemaShape, TableShape } from "../../../sim/random-schema/shape.ts";

interface Target {
  readonly schema: SchemaShape;
  readonly table: TableShape;
  readonly column: ColumnShape;
  /** A name that nothing has had. */
  readonly fresh: string;
}

const tokens = /\/\*.*?\*\/|x?'[^']*'|"(?:[^"]|"")*"|[\p{L}\w]+/gu;
const wasMark = / \/\* patina: was .*? \*\//;

export const mentions = (sql: string, name: string): boolean =>
  sql.match(tokens)?.includes(name) === true;

const replaced = (sql: string, from: string, to: string): string =>
  sql.replace(tokens, (token) => (token === from ? to : token));

/** A shape with `from` replaced in all its texts. */
function renamed<T>(shape: T, from: string, to: string): T {
  return JSON.parse(JSON.stringify(shape), (_, value: unknown) =>
    typeof value === "string" ? replaced(value, from, to) : value,
  ) as T;
}

/** Replaces or drops a table. Its indexes, views and triggers go, and so do references to it. */
function withTable({ schema, table }: Target, next: TableShape | null): SchemaShape {
  const isFree = (sql: string): boolean => !mentions(sql, table.name);
  const groupOf = (name: string): string => name.replace(/_(add|set|end)$/, "");
  const gone = schema.objects.filter(({ sql, searches = "" }) => !isFree(`${sql} ${searches}`));
  const groups = new Set(gone.map(({ name }) => groupOf(name)));
  const tables = schema.tables.flatMap((one) => (one === table ? (next ?? []) : one));
  return {
    objects: schema.objects.filter(({ name }) => !groups.has(groupOf(name))),
    tables: tables.map((one) => ({
      ...one,
      constraints: one.constraints.filter(isFree),
      columns: one.columns.map((column) =>
        isFree(column.sql) ? column : { ...column, sql: column.sql.replace(/ REFERENCES .*/, "") },
      ),
    })),
  };
}

function withColumn(target: Target, next: ColumnShape): SchemaShape {
  const { table, column } = target;
  const columns = table.columns.map((one) => (one === column ? next : one));
  return withTable(target, { ...table, columns });
}

/** In every table that has a column of this name, because views and triggers do not say whose they mean. */
function renameColumn({ schema, column, fresh }: Target): SchemaShape {
  const { tables, objects } = renamed(schema, column.name, fresh);
  const marked = (one: ColumnShape): ColumnShape => {
    if (one.name !== fresh) return one;
    const rest = one.sql.replace(wasMark, "").slice(fresh.length);
    return { ...one, sql: `${fresh} /* patina: was ${column.name} */${rest}` };
  };
  return { objects, tables: tables.map((one) => ({ ...one, columns: one.columns.map(marked) })) };
}

function dropColumn(target: Target): SchemaShape {
  const { table, column } = target;
  const isFree = (sql: string): boolean => !mentions(sql, column.name);
  return withTable(target, {
    ...table,
    columns: table.columns.filter(({ sql, isKey }) => isKey || isFree(sql)),
    constraints: table.constraints.filter((sql) => sql.startsWith("PRIMARY") || isFree(sql)),
  });
}

function otherType(target: Target): SchemaShape {
  const { column } = target;
  const affinity = column.affinity === "text" ? "integer" : "text";
  const key = mentions(column.sql, "PRIMARY") ? " PRIMARY KEY" : "";
  const sql = `${column.name} ${affinity.toUpperCase()}${key}${column.isKey ? " NOT NULL" : ""}`;
  const { isKey } = column;
  const next = { affinity, sql, isNotNull: isKey, isRequired: isKey, isRowid: false } as const;
  return withColumn(target, { ...column, ...next, isGenerated: false });
}

/** Adds the column to the key, or takes it out. */
function otherKey(target: Target): SchemaShape {
  const { table, column } = target;
  const columns = table.columns.map((one): ColumnShape => {
    const sql = one.sql.replace(" PRIMARY KEY", "");
    if (one !== column) return { ...one, sql, isRowid: false };
    const notNull = sql.includes("NOT NULL") ? sql : `${sql} NOT NULL`;
    return { ...one, sql: notNull, isKey: !one.isKey, isNotNull: true, isRequired: true };
  });
  const key = columns.filter(({ isKey }) => isKey).map(({ name }) => name);
  const others = table.constraints.filter((sql) => !sql.startsWith("PRIMARY"));
  const constraints = [`PRIMARY KEY (${key.join(", ")})`, ...others];
  return withTable(target, { ...table, columns, constraints });
}

function renameTable({ schema, table, fresh }: Target): SchemaShape {
  const { tables, objects } = renamed(schema, table.name, fresh);
  return {
    // A search table names its content in a string.
    objects: objects.filter(({ searches }) => searches !== fresh),
    tables: tables.map((one) => (one.name === fresh ? { ...one, was: table.name } : one)),
  };
}

function dropTable(target: Target): SchemaShape {
  return target.schema.tables.length > 1 ? withTable(target, null) : target.schema;
}

/** Drops the table, and gives its name to another one. */
function replaceTable(target: Target): SchemaShape {
  const schema = dropTable(target);
  const table = schema.tables[0] as TableShape;
  if (schema === target.schema) return schema;
  return renameTable({ ...target, schema, table, fresh: target.table.name });
}

const edits = [
  renameColumn,
  renameColumn,
  dropColumn,
  dropColumn,
  otherType,
  otherKey,
  otherKey,
  renameTable,
  dropTable,
  replaceTable,
];

/** @param queries those that are followed: what they compare with a value is changed most often. */
export function editSchema(
  draw: Draw,
  schema: SchemaShape,
  queries: readonly string[],
  fresh: string,
): SchemaShape {
  const all = schema.tables.flatMap((table) => table.columns.map((column) => ({ table, column })));
  const compared = all.filter(({ table, column }) =>
    queries.some((sql) => mentions(sql, table.name) && sql.includes(`WHERE ${column.name} = `)),
  );
  const target = draw.one(compared.length > 0 && draw.chance(70) ? compared : all);
  return draw.one(edits)({ ...target, schema, fresh });
}
