/**
 * Enforces foreign keys with triggers, for the statements of a migration. A schema change needs SQLite's own
 * enforcement off, and it cannot be turned on within a transaction.
 */
import { OpError } from "../../../../core/crdt/op-values.ts";
import { isWord, quoteName } from "../../../../core/sql/quoting.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { keyOf } from "../../../base/sqlite/table-info.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { deferredKeys } from "../../../../core/sql/outline-table.ts";
import { statementOf } from "../schema/constraints.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { effectsIn } from "../tables/reentrant-tables.ts";
import { type ReferenceRow, referenceRows } from "./references.ts";

export class ForeignKeyTriggers {
  readonly #db: Db;
  readonly #effects: ReadonlyMap<string, readonly string[]>;
  /** The keys that have no triggers yet. Creating one takes time in proportion to the whole schema. */
  readonly #unenforced: Set<readonly ReferenceRow[]>;
  readonly #triggers: string[] = [];
  /** For each key, a query for a child row that has one of the values in `patina_orphan`, and still no parent. */
  readonly #checks: { readonly sql: string; readonly isDeferred: boolean }[] = [];

  constructor(db: Db) {
    this.#db = db;
    const rows = [...referenceRows(db).values()].flat();
    const keys = [...Map.groupBy(rows, ({ id, child }) => `${id} ${child}`).values()];
    const width = Math.max(1, ...keys.map(({ length }) => length));
    db.exec(`CREATE TEMP TABLE patina_orphan (key, ${valueColumns(width)})`);
    this.#unenforced = new Set(keys);
    this.#effects = effectsIn(db);
  }

  /** Call before each statement. Enforces the keys of all tables that it may change. */
  prepare(sql: string): void {
    const tokens = tokenize(sql);
    if (isWord(tokens[0], "SELECT")) return;
    const names = new Set(tokens.flatMap((token) => ("name" in token ? foldCase(token.name) : [])));
    for (const name of names) for (const next of this.#effects.get(name) ?? []) names.add(next);
    for (const key of this.#unenforced) {
      const { child, parent } = key[0] as ReferenceRow;
      if (!names.has(foldCase(child)) && !names.has(foldCase(parent))) continue;
      this.#unenforced.delete(key);
      this.#enforce(key, valueColumns(key.length));
    }
  }

  /** Call after each statement. @throws OpError */
  check(withDeferred: boolean): void {
    const db = this.#db;
    for (const n of db
      .prepare<[], number>("SELECT DISTINCT key FROM patina_orphan")
      .pluck()
      .all()) {
      const check = this.#checks[n];
      if (check === undefined || (check.isDeferred && !withDeferred)) continue;
      if (db.prepare(check.sql).get() !== undefined)
        throw new OpError("SQLITE_CONSTRAINT_FOREIGNKEY", "FOREIGN KEY constraint failed");
      db.exec(`DELETE FROM patina_orphan WHERE key = ${n}`);
    }
  }

  /** Checks the deferred keys, and drops the triggers. @throws OpError */
  finish(): void {
    this.check(true);
    for (const name of this.#triggers) this.#db.exec(`DROP TRIGGER temp.${name}`);
    this.#db.exec("DROP TABLE temp.patina_orphan");
  }

  #enforce(key: readonly ReferenceRow[], values: string): void {
    const first = key[0] as ReferenceRow;
    const [child, parent] = [quoteName(first.child), quoteName(first.parent)];
    const primary = keyOf(this.#db, first.parent);
    // A schema file may refer to a table that does not exist.
    if (primary.length === 0) return;
    const from = key.map((one) => quoteName(one.from));
    const to = key.map((one, i) => quoteName(one.to ?? primary[i] ?? ""));
    const of = (row: string, names: string[]): string => names.map((one) => `${row}.${one}`).join();
    const isOrphan = (row: string): string =>
      `NOT EXISTS (SELECT 1 FROM ${parent} AS p WHERE (${of("p", to)}) = (${of(row, from)}))`;
    const n = this.#checks.length;
    const note = (row: string): string =>
      `INSERT INTO patina_orphan (key, ${values}) SELECT ${n}, ${row} WHERE (${row}) = (${row})`;
    const sql = `SELECT 1 FROM ${child} AS c WHERE (${of("c", from)}) IN (SELECT ${values} FROM patina_orphan WHERE key = ${n}) AND ${isOrphan("c")}`;
    this.#checks.push({ sql, isDeferred: isDeferred(this.#db, first) });
    for (const event of ["INSERT", `UPDATE OF ${from.join()}`])
      this.#after(`${event} ON ${child} WHEN ${isOrphan("NEW")}`, note(of("NEW", from)));
    const [old, next] = [of("OLD", to), of("NEW", to)];
    const children = `WHERE (${old}) = (${from.join()})`;
    const set = (row: string): string =>
      `UPDATE ${child} SET (${from.join()}) = (${row}) ${children}`;
    const act = (action: string, cascade: string): string => {
      if (action === "CASCADE") return cascade;
      if (!action.startsWith("SET")) return note(old);
      return set(key.map((one) => (action === "SET DEFAULT" && one.default) || "NULL").join());
    };
    this.#after(`DELETE ON ${parent}`, act(first.onDelete, `DELETE FROM ${child} ${children}`));
    this.#after(
      `UPDATE ON ${parent} WHEN (${old}) IS NOT (${next})`,
      act(first.onUpdate, set(next)),
    );
  }

  #after(event: string, statement: string): void {
    const name = `patina_foreign_key_${this.#triggers.length}`;
    this.#db.exec(`CREATE TEMP TRIGGER ${name} AFTER ${event} BEGIN ${statement}; END`);
    this.#triggers.push(name);
  }
}

const valueColumns = (length: number): string => Array.from({ length }, (_, i) => `v${i}`).join();

/** No pragma tells whether a foreign key is deferred. SQLite numbers a table's foreign keys from the last in its own text. */
function isDeferred(db: Db, { child, id }: ReferenceRow): boolean {
  return deferredKeys(wordsOf(statementOf(db, child))).at(-1 - id) === true;
}
