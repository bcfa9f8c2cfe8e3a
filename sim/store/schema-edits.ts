/**
 * Schema changes that simulated operators make on a running cluster, each starting from the schema of the operator's
 * node. They leave the workload's columns alone and use their own columns and tables, whose names begin with x.
 */
import { putTogether, type TableText, takeApart } from "../../core/schema/schema-text.ts";
import type { ColumnSchema, TableSchema } from "../../core/crdt/schema.ts";
import type { Value } from "../../core/crdt/value.ts";
import type { Op } from "../../core/node/store.ts";
import type { SchemaEdit } from "./store-factory.ts";

const names = ["x0", "x1", "x2"];

/** Schema edit number `n`. It changes nothing if it does not apply to the schema. */
export function schemaEdit(n: number): SchemaEdit {
  const name = names[n % names.length] as string;
  const other = names[(n + 1) % names.length] as string;
  return (statements) => {
    const tables = statements.map(takeApart);
    const base = tables.filter((table) => !isOwn(table.name));
    const table = (n % 2 === 0 ? base[0] : tables.at(-1)) ?? tables[0];
    const put = (next: TableText | null): readonly string[] =>
      statements.flatMap((sql, i) => {
        if (tables[i] !== table) return [sql];
        return next === null ? [] : [putTogether(next)];
      });
    if (table === undefined) return statements;
    const has = (column: string): boolean => table.parts.some((part) => part.column === column);
    switch (Math.floor(n / names.length) % 7) {
      case 0:
      case 1: {
        if (has(name)) return statements;
        const sql = n % 5 === 0 ? "INTEGER NOT NULL DEFAULT 7" : "TEXT";
        const parts = [...table.parts];
        const at = parts.findLastIndex(({ column }) => column !== null) + 1;
        parts.splice(at, 0, { column: name, was: null, sql });
        return put({ ...table, parts });
      }
      case 2:
        return put({ ...table, parts: table.parts.filter(({ column }) => column !== name) });
      case 3: {
        if (has(other)) return statements;
        const parts = table.parts.map((part) => {
          return part.column === name ? { ...part, column: other, was: part.was ?? name } : part;
        });
        return put({ ...table, parts });
      }
      case 4:
        if (tables.some((one) => one.name === name)) return put(isOwn(table.name) ? null : table);
        return [...statements, `CREATE TABLE ${name} (k TEXT NOT NULL PRIMARY KEY, ${other} TEXT)`];
      case 5: {
        // Toggles the column's type between TEXT and INTEGER.
        const parts = table.parts.map((part) => {
          if (part.column !== name) return part;
          return {
            ...part,
            sql: part.sql.replace(/^\w+/, (type) => (type === "TEXT" ? "INTEGER" : "TEXT")),
          };
        });
        return put({ ...table, parts });
      }
      default:
        if (!isOwn(table.name) || tables.some((one) => one.name === other)) return statements;
        return put({ ...table, name: other, was: table.was ?? table.name });
    }
  };
}

/** Upserts into those columns and tables of `tables` that the schema edits created. */
export function alteredOps(tables: readonly TableSchema[], n: number): Op[] {
  return tables.flatMap((table): Op[] => {
    const keys = table.keyColumns.map((i) => table.columns[i] as ColumnSchema);
    const own = table.dataColumns
      .map((i) => table.columns[i] as ColumnSchema)
      .filter((column) => isOwn(column.name));
    if (own.length === 0 && !isOwn(table.name)) return [];
    const valueOf = ({ affinity }: ColumnSchema, i: number): Value =>
      affinity === "text" ? `${i % 2 === 0 ? "k" : "0"}${(n + i) % 4}` : n + i;
    return [
      [
        "upsert",
        table.name,
        Object.fromEntries([...keys, ...own].map((column, i) => [column.name, valueOf(column, i)])),
      ],
    ];
  });
}

/** Two transactions like `alteredOps`, on different rows. Their values show a check which of them a node has applied. */
export function migrationSteps(tables: readonly TableSchema[], n: number): Op[][] {
  const shared = tables.filter(({ regional }) => regional !== true);
  return [0, 1].map((step) =>
    alteredOps(shared, n + step).map(([, table, row]): Op => {
      const own = Object.keys(row).filter(isOwn);
      const marks = Object.fromEntries(own.map((column) => [column, -1 - 2 * n - step]));
      return ["upsert", table, { ...row, ...marks }];
    }),
  );
}

function isOwn(name: string): boolean {
  return names.includes(name);
}
