/**
 * SQLite adds a column after the others, wherever the schema declares it. An INSERT without a column list is then ambiguous, and
 * is refused (SC26). A node tells such a table by comparing it with its statement, or by `namedColumnsMark`, since the
 * cluster's statement has the order of the table and not that of the files.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { SchemaObject, SchemaRefusal } from "../../../../core/schema/schema-source.ts";
import { isGenerated, type TablePart, takeApart } from "../../../../core/schema/schema-text.ts";
import { outlineTrigger } from "../../../../core/sql/outline-create.ts";
import { outlineWrite, type WriteOutline } from "../../../../core/sql/outline-write.ts";
import { isPunctuation, isWord, quoteText } from "../../../../core/sql/quoting.ts";
import { edited, inserting } from "../../../../core/sql/sql-edits.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { columnNames } from "../../../base/sqlite/table-info.ts";

/** The columns that an INSERT without a column list fills, in declared order. */
export function insertedColumns(sql: string): (TablePart & { readonly column: string })[] {
  return takeApart(sql).parts.flatMap(({ column, ...part }) =>
    column === null || isGenerated(part.sql) ? [] : { ...part, column },
  );
}

/** Whether a table with the columns `present` has the `declared` order once it has got those that it lacks. */
export function keepsOrder(present: readonly string[], declared: readonly string[]): boolean {
  return present.filter((one) => declared.includes(one)).every((one, i) => one === declared[i]);
}

export const whyColumnsAreNamed = (table: string): string =>
  `an INSERT into ${table} must name its columns, because the table has them in another order than the schema files declare`;

export const columnListHint = "list them after the table's name, or declare added columns last";

/** Finds the ambiguous INSERTs under one schema. */
export class ColumnOrders {
  readonly #objects: readonly SchemaObject[];
  readonly #db: Db | null;
  readonly #reasons = new Map<string, string | null>();

  /** @param db has the tables, or is about to get them; null to go by the marks alone */
  constructor(objects: readonly SchemaObject[], db: Db | null) {
    this.#objects = objects;
    this.#db = db;
  }

  /** Why the statement is refused; null if it is not. */
  whyRefused(write: WriteOutline | null): string | null {
    if (write?.verb !== "INSERT") return null;
    const next = write.tokens[write.bodyAt];
    if (isPunctuation(next, "(") || isWord(next, "DEFAULT")) return null;
    const table = foldCase(write.table);
    const known = this.#reasons.get(table);
    if (known !== undefined) return known;
    const object = this.#objects.find(({ name }) => foldCase(name) === table);
    if (object?.kind !== "table") return null;
    const why = this.#isAsDeclared(object) ? null : whyColumnsAreNamed(object.name);
    this.#reasons.set(table, why);
    return why;
  }

  #isAsDeclared({ name, sql }: SchemaObject): boolean {
    const present = this.#db === null ? [] : columnNames(this.#db, name).map(foldCase);
    const declared = insertedColumns(sql).map(({ column }) => foldCase(column));
    return !takeApart(sql).namesColumns && keepsOrder(present, declared);
  }

  /** The triggers that have such a statement. */
  failingTriggers(): SchemaRefusal[] {
    return this.#objects.flatMap(({ kind, name, tokens, source, line }) =>
      (kind === "trigger" ? outlineTrigger(tokens).statements : []).flatMap((statement) => {
        const why = this.whyRefused(outlineWrite(statement));
        if (why === null) return [];
        return { source, line, name, why: `trigger ${name}: ${why}; ${columnListHint}` };
      }),
    );
  }

  /** Makes a trigger fail when it reaches such a statement. A schema that has one still loads, since stored schemas may. */
  guardTrigger(name: string, sql: string): string {
    const edits = outlineTrigger(wordsOf(sql)).statements.flatMap((statement) => {
      const why = this.whyRefused(outlineWrite(statement));
      if (why === null) return [];
      const message = quoteText(`trigger ${name}: ${why}; ${columnListHint}`);
      return inserting((statement[0] as Token).at, `SELECT RAISE(ABORT, ${message}); `);
    });
    return edited(sql, edits);
  }
}
