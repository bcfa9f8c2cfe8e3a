/**
 * Collects what local transactions change, for the node's history. Their records are appended just before the database
 * commits, and marked as committed just after. So a writer that is killed at any moment loses none.
 */
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Origin } from "../../../../core/crdt/origin.ts";
import { counterBase, originsOf, type Row } from "../../../../core/crdt/row.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import type { RowChange } from "../capture/row-changes.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { pieceBytes } from "./format.ts";
import type { HistoryFiles } from "./history-files.ts";
import type { RecordedActor, RecordedRow, WriteSource } from "./records.ts";
import { type ChangedRow, writeRow, writesColumn } from "./row-codec.ts";
import type { PendingTable, PendingTransaction } from "./segment-encoder.ts";
import { StatementFilter } from "./statement-filter.ts";

export interface RecorderOptions {
  readonly files: HistoryFiles;
  readonly actorOf: (actor: ActorId) => RecordedActor;
  readonly headOf: (actor: ActorId) => number;
  /** The replicated tables. The map is a new object after each change of the schema. */
  readonly plans: () => ReadonlyMap<string, TablePlan>;
}

export class HistoryRecorder {
  readonly files: HistoryFiles;
  readonly #options: RecorderOptions;
  readonly #filter = new StatementFilter();
  /** The transactions that the next commit makes durable. */
  #pending: PendingTransaction[] = [];
  /** The tables of the current transaction, and the encoded rows of the last table that are not in its `pieces` yet. */
  #tables: PendingTable[] = [];
  readonly #rows = new Writer(4096);
  /** How many more bytes of rows the current transaction may record. */
  #room = 0;

  constructor(options: RecorderOptions) {
    this.files = options.files;
    this.#options = options;
  }

  /** Call before the rows of a transaction. They come table by table. */
  begin(): void {
    this.#tables = [];
    this.#rows.reset();
    this.#room = this.files.maxTransactionBytes;
  }

  /**
   * Call before the row is merged, which overwrites its `before`.
   * @param stored for a row with counters that is deleted or reset: its state until now
   */
  changed(plan: TablePlan, row: RowChange, stored: Row | null): void {
    if (row.alive && row.aliveBefore && !row.born) {
      if (row.values.some((_, i) => writesColumn(row, i)))
        this.add(plan, "update", updated(row, stored));
      return;
    }
    const { key, before, values } = row;
    if (row.alive) this.add(plan, row.aliveBefore ? "replace" : "insert", { key, before, values });
    else if (stored !== null) this.add(plan, "delete", deleted(row, stored));
    else if (row.aliveBefore) this.add(plan, "delete", { key, before, values });
  }

  add(plan: TablePlan, type: RecordedRow["type"], row: ChangedRow): void {
    const table = this.#tableOf(plan);
    if (type === "insert") table.inserted++;
    else if (type === "delete") table.deleted++;
    else table.updated++;
    if (!table.isRecorded) return;
    const start = this.#rows.length;
    writeRow(this.#rows, type, row);
    this.#room -= this.#rows.length - start;
    if (this.#room < 0) {
      this.#rows.rewind(start);
      table.isRecorded = false;
    } else if (this.#rows.length >= pieceBytes) this.#endPiece();
  }

  /** Call when the transaction has become a version. */
  end(
    { actor, version, hlc }: Pick<Origin, "actor" | "version" | "hlc">,
    wallMs: number,
    source: WriteSource,
  ): void {
    this.#endPiece();
    const tables = this.#tables;
    this.#pending.push({
      actor: this.#options.actorOf(actor),
      version,
      ms: Math.floor(wallMs),
      hlc,
      source: this.#filter.apply(source, tables, this.#options.plans()),
      tables,
    });
    this.#tables = [];
  }

  /** Call after a rollback, once the store knows its versions again. */
  rolledBack(): void {
    const { headOf } = this.#options;
    this.#pending = this.#pending.filter(({ actor, version }) => version <= headOf(actor.actor));
    this.files.takeBack();
  }

  committing(): void {
    this.files.append(this.#pending);
  }

  committed(): void {
    if (this.#pending.length > 0) this.#pending = [];
    this.files.confirm();
  }

  #tableOf(plan: TablePlan): PendingTable {
    const last = this.#tables.at(-1);
    if (last?.plan === plan) return last;
    this.#endPiece();
    const isRecorded = plan.schema.noHistory !== true;
    const table = { plan, inserted: 0, updated: 0, deleted: 0, isRecorded, pieces: [] };
    this.#tables.push(table);
    return table;
  }

  #endPiece(): void {
    if (this.#rows.length === 0) return;
    this.#tables.at(-1)?.pieces.push(this.#rows.finish());
    this.#rows.reset();
  }
}

/** For the reset of a counter, also records the former base, so that a revert can tell concurrent resets from successive ones. */
function updated(row: RowChange, stored: Row | null): ChangedRow {
  const { key, before, values, assigned, whole } = row;
  const resets =
    stored && row.resets?.map((value, i) => ({ value, formerBase: counterBase(stored, i) }));
  return { key, before, values, assigned, whole, resets: resets ?? null };
}

/** Also records which writes the delete has seen, so that a revert can add the increments that were still in transit. */
export function deleted(
  { key, before }: Pick<ChangedRow, "key" | "before">,
  stored: Row,
): ChangedRow {
  const counted = new Map<ActorId, number>();
  for (const origin of originsOf(stored)) {
    // A cell that came by repair has no version number.
    const version = origin.version || Number.MAX_SAFE_INTEGER;
    counted.set(origin.actor, Math.max(version, counted.get(origin.actor) ?? 0));
  }
  return { key, before, values: [], counted };
}
