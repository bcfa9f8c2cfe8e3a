/** Reads and writes single rows of a table for the console, with the token's rights. */
import {
  type PatinaClient,
  PatinaError,
  type Value,
  type ValueOrigin,
} from "../../../runtime/client/client.ts";
import type { HistoryAnswer } from "../../../runtime/client/wire/history.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import type { Rows, Statement } from "../follow.ts";
import { ago, localTime } from "../format.ts";
import { previewOf } from "../grid.ts";
import type { Table } from "../session.ts";
import { toast, toastMs } from "../widgets.ts";
import { confirmDeletion } from "./deletion.ts";
import {
  asideOf,
  keyCondition,
  keyOf,
  rowOf,
  rowQuery,
  type TableRow,
  valueQuery,
} from "./page-query.ts";
import { targetText } from "./references.ts";

/** New values by column name. */
export type Changes = ReadonlyMap<string, Value>;

const gone = {
  table: "The row no longer exists, or has another key. Nothing was changed.",
  aside: "The row no longer stands aside: somebody has mended or deleted it. Nothing was changed.",
};
const unchanged = {
  table: "It may have been deleted meanwhile.",
  aside: "It no longer stands aside: somebody has mended or deleted it.",
};

export class RowStore {
  readonly table: Table;
  readonly #client: PatinaClient;
  readonly #written: () => void;
  readonly #place: keyof typeof gone;
  /** The table from which rows are read. Writes to `table` reach rows that stand aside after a conflict, but reads do not. */
  readonly #source: Table;
  #isDeleting = false;

  /** @param place `aside`: the store has only the rows that stand aside, and leaves those alone that have returned. */
  constructor(
    client: PatinaClient,
    table: Table,
    written: () => void,
    place: keyof typeof gone = "table",
  ) {
    this.#client = client;
    this.#source = place === "aside" ? asideOf(table) : table;
    this.table = { ...table, columns: this.#source.columns };
    this.#written = written;
    this.#place = place;
  }

  /** The row with its long values, which a page has only the start of. */
  async whole(row: TableRow): Promise<TableRow> {
    if (row.key.length === 0 || row.cells.every(({ size }) => size === undefined)) return row;
    return await this.#reread(row);
  }

  async #reread({ key }: TableRow): Promise<TableRow> {
    return rowOf(this.table, await this.#one(rowQuery(this.#source, key)));
  }

  async value({ key }: TableRow, column: string): Promise<Value> {
    return (await this.#one(valueQuery(this.#source, key, column)))[0] ?? null;
  }

  /** Who wrote each column, as a sentence. Empty unless the table is replicated. */
  async origins({ key }: TableRow): Promise<ReadonlyMap<string, string>> {
    const { kind, name } = this.table;
    const all = kind === "replicated" ? await this.#client.origins(name, key) : [];
    const byColumn = Map.groupBy(all, ({ column }) => column);
    return new Map([...byColumn].map(([column, origins]) => [column, describeOrigins(origins)]));
  }

  /** @param row null for the whole table @param before the id of a transaction, to get older ones */
  history(row: TableRow | null, before?: string): Promise<HistoryAnswer> {
    return this.#client.history({ table: this.table.name, key: row?.key, before, exact: true });
  }

  async insert(values: Changes): Promise<void> {
    const names = [...values.keys()].map(quoteName);
    const rest =
      names.length === 0
        ? "DEFAULT VALUES"
        : `(${names.join(", ")}) VALUES (${names.map(() => "?").join(", ")})`;
    // The node may choose the key, and the row may land on another page.
    const declared = this.table.columns.flatMap(({ name, key }) => (key > 0 ? name : []));
    const keys = declared.length > 0 ? declared : ["rowid"];
    const returned = declared.length > 0 ? keys.map(quoteName) : keyOf(this.table);
    const sql = `INSERT INTO ${quoteName(this.table.name)} ${rest} RETURNING ${returned.join(", ")}`;
    const [key = []] = await this.#write([sql, [...values.values()]], values);
    toast(`Row inserted: ${keyText(keys, key)}.`, "good", toastMs.toRead);
  }

  /** Writes only these columns, so that concurrent writes to the others survive. */
  async update({ key }: TableRow, changes: Changes): Promise<void> {
    const set = [...changes.keys()].map((name) => this.#assignment(name)).join(", ");
    const [condition, keys] = this.#find(key);
    const sql = `UPDATE ${quoteName(this.table.name)} AS t SET ${set} WHERE ${condition}`;
    await this.#write([sql, [...changes.values(), ...keys]], changes);
    toast("Saved.");
  }

  #assignment(name: string): string {
    const isCounter = this.table.columns.some((column) => column.name === name && column.counter);
    return `${quoteName(name)} = ${isCounter ? "counter_reset(?)" : "?"}`;
  }

  /** The condition by which a write finds the row. */
  #find(key: readonly Value[]): Statement {
    const condition = keyCondition(this.table);
    if (this.#place === "table") return [condition, key];
    // The statement finds a row that stands aside, but a subquery does not.
    const standsAside = `NOT EXISTS (SELECT 1 FROM ${quoteName(this.table.name)} AS t WHERE ${condition})`;
    return [`${condition} AND ${standsAside}`, [...key, ...key]];
  }

  /** Deletes the row if the user confirms. @returns whether the row was deleted */
  async remove(row: TableRow): Promise<boolean> {
    if (this.#isDeleting) return false;
    this.#isDeleting = true;
    try {
      const { table } = this;
      const doomed = { table, row, name: this.describe(row), reread: () => this.#reread(row) };
      if (!(await confirmDeletion(this.#client, doomed))) return false;
      const [condition, keys] = this.#find(row.key);
      await this.#write([`DELETE FROM ${quoteName(table.name)} AS t WHERE ${condition}`, keys]);
    } finally {
      this.#isDeleting = false;
    }
    toast("Row deleted.");
    return true;
  }

  /** Such as "id = 7". */
  describe({ key }: TableRow): string {
    return keyText(keyOf(this.table), key);
  }

  async #one(statement: Statement): Promise<readonly Value[]> {
    const [row] = await this.#client.query(statement, { exact: true }).all();
    if (row === undefined) throw new Error(gone[this.#place]);
    return row;
  }

  /** @returns the rows of RETURNING */
  async #write(statement: Statement, changes?: Changes): Promise<Rows> {
    try {
      const { rows = [] } = await this.#client.execute(statement, {
        mustChange: true,
        exact: true,
      });
      this.#written();
      return rows;
    } catch (error) {
      if (!(error instanceof PatinaError)) throw error;
      // SQLite's message names no column.
      const rules = this.table.references
        .filter(({ columns }) => columns.some((name) => (changes?.get(name) ?? null) !== null))
        .map((one) => `${one.columns.join(", ")} must be in ${targetText(one)}`);
      if (error.message.startsWith("FOREIGN KEY") && rules.length > 0)
        throw new Error(`${error.message}: ${rules.join("; ")}`, { cause: error });
      if (error.code !== "nothing_changed") throw error;
      throw new Error(`No row was changed. ${unchanged[this.#place]}`, { cause: error });
    }
  }
}

function keyText(names: readonly string[], key: readonly Value[]): string {
  return key.map((value, i) => `${names[i]} = ${previewOf({ value })}`).join(", ");
}

/** A counter has one origin per node that has added to it. The newest is named. */
function describeOrigins(origins: readonly ValueOrigin[]): string {
  const last = origins.reduce((a, b) => (b.written_at > a.written_at ? b : a));
  const who = last.node ?? `actor ${last.actor_id.slice(0, 8)}`;
  const verb = origins.length > 1 ? "Last changed" : "Written";
  return `${verb} by ${who}, ${ago(Date.parse(last.written_at))} (${localTime(last.written_at)})`;
}
