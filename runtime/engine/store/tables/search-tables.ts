/**
 * Keeps virtual tables, such as full-text indexes (`virtual-table.ts`), in sync with their source rows. Triggers see only changes.
 * So a virtual table that is new, or has a new trigger, is filled by replaying every existing row through its triggers as an
 * insert.
 */
import {
  allColumnNames,
  columnNames,
  hasRowid,
  rowidNames,
} from "../../../base/sqlite/table-info.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { type SchemaObject } from "../../../../core/schema/schema-source.ts";
import type { TriggerText } from "../../../base/sqlite/text/trigger-text.ts";
import { readVirtual } from "../../../base/sqlite/text/virtual-table.ts";
import { keeperPrefix, VirtualTriggers } from "../../../base/sqlite/text/virtual-triggers.ts";

type Attempt = (object: SchemaObject, work: () => void) => void;

export class SearchTables {
  readonly #db: Db;
  readonly #objects: readonly SchemaObject[];
  readonly #triggers: VirtualTriggers;

  /** @param objects all objects of the schema. */
  constructor(db: Db, objects: readonly SchemaObject[]) {
    this.#db = db;
    this.#objects = objects;
    this.#triggers = new VirtualTriggers(objects);
  }

  /** Why nothing would keep this virtual table filled, and how to fix that; null if something does. */
  whyNotKept(object: SchemaObject): string | null {
    const { shows, content } = readVirtual(object);
    const name = foldCase(object.name);
    if (object.local || shows || this.#triggers.feeds(name).length > 0) return null;
    if (content !== null) {
      const table = this.#table(content);
      if (table !== undefined) return null;
      return `its content ${content} is not a table in the schema; name an existing table, or write triggers that fill ${object.name}`;
    }
    return `rows written to it would not be replicated; store the rows in a table and fill ${object.name} with triggers on that table (see docs/develop/tables.md), or write /* patina: local */ before USING`;
  }

  /**
   * Call once all schema objects exist.
   * @param made whether an object was just created or recreated.
   * @param attempt runs work that may fail because of an object.
   */
  finish(made: (object: SchemaObject) => boolean, attempt: Attempt): void {
    const fresh = this.#createSyncTriggers(attempt);
    this.#orderTriggers();
    for (const object of this.#triggers.virtual.values()) {
      const name = foldCase(object.name);
      const isNew = made(object);
      const fed = this.#triggers.feeds(name).some(([trigger]) => {
        const source = this.#objects.find((other) => foldCase(other.name) === trigger);
        return source !== undefined && made(source);
      });
      if (!isNew && (object.local || !(fed || fresh.has(name)))) continue;
      attempt(object, () => {
        if (!isNew) this.#empty(object);
        this.#fill(object);
      });
    }
  }

  /** Rebuilds a virtual table from the current rows. */
  refill(name: string): void {
    const object = this.#triggers.virtual.get(foldCase(name));
    if (object === undefined || object.local) return;
    this.#empty(object);
    this.#fill(object);
  }

  /**
   * Drops the generated triggers of a dropped virtual table. They would now fail, and every other trigger with them.
   */
  discard(name: string): void {
    for (const event of ["insert", "delete", "update"]) {
      this.#db.exec(`DROP TRIGGER IF EXISTS ${quoteName(`${keeperPrefix}${event}_${name}`)}`);
    }
  }

  #table(name: string): SchemaObject | undefined {
    return this.#objects.find(
      (object) => object.kind === "table" && foldCase(object.name) === foldCase(name),
    );
  }

  /**
   * Generates triggers for tables with `content=` that no schema trigger writes to.
   * @returns the tables that got new triggers.
   */
  #createSyncTriggers(attempt: Attempt): ReadonlySet<string> {
    const found = this.#db
      .prepare("SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' AND name LIKE ?")
      .all(`${keeperPrefix}%`) as { readonly name: string; readonly sql: string }[];
    const old = new Map(found.map(({ name, sql }) => [name, sql]));
    const fresh = new Set<string>();
    for (const object of this.#triggers.virtual.values()) {
      const name = foldCase(object.name);
      const isWritten = this.#triggers.isWritten(name);
      if (object.local || isWritten || readVirtual(object).content === null) continue;
      attempt(object, () => {
        for (const [trigger, sql] of this.#syncTriggersOf(object)) {
          if (old.get(trigger) !== sql) {
            this.#db.exec(`DROP TRIGGER IF EXISTS ${quoteName(trigger)}; ${sql}`);
            fresh.add(name);
          }
          old.delete(trigger);
        }
      });
    }
    for (const trigger of old.keys()) this.#db.exec(`DROP TRIGGER ${quoteName(trigger)}`);
    return fresh;
  }

  /** The triggers given in the FTS5 documentation (sqlite.org/fts5.html, section 4.4.3). */
  #syncTriggersOf(object: SchemaObject): [name: string, sql: string][] {
    const { content, contentRowid } = readVirtual(object);
    const table = quoteName(this.#table(content ?? "")?.name ?? "");
    const search = quoteName(object.name);
    const columns = columnNames(this.#db, object.name).map(quoteName);
    const row = (side: string): string =>
      [quoteName(contentRowid), ...columns].map((name) => `${side}.${name}`).join(", ");
    const list = ["rowid", ...columns].join(", ");
    const add = `INSERT INTO ${search} (${list}) VALUES (${row("new")});`;
    const remove = `INSERT INTO ${search} (${search}, ${list}) VALUES ('delete', ${row("old")});`;
    const events = { INSERT: add, DELETE: remove, UPDATE: `${remove} ${add}` };
    return Object.entries(events).map(([event, body]) => {
      const name = `${keeperPrefix}${event.toLowerCase()}_${object.name}`;
      return [
        name,
        `CREATE TRIGGER ${quoteName(name)} AFTER ${event} ON ${table} BEGIN ${body} END`,
      ];
    });
  }

  /**
   * SQLite fires a table's newest trigger first. Triggers that write to virtual tables must fire first: another trigger
   * may change the row again, and they would then see the two changes in the wrong order.
   */
  #orderTriggers(): void {
    if (this.#triggers.virtual.size === 0) return;
    for (const triggers of Map.groupBy(storedTriggers(this.#db), ({ table }) => table).values()) {
      const tells = triggers.map(({ name }) => this.#triggers.writtenBy(name).length > 0);
      const first = tells.indexOf(true);
      if (first < 0 || !tells.slice(first).includes(false)) continue;
      triggers.forEach(({ name, sql }, i) => {
        if (tells[i] === true) this.#db.exec(`DROP TRIGGER ${quoteName(name)}; ${sql}`);
      });
    }
  }

  #empty(object: SchemaObject): void {
    this.#db.exec(`DROP TABLE IF EXISTS ${quoteName(object.name)}`);
    this.#db.exec(object.sql);
  }

  #fill(object: SchemaObject): void {
    const feeds = this.#triggers.feeds(foldCase(object.name));
    if (feeds.length === 0) {
      if (readVirtual(object).content === null) return;
      const name = quoteName(object.name);
      this.#db.exec(`INSERT INTO ${name} (${name}) VALUES ('rebuild')`);
      return;
    }
    for (const [, trigger] of feeds) this.#replay(trigger, foldCase(object.name));
  }

  /**
   * Runs a trigger's statements for every row of its table. They run on a temporary table that stays empty, because
   * RAISE(IGNORE) cancels each insert. OR IGNORE skips rows that the virtual table rejects.
   */
  #replay(trigger: TriggerText, virtual: string): void {
    const db = this.#db;
    const table = quoteName(trigger.table);
    db.exec(`CREATE TEMP TABLE patina_replay AS SELECT * FROM main.${table} LIMIT 0`);
    const body = trigger.statements
      .filter(({ writes }) => writes === virtual)
      .map(({ sql }) => `${sql};`);
    db.exec(
      `CREATE TEMP TRIGGER patina_replays BEFORE INSERT ON patina_replay BEGIN ${body.join(" ")} SELECT RAISE(IGNORE); END`,
    );
    const names = allColumnNames(db, "patina_replay");
    const isPlain = (name: string): boolean => !names.some((column) => foldCase(column) === name);
    const rowid = hasRowid(db, trigger.table) ? rowidNames.find(isPlain) : undefined;
    const columns = [...(rowid === undefined ? [] : [rowid]), ...names.map(quoteName)];
    const where = trigger.when === null ? "" : ` WHERE (${trigger.when}\n)`;
    const rows = columns.map((name) => `new.${name}`).join(", ");
    db.exec(
      `INSERT OR IGNORE INTO patina_replay (${columns.join(", ")}) SELECT ${rows} FROM main.${table} AS new${where}`,
    );
    db.exec("DROP TABLE temp.patina_replay");
  }
}

export interface StoredTrigger {
  readonly name: string;
  readonly table: string;
  readonly sql: string;
}

/** The file's triggers, in the order of their creation. */
export function storedTriggers(db: Db): StoredTrigger[] {
  const sql =
    "SELECT name, tbl_name AS 'table', sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY rowid";
  return db.prepare<[], StoredTrigger>(sql).all();
}
