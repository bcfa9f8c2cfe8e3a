/** Reads and writes single rows of a table, with the token's rights. */
import {
  type PatinaClient,
  PatinaError,
  type Value,
  type ValueOrigin,
} from "../../../runtime/client/client.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import type { Statement } from "../follow.ts";
import { ago } from "../format.ts";
import { previewOf } from "../grid.ts";
import type { Table } from "../session.ts";
import { bullets, confirmed, messageOf, toast } from "../widgets.ts";
import { keyCondition, keyOf, rowOf, rowQuery, type TableRow, valueQuery } from "./page-query.ts";
import { reachLines, reachQuery, targetText } from "./references.ts";

/** New values by column name. */
export type Changes = ReadonlyMap<string, Value>;

const gone = "The row no longer exists, or has another key.";

export class RowStore {
  readonly table: Table;
  readonly #client: PatinaClient;
  readonly #written: () => void;
  #isCounting = false;

  constructor(client: PatinaClient, table: Table, written: () => void) {
    this.#client = client;
    this.table = table;
    this.#written = written;
  }

  /** The row with its long values, which a page has only the start of. */
  async whole(row: TableRow): Promise<TableRow> {
    if (row.key.length === 0 || row.cells.every(({ size }) => size === undefined)) return row;
    return rowOf(this.table, await this.#one(rowQuery(this.table, row.key)));
  }

  async value({ key }: TableRow, column: string): Promise<Value> {
    return (await this.#one(valueQuery(this.table, key, column)))[0] ?? null;
  }

  /** Who wrote each column, as a sentence. Empty unless the table is replicated. */
  async origins({ key }: TableRow): Promise<ReadonlyMap<string, string>> {
    const { kind, name } = this.table;
    const all = kind === "replicated" ? await this.#client.origins(name, key) : [];
    const byColumn = Map.groupBy(all, ({ column }) => column);
    return new Map([...byColumn].map(([column, origins]) => [column, describeOrigins(origins)]));
  }

  async insert(values: Changes): Promise<void> {
    const names = [...values.keys()].map(quoteName);
    const rest =
      names.length === 0
        ? "DEFAULT VALUES"
        : `(${names.join(", ")}) VALUES (${names.map(() => "?").join(", ")})`;
    await this.#write(
      `INSERT INTO ${quoteName(this.table.name)} ${rest}`,
      [...values.values()],
      values,
    );
    toast("Row inserted.");
  }

  /** Writes only these columns, so that concurrent writes to the others survive. */
  async update({ key }: TableRow, changes: Changes): Promise<void> {
    const set = [...changes.keys()].map((name) => this.#assignment(name)).join(", ");
    const sql = `UPDATE ${quoteName(this.table.name)} AS t SET ${set} WHERE ${keyCondition(this.table)}`;
    await this.#write(sql, [...changes.values(), ...key], changes);
    toast("Saved.");
  }

  #assignment(name: string): string {
    const isCounter = this.table.columns.some((column) => column.name === name && column.counter);
    return `${quoteName(name)} = ${isCounter ? "counter_reset(?)" : "?"}`;
  }

  /** Asks first. @returns whether the row was deleted */
  async remove(row: TableRow): Promise<boolean> {
    const { name, kind } = this.table;
    const where = kind === "replicated" ? "on every node" : "on this node";
    const detail = `The row of ${name} with ${this.describe(row)} will be deleted ${where}. This cannot be undone.`;
    if (this.#isCounting) return false;
    this.#isCounting = true;
    const reach = await this.#reach(row);
    this.#isCounting = false;
    if (!(await confirmed("Delete this row?", [detail, bullets(reach)], "Delete"))) return false;
    await this.#write(
      `DELETE FROM ${quoteName(name)} AS t WHERE ${keyCondition(this.table)}`,
      row.key,
    );
    toast("Row deleted.");
    return true;
  }

  /** What a delete does to other rows, as sentences. Never throws. */
  async #reach({ key }: TableRow): Promise<string[]> {
    try {
      // The polled list may lack a table that was just created.
      const { tables, token } = await this.#client.tables();
      const query = reachQuery(tables, this.table, key);
      const lines =
        query === null
          ? []
          : reachLines(tables, await this.#client.query(query, { timeout: 10 }).all());
      return token.reads_all
        ? lines
        : [...lines, "Rows in tables that the token may not read are not counted."];
    } catch (error) {
      return [
        `Rows that refer to it may be deleted too, but could not be counted: ${messageOf(error)}`,
      ];
    }
  }

  /** Such as "id = 7". */
  describe({ key }: TableRow): string {
    const names = keyOf(this.table);
    return key.map((value, i) => `${names[i]} = ${previewOf({ value })}`).join(", ");
  }

  async #one(statement: Statement): Promise<readonly Value[]> {
    const [row] = await this.#client.query(statement, { exact: true }).all();
    if (row === undefined) throw new Error(gone);
    return row;
  }

  async #write(sql: string, parameters: readonly Value[], changes?: Changes): Promise<void> {
    try {
      await this.#client.execute(sql, parameters, { mustChange: true });
    } catch (error) {
      if (!(error instanceof PatinaError)) throw error;
      // SQLite's message names no column.
      const rules = this.table.references
        .filter(({ columns }) => columns.some((name) => (changes?.get(name) ?? null) !== null))
        .map((one) => `${one.columns.join(", ")} must be in ${targetText(one)}`);
      if (error.message.startsWith("FOREIGN KEY") && rules.length > 0)
        throw new Error(`${error.message}: ${rules.join("; ")}`, { cause: error });
      if (error.code !== "nothing_changed") throw error;
      throw new Error("No row was changed. It may have been deleted meanwhile.", { cause: error });
    }
    this.#written();
  }
}

/** A counter has one origin per node that has added to it. The newest is named. */
function describeOrigins(origins: readonly ValueOrigin[]): string {
  const last = origins.reduce((a, b) => (b.written_at > a.written_at ? b : a));
  const time = new Date(last.written_at);
  const who = last.node ?? `actor ${last.actor_id.slice(0, 8)}`;
  const verb = origins.length > 1 ? "Last changed" : "Written";
  return `${verb} by ${who}, ${ago(time.getTime())} (${time.toLocaleString("sv")})`;
}
