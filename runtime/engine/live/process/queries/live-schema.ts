/** Reads the schema of a database snapshot, to tell which tables a live query depends on and which schema changes affect it. */
import { isDeepStrictEqual } from "node:util";
import { getOrAdd } from "../../../../../core/base/get-or-add.ts";
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { affinityOf } from "../../../../../core/crdt/affinity.ts";
import type { Affinity } from "../../../../../core/crdt/schema.ts";
import { outlineTable } from "../../../../../core/sql/outline-table.ts";
import { tokenize } from "../../../../../core/sql/sql-tokens.ts";
import { nameOf, wordsOf } from "../../../../../core/sql/token-lists.ts";
import { SqlInspector } from "../../../rights/sql-inspector.ts";
import { schemaDigest } from "../../../service/schema-digest.ts";
import type { Statement } from "../../../../base/sqlite/db.ts";
import {
  allColumnsOf,
  fullIndexesOf,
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
  /** The primary key columns, in the order of the PRIMARY KEY clause. Only a local table may have none. */
  readonly keyColumns: readonly string[];
  readonly hasRowid: boolean;
  /** The columns in declaration order, including generated ones. */
  readonly columns: readonly LiveColumn[];
  /** The indexes, including the primary key but not partial indexes. An indexed expression appears as a null column. */
  readonly indexes: readonly {
    readonly unique: boolean;
    readonly columns: readonly (string | null)[];
  }[];
}

export interface LiveColumn {
  readonly name: string;
  /** Null for ANY, which has none in a STRICT table, and numeric affinity elsewhere. */
  readonly affinity: Affinity | null;
  /** In lower case; null for BINARY. */
  readonly collation: string | null;
  readonly isStored: boolean;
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
  /** Caches the results of `#namesChangedSince` for each earlier schema. */
  readonly #changedNames = new WeakMap<LiveSchema, readonly string[]>();
  #aggregates: ReadonlySet<string> | null = null;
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
    return getOrAdd(this.#tables, name, () => this.#readTable(name));
  }

  #readTable(name: string): LiveTable | null {
    const object = this.#objects.get(name);
    if (object?.kind !== "table") return null;
    const keyColumns = keyOf(this.#db, object.name);
    const byKey = keyColumns.length === 0 ? [] : [{ unique: true, columns: keyColumns }];
    const collations = collationsOf(object.sql);
    return {
      name: object.name,
      hasRowid: hasRowid(this.#db, object.name),
      keyColumns,
      columns: allColumnsOf(this.#db, object.name).map(({ name: column, type, hidden }) => ({
        name: column,
        affinity: /^any$/i.test(type) ? null : affinityOf(type),
        collation: collations.get(foldCase(column)) ?? null,
        isStored: hidden !== virtualColumn,
      })),
      indexes: [...byKey, ...fullIndexesOf(this.#db, object.name)],
    };
  }

  /** The CREATE VIEW statement; null if there is no such view. @param name a lower-case name. */
  view(name: string): string | null {
    const object = this.#objects.get(name);
    return object?.kind === "view" ? object.sql : null;
  }

  /** Whether a call combines rows. `min` and `max` of several arguments do not. @param name a lower-case name. */
  isAggregate(name: string, argumentCount: number): boolean {
    const sql = "SELECT name FROM pragma_function_list WHERE type <> 's'";
    this.#aggregates ??= new Set(this.#db.prepare(sql).pluck().all() as string[]);
    return this.#aggregates.has(name) && (argumentCount < 2 || !["min", "max"].includes(name));
  }

  /**
   * The tables whose changes require a re-run of a query; null for any table.
   * @param reads the tables that SQLite reports as read; null if unknown.
   */
  sources(reads: readonly string[] | null): ReadonlySet<string> | null {
    if (reads === null) return null;
    const sources = new Set<string>();
    for (const name of reads) {
      // These change only with the schema, and each schema change re-runs the queries that read them.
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

  /** Whether a query of the user's tables and views may mean something else than under an earlier schema. */
  mayDifferFor(sql: string, former: LiveSchema): boolean {
    const names = this.#changedNames.get(former) ?? this.#namesChangedSince(former);
    this.#changedNames.set(former, names);
    const folded = foldCase(sql);
    return names.some((name) => mayName(folded, name));
  }

  /** The tables and views that have changed, or whose indexes have, and the views that may use them. In lower case. */
  #namesChangedSince(former: LiveSchema): readonly string[] {
    const objects = [...this.#objects.values(), ...former.#objects.values()];
    const isChanged = ({ name }: SchemaObject): boolean =>
      !isSame(this.#objects.get(foldCase(name)), former.#objects.get(foldCase(name)));
    // Any trigger may feed a virtual table.
    const changed = objects.filter((object) => object.kind === "virtual" || isChanged(object));
    const names = new Set(changed.map(({ table }) => foldCase(table)));
    const views = objects.flatMap(({ kind, name, sql }) =>
      kind === "view" ? { view: foldCase(name), text: foldCase(sql) } : [],
    );
    // The loop also visits the names that it adds.
    for (const name of names)
      for (const { view, text } of views) if (mayName(text, name)) names.add(view);
    return [...names];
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

/** Ignores white space, since a cluster's first schema change reformats all tables. In a view it counts: it can name a column. */
function isSame(one: SchemaObject | undefined, other: SchemaObject | undefined): boolean {
  if (one === undefined || other === undefined) return false;
  if (one.sql === other.sql) return true;
  const spelling = (sql: string): string[] =>
    tokenize(sql).map(({ at, end }) => sql.slice(at, end));
  return one.kind !== "view" && isDeepStrictEqual(spelling(one.sql), spelling(other.sql));
}

/** The collations other than BINARY in a CREATE TABLE, by column. All names are in lower case. */
function collationsOf(sql: string): ReadonlyMap<string, string> {
  const collations = new Map<string, string>();
  for (const { column, clauses } of outlineTable(wordsOf(sql)).definitions) {
    const name = foldCase(
      nameOf(clauses.findLast(({ kind }) => kind === "COLLATE")?.body[0]) ?? "binary",
    );
    if (column !== null && name !== "binary") collations.set(foldCase(column), name);
  }
  return collations;
}
