/**
 * Finds the PostgreSQL enum types of a schema. An enum is declared in SQL that any SQLite accepts and enforces: `role ENUM TEXT
 * CONSTRAINT user_role CHECK (role IN ('reader', 'admin'))`. The check gives the name and the labels.
 */
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import { isWord } from "../../../../core/sql/quoting.ts";
import { enumName } from "../../../base/sqlite/pg-values/enums.ts";
import type { Constraint } from "../constraints.ts";
import { type PgType, typeNamed } from "./types.ts";
import { listsIn } from "../schema-marks.ts";
import type { PartialCopy } from "../../../base/sqlite/partial-copy.ts";

export interface EnumColumn {
  readonly check: Constraint;
  readonly type: PgType;
}

export const namesEnum = (sql: string): boolean => /\bENUM\s+TEXT\b/i.test(sql);

/** A column whose labels differ from those that an earlier one gave the same name stays text. */
export function enumColumns(copy: PartialCopy, constraints: readonly Constraint[]): EnumColumn[] {
  const named = new Map<string, PgType>();
  return constraints.flatMap((check) => {
    const labels = check.kind === "check" ? labelsOf(check.expression) : null;
    if (labels === null) return [];
    const column = copy.columnsOf(check.table).find(({ name }) => name === check.columns[0]);
    if (!namesEnum(column?.type ?? "")) return [];
    const name = enumName({ name: check.name, labels });
    const type = named.get(check.name) ?? (typeNamed(name) as PgType);
    named.set(check.name, type);
    return type.name === name ? [{ check, type }] : [];
  });
}

/** The types of these columns, and those that no column has. */
export function enumTypes(columns: readonly EnumColumn[], statements: readonly string[]): PgType[] {
  const unused = [...listsIn(statements, "enum")].filter(
    ([name]) => !columns.some(({ check }) => check.name === name),
  );
  return [
    ...new Set(columns.map(({ type }) => type)),
    ...unused.map(([name, labels]) => typeNamed(enumName({ name, labels })) as PgType),
  ];
}

export function enumAt(
  enums: readonly EnumColumn[],
  table: string,
  column: string,
): PgType | undefined {
  return enums.find(({ check }) => check.table === table && check.columns[0] === column)?.type;
}

export const withArrays = (enums: readonly PgType[]): PgType[] =>
  enums.flatMap((type) => [type, type.array as PgType]);

export function labelsOf(expression: string): string[] | null {
  const [, operator, ...list] = tokenize(expression);
  const shape = list.map((token) => (token.kind === "punctuation" ? token.text : token.kind));
  if (!isWord(operator, "IN") || !/^\(string(,string)*\)$/.test(shape.join(""))) return null;
  return [...new Set(list.flatMap((token) => (token.kind === "string" ? [token.name] : [])))];
}
