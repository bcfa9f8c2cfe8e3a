/** The schema of a snapshot, as far as live queries need it. */
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { SqlInspector } from "../../../rights/sql-inspector.ts";
import { schemaDigest } from "../../../service/schema-digest.ts";
import type { Statement } from "../../../../base/sqlite/db.ts";
import {
  allColumnsOf,
  hasRowid,
  keyOf,
  virtualColumn,
} from "../../../../base/sqlite/table-info.ts";
import { storedStatements } from "../../../store/file/stored-statements.ts";
import { type SchemaObject, storedObjects } from "../../../../../core/schema/schema-source.ts";
import { readTrigger } from "../../../../base/sqlite/text/trigger-text.ts";
import { readVirtual } from "../../../../base/sqlite/text/virtual-table.ts";
import { mayName } from "../../../readers/shadows.ts";

export interface LiveTable {
  readonly name: string;
  /** Whether this is a local table. Changes to those are reported without row keys. */
  readonly local: boolean;
  /** The primary key columns, in the order of the PRIMARY KEY clause. */
  readonly keyColumns: readonly string[];
  readonly hasRowid: boolean;
  /** Whether some column may compare different texts as equal. */
  readonly hasCollations: boolean;
  /** The columns in declaration order, including generated ones. */
  readonly columns: readonly {
    readonly name: string;
    readonly type: string;
    readonly isStored: boolean;
  }[];
}

/** @param table the name by which SQLite reports a table that a query reads. */
export function describesSchema(table: string): boolean {
  return table === "sqlite_schema" || table.startsWith("pragma_");
}

export class LiveSchema {
  /** The SQL of the user's tables, indexes, views and triggers. Statistics and internal tables are not in it. */
  readonly text: string;
  readonly #db: { prepare(sql: string): Statement };
  readonly #statements: readonly string[];
  readonly #objects: ReadonlyMap<string, SchemaObject>;
  readonly #tables = new Map<string, LiveTable | null>();
  #inspector: SqlInspector | null = null;

  /** @param db must have a read transaction open. */
  constructor(db: { prepare(sql: string): Statement }) {
    this.#db = db;
    this.#statements = storedStatements(db);
    this.text = this.#statements.join(";\n");
    const objects = storedObjects(this.#statements);
    this.#objects = new Map(objects.map((object) => [foldCase(object.name), object]));
  }

  get digest(): string {
    return schemaDigest(this.#statements);
  }

  /** Whether the schema has a table of this name, which then hides SQLite's. @param name a lower-case name. */
  has(name: string): boolean {
    const kind = this.#objects.get(name)?.kind;
    return kind === "table" || kind === "virtual";
  }

  /** @param name a lower-case name. @returns null if there is no such table, or it is virtual. */
  table(name: string): LiveTable | null {
    let table = this.#tables.get(name);
    if (table === undefined) this.#tables.set(name, (table = this.#readTable(name)));
    return table;
  }

  #readTable(name: string): LiveTable | null {
    const object = this.#objects.get(name);
    if (object?.kind !== "table") return null;
    return {
      name: object.name,
      local: object.local,
      hasRowid: hasRowid(this.#db, object.name),
      hasCollations: /\bcollate\b/i.test(object.sql),
      keyColumns: keyOf(this.#db, object.name),
      columns: allColumnsOf(this.#db, object.name).map(({ name: column, type, hidden }) => ({
        name: column,
        type,
        isStored: hidden !== virtualColumn,
      })),
    };
  }

  /**
   * The tables whose changes require a re-run of a query; null for any table.
   * @param reads the tables that SQLite reports as read; null if unknown.
   */
  sources(reads: readonly string[] | null): ReadonlySet<string> | null {
    if (reads === null) return null;
    const sources = new Set<string>();
    for (const name of reads) {
      // These change only with the schema, and a schema change re-runs all queries.
      if (describesSchema(name) && !this.has(name)) continue;
      const tables = this.table(name) === null ? this.#fedBy(name) : [name];
      if (tables === null) return null;
      for (const table of tables) sources.add(table);
    }
    return sources;
  }

  /** The tables that feed a virtual table; null if they cannot be determined. */
  #fedBy(name: string): readonly string[] | null {
    const object = this.#objects.get(name);
    if (object?.kind !== "virtual") return null;
    const { shows, content } = readVirtual(object);
    if (shows) return null;
    const triggers = [...this.#objects.values()].filter(({ kind }) => kind === "trigger");
    const tables = triggers.flatMap((trigger) => {
      const text = readTrigger(trigger);
      return text?.statements.some(({ writes }) => writes === name) === true ? [text.table] : [];
    });
    const all = content === null ? tables : [...tables, foldCase(content)];
    // Writes to views are not reported.
    return all.every((table) => this.table(table) !== null) ? all : null;
  }

  /** Whether this is a local virtual table. Writes to those are not reported. */
  isLocalVirtual(name: string): boolean {
    const object = this.#objects.get(name);
    return object?.kind === "virtual" && object.local;
  }

  /** The text of a query and of each view that it may use. */
  textsOf(sql: string): readonly string[] {
    const texts = new Set([sql]);
    // The loop also visits the texts that it adds.
    for (const text of texts) {
      const folded = foldCase(text);
      for (const [name, object] of this.#objects)
        if (object.kind === "view" && mayName(folded, name)) texts.add(object.sql);
    }
    return [...texts];
  }

  /** The tables that a query reads under this schema; null if SQLite does not report them. */
  readsOf(sql: string): readonly string[] | null {
    const found = (this.#inspector ??= new SqlInspector(() => this.#statements)).inspect(sql);
    return found.type === "statement" ? found.reads : null;
  }

  /** Closes the inspector that `readsOf` opened. */
  close(): void {
    this.#inspector?.close();
  }
}
