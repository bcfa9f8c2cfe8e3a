/** Dry-runs the undo of a schema change, to count the values it must fill in and to refuse what it cannot finish. */
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { RowChange } from "../../../../core/wire/changes.ts";
import type { Engine } from "../database/engine.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import { storedSchema } from "../file/stored-statements.ts";
import type { LocalUndo } from "../schema/apply-schema.ts";
import { renameStored } from "../schema/rename-stored.ts";
import { SchemaRefusedError } from "../schema/schema-refusal.ts";
import { checkExpressions } from "../../../base/sqlite/text/check-expressions.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { SchemaObject, SchemaSource } from "../../../../core/schema/schema-source.ts";
import { droppedColumns, localTablesIn, type MadeUp, recreate } from "./local-tables.ts";

export interface UndoTrial {
  readonly copies: UndoCopies;
  readonly madeUp: readonly MadeUp[];
}

/** Replaces a `CopyWriter` in the trial, and records the values. */
export class UndoCopies {
  /** By table id, then by key. */
  readonly #cells = new Map<string, Map<string, RowChange["cells"]>>();

  copy(table: TableSchema, changes: readonly RowChange[]): void {
    const rows = this.#cells.get(idOf(table)) ?? new Map<string, RowChange["cells"]>();
    this.#cells.set(idOf(table), rows);
    for (const { key, cells } of changes) rows.set(encodeKeyText(key), cells);
  }

  /** @param table its id @param column its id */
  find(table: string, keyText: string, column: string): Value | undefined {
    const cells = this.#cells.get(table)?.get(keyText);
    const cell = cells?.find((one) => one.column === column);
    return cell !== undefined && "value" in cell ? cell.value : undefined;
  }
}

/**
 * Restores the columns and constraints of the existing local tables in a transaction that is rolled back. Their rows
 * cannot stand aside. @param next the objects of `sources` @throws SchemaRefusedError
 */
export function tryLocalTables(
  engine: Engine,
  sources: readonly SchemaSource[],
  next: readonly SchemaObject[],
  undo: LocalUndo,
): MadeUp[] {
  const { db } = engine;
  const tables = [...localTablesIn(next)].filter(([, { kind }]) => kind === "table");
  if (tables.length === 0) return [];
  engine.hold("merge");
  db.exec("BEGIN");
  try {
    renameStored(engine, sources);
    const stored = storedSchema(db);
    const present = localTablesIn(stored);
    return tables.flatMap(([key, object]) => {
      const old = present.get(key);
      if (old === undefined) return [];
      const isRemade = droppedColumns(object, old).length + droppedColumns(old, object).length > 0;
      const indexes = next.filter(
        ({ kind, table, sql }) =>
          kind === "index" &&
          foldCase(table) === foldCase(object.name) &&
          (isRemade || stored.every((one) => one.sql !== sql)),
      );
      try {
        const madeUp = isRemade ? recreate(db, object, old, undo.savedFor(object, old)) : [];
        for (const { name, sql } of indexes)
          db.exec(`DROP INDEX IF EXISTS ${quoteName(name)}; ${sql}`);
        if (old.sql !== object.sql) refuseBrokenChecks(db, object);
        return madeUp;
      } catch (error) {
        throw isAboutRow(error) ? unfit(object, (error as Error).message) : error;
      }
    });
  } finally {
    if (db.inTransaction) db.exec("ROLLBACK");
    engine.hold("local");
  }
}

function refuseBrokenChecks(db: Db, object: SchemaObject): void {
  for (const { sql } of checkExpressions(object.sql)) {
    const broken = db.prepare(`SELECT 1 FROM ${quoteName(object.name)} WHERE NOT (${sql})`);
    if (broken.get() !== undefined) throw unfit(object, `CHECK constraint failed: ${sql}`);
  }
}

function unfit({ source, line, name }: SchemaObject, error: string): SchemaRefusedError {
  const why = `rows written to local table ${name} since the change do not fit its former definition (${error}); delete or correct them, and run the undo again`;
  return new SchemaRefusedError({ source, line, name, why });
}
