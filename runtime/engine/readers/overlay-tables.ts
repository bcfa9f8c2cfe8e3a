/**
 * Holds an overlay (rows that queries must see although the file lacks them) in TEMP tables of one connection. It also chooses how
 * `overlaid-rows.ts` reads each table: "in place", by substituting values in stored rows, or else as a UNION ALL.
 */
import { quoteName } from "../../../core/sql/quoting.ts";
import type { Db, Statement } from "../../base/sqlite/db.ts";
import { toSqlExact } from "../../base/sqlite/sql-value.ts";
import { allColumnNames } from "../../base/sqlite/table-info.ts";
import { addedTable, hiddenTable } from "./overlaid-rows.ts";
import type { InPlaceColumn, OverlaidTable, Overlay } from "./overlay.ts";

/** The plain columns of each index. It names the schema, since a TEMP view may have the table's name. */
const indexesSql = `SELECT json_group_array(i.name ORDER BY i.seqno)
  FROM pragma_index_list(?, 'main') AS l, pragma_index_info(l.name, 'main') AS i WHERE i.name IS NOT NULL GROUP BY l.name`;

interface Held {
  readonly table: OverlaidTable;
  readonly columns: readonly InPlaceColumn[];
  /** Tells whether the table can be read in place, in the open snapshot. */
  readonly isInPlace: Statement;
}

export class OverlayTables {
  /** The overlay that was last filled in. */
  given: Overlay | null = null;
  /** A copy of `given`, with `inPlace` for the tables that allow it. */
  shown: Overlay | null = null;
  readonly #db: Db;
  readonly #tables: string[] = [];
  #held: readonly Held[] = [];
  readonly #dataVersion: Statement;
  #checkedVersion: unknown;

  constructor(db: Db) {
    this.#db = db;
    this.#dataVersion = db.prepare("PRAGMA data_version").pluck() as Statement;
  }

  /** Whether `shown` is right for this overlay in the open snapshot. The file may have gained or lost its rows. */
  shows(overlay: Overlay | null): boolean {
    if (overlay !== this.given) return false;
    if (overlay === null) return true;
    const version = this.#dataVersion.get();
    if (version === this.#checkedVersion) return true;
    const wereInPlace = this.shown?.tables.map(({ inPlace }) => inPlace !== undefined);
    if (this.#held.some(({ isInPlace }, i) => (isInPlace.get() === 1) !== wereInPlace?.[i]))
      return false;
    this.#checkedVersion = version;
    return true;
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
    this.#held = overlay?.tables.map((table) => this.#hold(table)) ?? [];
    const tables = this.#held.map(({ table, columns, isInPlace }) =>
      isInPlace.get() === 1 ? { ...table, inPlace: columns } : table,
    );
    this.given = overlay;
    this.shown = overlay && { ...overlay, tables };
    this.#checkedVersion = this.#dataVersion.get();
    then();
    db.pragma("query_only = ON");
  }

  #hold(table: OverlaidTable): Held {
    const db = this.#db;
    const { name, keyColumns, hidden, rows } = table;
    const key = keyColumns.join(", ");
    this.#create(hiddenTable(name), `${key} FROM main.${name}`, key, key, hidden);
    const given = Object.keys(rows[0] ?? {}).join(", ");
    const values = rows.map((row) => Object.values(row));
    this.#create(addedTable(name), `* FROM main.${name}`, key, given, values);
    const lists = db.prepare(indexesSql).pluck().all(name) as string[];
    const indexes = lists.map((list) => JSON.parse(list) as string[]);
    // One node may have thousands of rows here, so a lookup needs the same indexes as in the file.
    for (const [i, index] of indexes.entries()) {
      const list = index.map(quoteName).join(", ");
      db.exec(`CREATE INDEX temp.${addedTable(name)}_${i} ON ${addedTable(name)} (${list})`);
    }
    const indexed = new Set([...keyColumns, ...indexes.flat()]);
    const columns = allColumnNames(db, addedTable(name)).map((column) => {
      return { name: column, isIndexed: indexed.has(column) };
    });
    const isInPlace = db.prepare(inPlaceTest(name, columns)).pluck().safeIntegers(false);
    return { table, columns, isInPlace: isInPlace as Statement };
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
    for (const row of rows) insert.run(...row.map(toSqlExact));
  }
}

/** Reading in place requires that the stored indexes lead to each overlay row, and that the table has no collation to lose. */
function inPlaceTest(table: string, columns: readonly InPlaceColumn[]): string {
  const isSame = columns
    .filter(({ isIndexed }) => isIndexed)
    .map(({ name }) => `t.${quoteName(name)} IS a.${quoteName(name)}`);
  const lacking = `SELECT 1 FROM temp.${addedTable(table)} AS a
    WHERE NOT EXISTS (SELECT 1 FROM main.${table} AS t WHERE ${isSame.join(" AND ")})`;
  const collations = `SELECT 1 FROM main.sqlite_schema WHERE lower(name) = '${table}' AND sql LIKE '%collate%'`;
  return `SELECT NOT EXISTS (${lacking}) AND NOT EXISTS (${collations})`;
}
