/**
 * Puts an overlay (rows that queries must see although the file lacks them) into effect on one connection. SQLite looks for a name
 * among TEMP objects first, so a TEMP view can stand for a table. A stored view sees only stored tables, so each view over such a
 * table gets a TEMP copy too.
 */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import type { Db } from "../../base/sqlite/db.ts";
import type { Overlay } from "./overlay.ts";
import { overlaidRows } from "./overlaid-rows.ts";
import { OverlayTables } from "./overlay-tables.ts";

export class Shadows {
  readonly #db: Db;
  /** The stored views, by lower-case name. */
  readonly #views: ReadonlyMap<string, string>;
  readonly #names = new WeakMap<Overlay, readonly string[]>();
  readonly #tables: OverlayTables;
  /** The names of the TEMP views. */
  readonly #created: string[] = [];

  /** Call within a snapshot. It serves only that snapshot's schema. */
  constructor(db: Db) {
    this.#db = db;
    this.#tables = new OverlayTables(db);
    const views = db.prepare("SELECT lower(name), sql FROM main.sqlite_schema WHERE type = 'view'");
    this.#views = new Map(views.raw().all() as [string, string][]);
  }

  /** Whether any overlay is in effect. */
  get isInUse(): boolean {
    return this.#tables.given !== null;
  }

  /** Whether this overlay is in effect, in a form that is right for the open snapshot. */
  shows(overlay: Overlay | null): boolean {
    return this.#tables.shows(overlay);
  }

  /** Whether the overlay may change the statement's result. */
  concerns(overlay: Overlay, sql: string): boolean {
    const text = foldCase(sql);
    return this.#namesOf(overlay).some((name) => mayName(text, name));
  }

  /** Call within a snapshot, and commit it. If this throws, the connection must be closed. */
  apply(overlay: Overlay | null): void {
    const db = this.#db;
    this.#tables.fill(overlay, () => {
      for (const view of this.#created.splice(0)) db.exec(`DROP VIEW temp.${quoteName(view)}`);
      if (overlay === null) return;
      for (const name of this.#namesOf(overlay)) {
        const table = this.#tables.shown?.tables.find((one) => one.name === name);
        const sql =
          table === undefined
            ? (overlay.views.get(name) ?? this.#views.get(name) ?? "")
            : `CREATE VIEW ${name} AS ${overlaidRows(table)}`;
        db.exec(sql.replace(/^CREATE VIEW/, "CREATE TEMP VIEW"));
        this.#created.push(name);
      }
    });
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
}

/**
 * Whether SQL text may mention a name; both are in lower case. Quotes may be doubled in SQL, so only the parts between them count.
 */
export function mayName(text: string, name: string): boolean {
  return name.split(/["'`]/).every((part) => text.includes(part));
}
