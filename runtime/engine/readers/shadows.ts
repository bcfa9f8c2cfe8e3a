/**
 * Puts an overlay into effect on one connection. SQLite looks for a name among TEMP objects first, so a TEMP view can
 * stand for a table. A stored view sees only stored tables, so each view over such a table gets a TEMP copy too.
 */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import type { Db } from "../../base/sqlite/db.ts";
import type { OverlaidTable, Overlay } from "./overlay.ts";

export class Shadows {
  applied: Overlay | null = null;
  readonly #db: Db;
  /** The stored views, by lower-case name. */
  readonly #views: ReadonlyMap<string, string>;
  readonly #names = new WeakMap<Overlay, readonly string[]>();
  readonly #drops: string[] = [];

  /** Call within a snapshot. It serves only that snapshot's schema. */
  constructor(db: Db) {
    this.#db = db;
    const views = db.prepare("SELECT lower(name), sql FROM main.sqlite_schema WHERE type = 'view'");
    this.#views = new Map(views.raw().all() as [string, string][]);
  }

  /** Whether the overlay may change the statement's result. */
  concerns(overlay: Overlay, sql: string): boolean {
    const text = foldCase(sql);
    return this.#namesOf(overlay).some((name) => mayName(text, name));
  }

  /** Call within a snapshot, and commit it. If this throws, the connection must be closed. */
  apply(overlay: Overlay | null): void {
    const db = this.#db;
    // The disk may be full, so nothing of this may need a temporary file.
    db.exec("PRAGMA temp.journal_mode = MEMORY; PRAGMA temp.cache_size = -1000000");
    db.pragma("query_only = OFF");
    for (const drop of this.#drops.splice(0).reverse()) db.exec(drop);
    for (const table of overlay?.tables ?? []) this.#shadow(table);
    for (const name of overlay === null ? [] : this.#namesOf(overlay)) {
      const sql = overlay?.views.get(name) ?? this.#views.get(name);
      if (sql === undefined) continue;
      db.exec(sql.replace(/^CREATE VIEW/, "CREATE TEMP VIEW"));
      this.#drops.push(`DROP VIEW temp.${quoteName(name)}`);
    }
    db.pragma("query_only = ON");
    this.applied = overlay;
  }

  /** The overlay's tables, and the views that may read them. */
  #namesOf(overlay: Overlay): readonly string[] {
    const known = this.#names.get(overlay);
    if (known !== undefined) return known;
    const names = new Set(overlay.tables.map(({ name }) => name));
    // The loop also visits the names that it adds.
    for (const name of names)
      for (const [view, sql] of this.#views) if (mayName(foldCase(sql), name)) names.add(view);
    this.#names.set(overlay, [...names]);
    return [...names];
  }

  #shadow({ name, keyColumns, hidden, rows }: OverlaidTable): void {
    const key = keyColumns.join(", ");
    const hiding = this.#fill(
      `patina_hidden_${name}`,
      `${key} FROM main.${name}`,
      key,
      key,
      hidden,
    );
    const columns = Object.keys(rows[0] ?? {}).join(", ");
    const values = rows.map((row) => Object.values(row));
    const adding = this.#fill(`patina_added_${name}`, `* FROM main.${name}`, key, columns, values);
    const isSame = keyColumns.map((column) => `h.${column} = t.${column}`).join(" AND ");
    this.#db.exec(`CREATE TEMP VIEW ${name} AS
      SELECT * FROM main.${name} AS t WHERE NOT EXISTS (SELECT 1 FROM ${hiding} AS h WHERE ${isSame})
      UNION ALL SELECT * FROM ${adding}`);
    this.#drops.push(`DROP VIEW temp.${name}`);
  }

  /** @param like gives the new table its columns, with their affinities @returns the table's full name */
  #fill(
    table: string,
    like: string,
    key: string,
    columns: string,
    rows: OverlaidTable["hidden"],
  ): string {
    const db = this.#db;
    db.exec(`CREATE TEMP TABLE ${table} AS SELECT ${like} WHERE 0`);
    db.exec(`CREATE UNIQUE INDEX temp.${table}_key ON ${table} (${key})`);
    this.#drops.push(`DROP TABLE temp.${table}`);
    if (rows[0] !== undefined) {
      const variables = rows[0].map(() => "?").join(", ");
      const insert = db.prepare(`REPLACE INTO temp.${table} (${columns}) VALUES (${variables})`);
      for (const row of rows) insert.run(...row);
    }
    return `temp.${table}`;
  }
}

/** Both are in lower case. A quote within a name may be doubled in the text, so the parts around it are looked for. */
export function mayName(text: string, name: string): boolean {
  return name.split(/["'`]/).every((part) => text.includes(part));
}
