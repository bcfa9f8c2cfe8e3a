/**
 * Rebuilds tables that SQLite cannot change in place, and drops those that the schema no longer has. Each is renamed
 * out of the way, recreated from the schema, and refilled with its rows and their merge state. References from dropped
 * columns and tables are released, so that the log need not keep their versions.
 */
import { parseTable } from "../../../../core/schema/parse-schema.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { releaseRow, type SentValue, transferRow } from "../../../../core/crdt/row-transfer.ts";
import { schemaChange } from "../../../../core/schema/schema-change.ts";
import { type ColumnSchema, idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import { putTogether, takeApart } from "../../../../core/schema/schema-text.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Engine } from "../database/engine.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { mergeFromLog } from "../merge/from-log.ts";
import { allRows } from "../merge/key-range.ts";
import { RowBatch } from "../merge/row-batch.ts";
import { SentValues } from "../merge/sent-values.ts";
import type { ApplyOptions, Emptied } from "../schema/apply-schema.ts";
import { makeAside } from "../schema/aside-tables.ts";
import { withConstants } from "../schema/expression-defaults.ts";
import { haveSameKey } from "../schema/rebuilt.ts";
import { dropReaders, renameTables } from "../schema/rename-stored.ts";
import { tableDiff } from "../schema/schema-diff.ts";
import { formatBirths, parseBirths } from "../schema/stored-objects.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
} from "../../../../core/schema/schema-source.ts";
import { rowidClockNameOf } from "../tables/rowid-clocks.ts";
import { asideNameOf, birthsAfter, clockNameOf, type TablePlan } from "../tables/table-plan.ts";
import { idOfTable } from "./local-tables.ts";
import { columnsWithNewPolicy, mayTransfer, transferTable } from "./table-transfer.ts";

interface SetAside {
  /** The old table's temporary name. */
  readonly name: string;
  /** The new table's name; null if the table is dropped. */
  readonly next: string | null;
  readonly sql: string;
}

/** Whether a table that the schema omits may be dropped, given its id (its name in versions). */
export type MayDrop = (id: string) => boolean;

interface RemadeOptions extends Pick<ApplyOptions, "leaving"> {
  readonly mayDrop: MayDrop;
  /** Tables to rebuild even if SQLite could change them in place. */
  readonly forced: ReadonlySet<string>;
  readonly emptied: Emptied | null;
  readonly transferable: Transferable;
}

/**
 * The tables that `table-transfer.ts` may fill, by id. Each has the dropped columns that its digest was computed with.
 * The others are refilled row by row.
 */
export type Transferable = ReadonlyMap<string, ReadonlySet<string>>;

export class RemadeTables {
  readonly #engine: Engine;
  readonly #tables: readonly SetAside[];
  readonly #emptied: Emptied | null;
  readonly #leaving: ApplyOptions["leaving"];
  readonly #transferable: Transferable;

  /** Renames the old tables out of the way. Call inside a transaction, with everything flushed, before the schema is applied. */
  constructor(
    engine: Engine,
    sources: readonly SchemaSource[],
    { mayDrop, forced, emptied, leaving, transferable }: RemadeOptions,
  ) {
    this.#engine = engine;
    this.#emptied = emptied;
    this.#leaving = leaving;
    this.#transferable = transferable;
    const { db } = engine;
    const split = splitSchema(sources);
    // The error is reported when the schema is applied.
    const next = split.ok ? split.objects : null;
    const stored = storedSchema(db);
    const changes =
      next === null
        ? []
        : emptied === null
          ? changesOf(stored, next, mayDrop, forced)
          : [...emptied.tables].map((name) => ({ name, next: name }));
    if (changes.length > 0)
      dropReaders(
        db,
        stored,
        changes.map(({ name }) => name),
      );
    this.#tables = changes.map(({ name, next: to }, i) => setAside(db, name, to, i));
  }

  /** Whether `finish` has work to do. A region's versions must be discarded even if their tables are already gone. */
  get any(): boolean {
    return this.#tables.length > 0 || this.#emptied !== null;
  }

  /** Fills the new tables and drops the old ones. Call once the schema is applied. @param adopt reloads all table descriptors */
  finish(adopt: () => void): void {
    const engine = this.#engine;
    const { db } = engine;
    const back = db.prepare("UPDATE patina_object SET kind = 'table', sql = ? WHERE name = ?");
    for (const { name, sql, next } of this.#tables) {
      back.run(sql, name);
      if (next !== null) keepBirths(engine, name, next);
    }
    adopt();
    const transferred = this.#tables.filter((table) => this.#isTransferred(table));
    const withAside = this.#tables.flatMap((table) => {
      const { asideCount } = engine.rows(this.#plansOf(table).from);
      return transferred.includes(table) && asideCount === 0 ? [] : (table.next ?? []);
    });
    for (const table of withAside) makeAside(engine, table);
    if (withAside.length > 0) adopt();
    engine.beginBulk();
    for (const table of this.#tables) {
      const { from, to } = this.#plansOf(table);
      const indexes = to === null ? [] : dropPlainIndexes(db, to.schema.name);
      // Reports the table even if it is empty.
      this.#leaving?.(from, []);
      if (to !== null && transferred.includes(table)) {
        from.rules.gone = this.#transferable.get(from.id) as ReadonlySet<string>;
        transferTable(engine, from, to, this.#leaving);
      } else this.#refill(from, this.#emptied === null ? to : null);
      for (const sql of indexes) db.exec(sql);
    }
    engine.settle();
    engine.flush();
    for (const { name } of this.#tables) {
      for (const table of [name, clockNameOf(name), rowidClockNameOf(name), asideNameOf(name)]) {
        db.exec(`DROP TABLE IF EXISTS ${quoteName(table)}`);
      }
      const { n } = engine.plans.get(name) as TablePlan;
      for (const own of ["patina_object", "patina_span", "patina_rival", "patina_key"])
        db.prepare(`DELETE FROM ${own} WHERE n = ?`).run(n);
      db.prepare('DELETE FROM patina_reason WHERE "table" = ?').run(name);
    }
    this.#emptied?.done();
  }

  #plansOf({ name, next }: SetAside): { readonly from: TablePlan; readonly to: TablePlan | null } {
    const { plans } = this.#engine;
    return {
      from: plans.get(name) as TablePlan,
      to: next === null ? null : (plans.get(next) as TablePlan),
    };
  }

  #isTransferred(table: SetAside): boolean {
    const { from, to } = this.#plansOf(table);
    if (to === null || this.#emptied !== null) return false;
    return this.#transferable.has(from.id) && mayTransfer(from, to);
  }

  /** Merges each row into the new table, where it may have to stand aside. @param to null to discard the rows */
  #refill(from: TablePlan, to: TablePlan | null): void {
    const engine = this.#engine;
    const isSameKey = to !== null && haveSameKey(from.schema, to.schema);
    const sent = new SentValues(engine, from.rules);
    for (const rows of allRows(engine, from, true)) {
      if (isSameKey) fill(engine, from.rules, to, rows, sent);
      this.#leaving?.(from, rows);
      for (const row of rows) releaseRow(row);
    }
    if (to === null) return;
    const columns = isSameKey ? columnsWithNewPolicy(from.rules, to.rules) : null;
    if (columns === null || columns.size > 0) mergeFromLog(engine, from, to, columns);
  }
}

interface Change {
  readonly name: string;
  readonly next: string | null;
}

function changesOf(
  stored: readonly SchemaObject[],
  next: readonly SchemaObject[],
  mayDrop: MayDrop,
  forced: ReadonlySet<string>,
): Change[] {
  const isReplicated = ({ kind, local }: SchemaObject): boolean => kind === "table" && !local;
  const wanted = new Map(next.filter(isReplicated).map((object) => [idOfTable(object), object]));
  return stored.filter(isReplicated).flatMap((object): Change[] => {
    const { name } = object;
    const to = wanted.get(idOfTable(object));
    if (to === undefined) return mayDrop(idOfTable(object)) ? [{ name, next: null }] : [];
    const isForced = forced.has(to.name);
    return (isForced || object.sql !== to.sql) && isRemade(object, to, isForced)
      ? [{ name, next: to.name }]
      : [];
  });
}

/** Whether the table cannot be changed in place, but its rows can be carried over. */
function isRemade(stored: SchemaObject, next: SchemaObject, isForced: boolean): boolean {
  const [from, to] = [stored, next].map(({ sql }) => {
    const parsed = parseTable(sql);
    return parsed.ok ? withConstants(parsed.tables[0] as TableSchema) : null;
  }) as [TableSchema | null, TableSchema | null];
  if (from === null || to === null) return false;
  // Regional and shared tables are written by different actors.
  if (from.regional !== to.regional) return false;
  const known = new Map(from.columns.map((column) => [idOf(column), column]));
  // SQLite adds columns at the end, but a restored column (whose id differs from its name) must get its old position.
  const lastKnown = to.columns.findLastIndex((column) => known.has(idOf(column)));
  const isBack = (column: ColumnSchema): boolean =>
    !known.has(idOf(column)) && idOf(column) !== column.name;
  return (
    isForced ||
    to.columns.slice(0, lastKnown).some(isBack) ||
    !haveSameKey(from, to) ||
    tableDiff(stored, next, true).type === "refused" ||
    schemaChange([from], [to], true) !== null
  );
}

function setAside(db: Db, table: string, next: string | null, i: number): SetAside {
  const name = `patina_old_${i}`;
  const indexes = db
    .prepare(
      "SELECT name FROM sqlite_schema WHERE type = 'index' AND tbl_name = ? AND sql IS NOT NULL",
    )
    .pluck()
    .all(table) as string[];
  for (const index of indexes) {
    db.exec(`DROP INDEX ${quoteName(index)}`);
    db.prepare("DELETE FROM patina_object WHERE kind = 'index' AND name = ?").run(index);
  }
  // Keeps references to the table unchanged, so that they point to its replacement.
  renameTables(db, [[table, name]], true);
  const found = db.prepare("SELECT sql FROM patina_object WHERE name = ?").pluck().get(name);
  const text = takeApart(found as string);
  db.prepare("UPDATE patina_object SET kind = 'old', sql = '' WHERE name = ?").run(name);
  return { name, next, sql: putTogether({ ...text, name, was: text.was ?? text.name }) };
}

/**
 * Drops the indexes that accept any row. Built afterwards they take one sort, instead of a random page for each row.
 * @returns their statements
 */
function dropPlainIndexes(db: Db, table: string): string[] {
  const indexes = db
    .prepare(
      `SELECT l.name, s.sql FROM pragma_index_list(:table) AS l JOIN sqlite_schema AS s ON s.name = l.name AND s.type = 'index'
       WHERE NOT l."unique" AND NOT l.partial AND NOT EXISTS (SELECT 1 FROM pragma_index_info(l.name) AS i
         WHERE i.name IS NULL OR i.name NOT IN (SELECT name FROM pragma_table_info(:table)))
       ORDER BY s.rowid`,
    )
    .all({ table }) as { readonly name: string; readonly sql: string }[];
  for (const { name } of indexes) db.exec(`DROP INDEX ${quoteName(name)}`);
  return indexes.map(({ sql }) => sql);
}

/** Keeps the record of when each surviving column was added, so that most rows' merge metadata can stay in its compact form. */
function keepBirths({ db, lastId }: Engine, from: string, to: string): void {
  const read = db.prepare("SELECT since, sql FROM patina_object WHERE name = ?");
  const before = read.get(from) as { readonly since: string };
  const { sql } = read.get(to) as { readonly sql: string };
  const parsed = parseTable(sql);
  const schema = parsed.ok ? (parsed.tables[0] as TableSchema) : null;
  if (schema === null) throw new Error(`could not parse the stored definition of table ${to}`);
  const left = new Set(schema.columns.map(idOf));
  const births = [...parseBirths(before.since)]
    .filter(([id]) => left.has(id))
    .toSorted(([, a], [, b]) => a.slot - b.slot)
    .map(([id, { since }], slot) => [id, { slot, since }] as const);
  db.prepare("UPDATE patina_object SET since = ? WHERE name = ?").run(
    formatBirths(birthsAfter(new Map(births), schema, lastId)),
    to,
  );
}

function fill(
  engine: Engine,
  before: TableRules,
  plan: TablePlan,
  rows: readonly Row[],
  sent: SentValues,
): void {
  const sentValue: SentValue = (origin, keyText, column) => sent.of(origin, keyText, column);
  const batch = new RowBatch(engine, plan);
  batch.load(
    rows.map(({ key }) => key),
    rows.map(({ keyText }) => keyText),
    true,
  );
  for (const row of rows) {
    transferRow(before, row, plan.rules, batch.row(row.key, row.keyText), plan.sum, sentValue);
    batch.changed(row.key, row.keyText);
  }
  batch.flush();
}
