/**
 * Keeps virtual tables, such as full-text indexes, from blocking a merge. Each node has its own, and one that was written to by
 * hand may reject a row that other nodes accept. If a write succeeds only without the triggers that feed virtual tables, those
 * triggers are dropped. Before the transaction ends they are restored, and their virtual tables are rebuilt from the current rows.
 */
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { type NewRow, RowTable } from "./row-table.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { SearchTables, storedTriggers } from "./search-tables.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { type IndexTrigger, VirtualTriggers } from "../../../base/sqlite/text/virtual-triggers.ts";

export class IndexKeeping {
  readonly #db: Db;
  /** Triggers that are temporarily dropped. */
  readonly #dropped = new Map<string, IndexTrigger>();

  constructor(db: Db) {
    this.#db = db;
  }

  /** Call when the transaction is rolled back. */
  discard(): void {
    this.#dropped.clear();
  }

  /**
   * Runs a single-statement write to a table with such triggers.
   * @throws SQLite's error if it rejects the rows themselves
   */
  write<T>(triggers: readonly IndexTrigger[], work: () => T): T {
    try {
      return work();
    } catch (error) {
      // Virtual tables have no unique indexes, so the conflict is in the table itself.
      const isConflict = (error as { code?: unknown }).code === "SQLITE_CONSTRAINT_UNIQUE";
      if (isConflict || !isAboutRow(error)) throw error;
      return this.#atomically(() => {
        for (const { name } of triggers) this.#db.exec(`DROP TRIGGER IF EXISTS ${quoteName(name)}`);
        const done = work();
        for (const trigger of triggers) this.#dropped.set(trigger.name, trigger);
        return done;
      });
    }
  }

  /** Like `write`, for several statements. */
  writeSome<T>(triggers: readonly IndexTrigger[], work: () => T): T {
    return this.write(triggers, () => this.#atomically(work));
  }

  #atomically<T>(work: () => T): T {
    this.#db.exec("SAVEPOINT patina_kept");
    try {
      return work();
    } catch (error) {
      this.#db.exec("ROLLBACK TO patina_kept");
      throw error;
    } finally {
      this.#db.exec("RELEASE patina_kept");
    }
  }

  /** Restores the dropped triggers and rebuilds their virtual tables. Call before the transaction ends. */
  mend(): void {
    if (this.#dropped.size === 0) return;
    const search = new SearchTables(this.#db, storedSchema(this.#db));
    const into = new Set<string>();
    for (const { name, sql, into: tables } of this.#dropped.values()) {
      this.#db.exec(`DROP TRIGGER IF EXISTS ${quoteName(name)}; ${sql}`);
      for (const table of tables) into.add(table);
    }
    for (const table of into) search.refill(table);
    this.#dropped.clear();
  }
}

/** A table whose triggers feed virtual tables. */
export class KeptTable extends RowTable {
  readonly #triggers: readonly IndexTrigger[];
  readonly #keeping: IndexKeeping;

  constructor(keeping: IndexKeeping, ...table: ConstructorParameters<typeof RowTable>) {
    super(...table);
    this.#keeping = keeping;
    this.#triggers = table[0].indexTriggers;
  }

  override insert(rows: readonly NewRow[]): number[] {
    return this.#keeping.writeSome(this.#triggers, () => super.insert(rows));
  }

  override claim(row: NewRow): Value[] | null {
    return this.#keeping.writeSome(this.#triggers, () => super.claim(row));
  }

  override update(rows: readonly NewRow[], columns: readonly number[]): void {
    this.#keeping.writeSome(this.#triggers, () => super.update(rows, columns));
  }

  override removeAll(keys: readonly (readonly Value[])[]): void {
    this.#keeping.writeSome(this.#triggers, () => super.removeAll(keys));
  }
}

/** The triggers that feed virtual tables, by the case-folded name of the table they are on. */
export function indexTriggersOf(db: Db): ReadonlyMap<string, readonly IndexTrigger[]> {
  const objects = storedSchema(db);
  if (!objects.some(({ kind }) => kind === "virtual")) return new Map();
  const triggers = new VirtualTriggers(objects);
  const told = storedTriggers(db).flatMap(({ name, table, sql }) => {
    const into = triggers.writtenBy(name);
    return into.length === 0 ? [] : [{ table: foldCase(table), name, sql, into }];
  });
  return Map.groupBy(told, ({ table }) => table);
}
