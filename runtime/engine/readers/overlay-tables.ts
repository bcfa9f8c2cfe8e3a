/** Holds an overlay's rows in TEMP tables of one connection. */
import type { Db } from "../../base/sqlite/db.ts";
import type { OverlaidTable, Overlay } from "./overlay.ts";

export class OverlayTables {
  readonly #db: Db;
  readonly #tables: string[] = [];

  constructor(db: Db) {
    this.#db = db;
  }

  /**
   * Call within a snapshot, and commit it. If this throws, the connection must be closed.
   * @param then may create further TEMP objects.
   */
  fill(overlay: Overlay | null, then = (): void => {}): void {
    const db = this.#db;
    // The disk may be full, so nothing of this may need a temporary file.
    db.exec("PRAGMA temp.journal_mode = MEMORY; PRAGMA temp.cache_size = -1000000");
    db.pragma("query_only = OFF");
    for (const table of this.#tables.splice(0)) db.exec(`DROP TABLE temp.${table}`);
    for (const { name, keyColumns, hidden, rows } of overlay?.tables ?? []) {
      const key = keyColumns.join(", ");
      this.#create(`patina_hidden_${name}`, `${key} FROM main.${name}`, key, key, hidden);
      const columns = Object.keys(rows[0] ?? {}).join(", ");
      const values = rows.map((row) => Object.values(row));
      this.#create(`patina_added_${name}`, `* FROM main.${name}`, key, columns, values);
    }
    then();
    db.pragma("query_only = ON");
  }

  /** @param like gives the new table its columns, with their affinities */
  #create(
    table: string,
    like: string,
    key: string,
    columns: string,
    rows: OverlaidTable["hidden"],
  ): void {
    const db = this.#db;
    db.exec(`CREATE TEMP TABLE ${table} AS SELECT ${like} WHERE 0`);
    db.exec(`CREATE UNIQUE INDEX temp.${table}_key ON ${table} (${key})`);
    this.#tables.push(table);
    if (rows[0] === undefined) return;
    const variables = rows[0].map(() => "?").join(", ");
    const insert = db.prepare(`REPLACE INTO temp.${table} (${columns}) VALUES (${variables})`);
    for (const row of rows) insert.run(...row);
  }
}

/** A query for the table's rows under the overlay. The conditions apply to the stored rows, and to the added ones. */
export function overlaidRows(
  { name, keyColumns }: OverlaidTable,
  ofStored = "1",
  ofAdded = "1",
): string {
  const isSame = keyColumns.map((column) => `h.${column} = t.${column}`).join(" AND ");
  const isHidden = `EXISTS (SELECT 1 FROM temp.patina_hidden_${name} AS h WHERE ${isSame})`;
  return `SELECT * FROM main.${name} AS t WHERE ${ofStored} AND NOT ${isHidden}
    UNION ALL SELECT * FROM temp.patina_added_${name} WHERE ${ofAdded}`;
}
