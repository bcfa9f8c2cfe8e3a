/** Packs the transactions that a revert finds in this node's history into pages, each small enough for one answer to a peer. */
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { Writer } from "../../../core/wire/writer.ts";
import type { RecordedRow, RecordedTable, RecordedTransaction } from "../store/history/records.ts";
import { writeRecorded } from "../store/history/row-codec.ts";
import type { FoundTransaction, HistoryPage } from "../store/revert/jobs.ts";

/** Pages are kept small because the main thread converts each one to JSON without yielding. */
const pageBytes = 1024 * 1024;
/** About what a transaction takes without its rows. */
const transactionBytes = 256;

export class PageWriter {
  readonly #pages: HistoryPage[] = [];
  readonly #rows = new Writer(4096);
  #tables = new Map<RecordedTable, number>();
  #transactions: FoundTransaction[] = [];
  #bytes = 0;
  /** The transaction and the table of the rows in `#rows`. */
  #open: { of: RecordedTransaction; rows: [number, Uint8Array][]; table: RecordedTable } | null =
    null;
  readonly #idOf: (transaction: RecordedTransaction) => string;
  /** The size of all pages together. */
  totalBytes = 0;

  constructor(idOf: (transaction: RecordedTransaction) => string) {
    this.#idOf = idOf;
  }

  add(transaction: RecordedTransaction, row: RecordedRow): void {
    if (this.#open?.of !== transaction || this.#open.table !== row.table) this.#endRows();
    if (this.#bytes + this.#rows.length >= pageBytes) this.#endPage();
    if (this.#open?.of !== transaction) {
      const { actor, version, ms, hlc, reverts } = transaction;
      const [id, rows] = [this.#idOf(transaction), []];
      this.#transactions.push({ id, actor, version, ms, hlc, reverts, rows });
      this.#open = { of: transaction, rows, table: row.table };
      this.#count(transactionBytes + (reverts?.length ?? 0));
    }
    this.#open.table = row.table;
    writeRecorded(this.#rows, row);
  }

  finish(): HistoryPage[] {
    this.#endPage();
    return this.#pages;
  }

  #endRows(): void {
    if (this.#open === null || this.#rows.length === 0) return;
    const table = getOrAdd(this.#tables, this.#open.table, () => this.#tables.size);
    this.#count(this.#rows.length);
    this.#open.rows.push([table, this.#rows.finish()]);
    this.#rows.reset();
  }

  #endPage(): void {
    this.#endRows();
    if (this.#transactions.length > 0)
      this.#pages.push({ tables: [...this.#tables.keys()], transactions: this.#transactions });
    [this.#tables, this.#transactions, this.#bytes, this.#open] = [new Map(), [], 0, null];
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.totalBytes += bytes;
  }
}
