/** Searches this node's history of recent writes for a member that asks. It reads the files itself, in slices, without the writer. */
import { normaliseKey } from "../../../../core/crdt/key.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import { markOfActor } from "../../../client/wire/transaction-id.ts";
import { HistoryReader } from "../../store/history/history-reader.ts";
import {
  HistoryLostError,
  type RecordedRow,
  type RecordedTable,
  type RecordedTransaction,
} from "../../store/history/records.ts";
import { ServiceError } from "../node-service.ts";
import {
  type Cells,
  type FoundRow,
  type FoundTable,
  type FoundTransaction,
  type HistoryQuestion,
  type MemberHistory,
  newestFirst,
} from "./question.ts";

export interface Searcher {
  readonly database: string;
  /** The member's present actor. */
  readonly actor: string;
  /** The region of the member that asks. */
  readonly region: string;
}

/** After this long a member answers with what it has found, and says how far it got. */
export const searchMs = 7000;
/** About the most bytes of values in an answer. As JSON they take up to six times as much. */
const answerBytes = 1024 * 1024;
/** Longer texts and blobs are cut. */
const maxValueLength = 64 * 1024;
/** What a value takes besides its content. */
const valueBytes = 4;
/** The time is checked only once in this many rows, because reading the clock costs more than reading a row. */
const rowsPerStep = 256;

/** @throws ServiceError */
export async function searchHistory(
  searcher: Searcher,
  question: HistoryQuestion,
): Promise<MemberHistory> {
  const reader = new HistoryReader(searcher.database);
  if (reader.fromMs === Infinity) throw new ServiceError("refused", "it keeps no history");
  return await new Search(searcher, question, reader).run();
}

class Search {
  readonly #searcher: Searcher;
  readonly #question: HistoryQuestion;
  readonly #reader: HistoryReader;
  readonly #present: ReadonlySet<string>;
  readonly #readable: ReadonlySet<string> | null;
  readonly #slice = new TimeSlice();
  #room = answerBytes;
  #rowsRead = 0;

  constructor(searcher: Searcher, question: HistoryQuestion, reader: HistoryReader) {
    this.#searcher = searcher;
    this.#question = question;
    this.#reader = reader;
    this.#present = new Set(question.present);
    this.#readable = question.readable && new Set(question.readable);
  }

  async run(): Promise<MemberHistory> {
    const { sinceMs, untilMs = Infinity, before, limit, id } = this.#question;
    const reader = this.#reader;
    const period = { sinceMs, untilMs: Math.min(untilMs, before?.ms ?? Infinity) };
    const endMs = machineMs() + searchMs;
    const transactions: FoundTransaction[] = [];
    let [hasMore, isOutOfTime, searchedMs] = [false, false, Math.min(period.untilMs, Date.now())];
    for (const step of reader.steps(period)) {
      if (this.#slice.isOver) {
        await this.#slice.next();
        isOutOfTime = machineMs() > endMs;
        if (isOutOfTime) break;
      }
      if (step === null) continue;
      searchedMs = step.ms;
      const found = this.#mayMatch(step) ? await this.#examine(step) : null;
      if (found === null) continue;
      hasMore = transactions.length === limit || (transactions.length > 0 && this.#room < 0);
      if (hasMore) break;
      transactions.push(found);
      if (id !== undefined) break;
    }
    const isFound = id !== undefined && transactions.length > 0;
    return {
      transactions,
      hasMore,
      fromMs: isOutOfTime ? searchedMs : reader.fromMs,
      isFirst: reader.isFirst && !isOutOfTime,
      isComplete: isFound || (reader.covers(period) && !isOutOfTime),
      gaps: isFound ? [] : reader.gaps,
    };
  }

  #mayMatch(transaction: RecordedTransaction): boolean {
    const { token, id, before, table } = this.#question;
    if (token !== undefined && transaction.token !== token) return false;
    if (id !== undefined && transaction.version !== id.version) return false;
    if (id !== undefined && this.#markOf(transaction) !== id.mark) return false;
    if (before !== undefined && newestFirst(before, transaction) >= 0) return false;
    // Another region's table of that name has other rows.
    if (table !== undefined && this.#isForeign(transaction)) return false;
    return transaction.tables.some((one) => this.#isWanted(one.table));
  }

  #markOf({ actor }: RecordedTransaction): string | null {
    return markOfActor(actor, this.#searcher.actor);
  }

  /** The rows of regional tables never leave their region. */
  #isForeign({ region }: RecordedTransaction): boolean {
    return region !== null && region !== this.#searcher.region;
  }

  #mayRead({ id }: RecordedTable): boolean {
    return this.#readable?.has(id) ?? true;
  }

  #isWanted(table: RecordedTable): boolean {
    const wanted = this.#question.table;
    if (!this.#mayRead(table)) return false;
    if (wanted === undefined || table.id === wanted.id) return true;
    return !this.#present.has(table.id) && foldCase(table.name) === foldCase(wanted.name);
  }

  /**
   * Returns what the client may see of a transaction, or null if the search is for a key whose row the transaction did not change.
   */
  async #examine(transaction: RecordedTransaction): Promise<FoundTransaction | null> {
    const { key, unrecorded } = this.#question;
    const isShown = ({ id }: RecordedTable): boolean =>
      !this.#isForeign(transaction) && !unrecorded.includes(id);
    const wanted = transaction.tables.filter(({ table }) => this.#isWanted(table));
    const rows = await this.#rowsOf(transaction, wanted.map(({ table }) => table).filter(isShown));
    // A transaction that was not recorded in full may have changed the row.
    const isKnown = rows !== null && wanted.every(({ isRecorded }) => isRecorded);
    if (key !== undefined && rows?.size === 0 && isKnown) return null;
    const tables = transaction.tables
      .filter(({ table }) => this.#mayRead(table))
      .map(({ table, inserted, updated, deleted, isRecorded }): FoundTable => {
        const shown = rows?.get(table) ?? [];
        const [keys, columns] = shown.length === 0 ? [[], []] : [table.keys, table.columns];
        const counts = { inserted, updated, deleted };
        const isWhole = isRecorded && rows !== null && isShown(table);
        const { id, name } = table;
        return { id, name, keys, columns, ...counts, isRecorded: isWhole, rows: shown };
      });
    const mayTell = this.#maySeeStatements(transaction, isShown);
    const statements = mayTell ? transaction.statements() : null;
    for (const { sql, parameters } of statements ?? [])
      this.#room -= sql.length + sizeOf(Object.values(parameters));
    const { ms, hlc, actor, version, node, token } = transaction;
    const mark = this.#markOf(transaction);
    return { ms, hlc, actor, version, node, mark, token, statements, tables };
  }

  /** SQL text may reveal values of any table, so only its sender, or a client that may read all tables, is allowed to see it. */
  #maySeeStatements(
    { token, tables }: RecordedTransaction,
    isShown: (table: RecordedTable) => boolean,
  ): boolean {
    if (!tables.every(({ table }) => isShown(table) && this.#mayRead(table))) return false;
    return this.#readable === null || (token !== null && token === this.#question.reader);
  }

  /** @returns null if the rows are damaged, or were erased meanwhile */
  async #rowsOf(
    transaction: RecordedTransaction,
    tables: readonly RecordedTable[],
  ): Promise<Map<RecordedTable, FoundRow[]> | null> {
    const { key, rows: most } = this.#question;
    const found = new Map<RecordedTable, FoundRow[]>();
    let left = key === undefined ? most : 1;
    if (left === 0 || tables.length === 0) return found;
    try {
      for (const row of transaction.rows()) {
        if (++this.#rowsRead % rowsPerStep === 0 && this.#slice.isOver) await this.#slice.next();
        if (!tables.includes(row.table) || (key !== undefined && !hasKey(row, key))) continue;
        const list = found.get(row.table) ?? [];
        found.set(row.table, list);
        list.push(this.#shown(row));
        if (--left === 0 || this.#room < 0) break;
      }
    } catch (error) {
      if (!(error instanceof HistoryLostError)) throw error;
      this.#reader.gaps.push({ fromMs: transaction.ms, toMs: transaction.ms });
      return null;
    }
    return found;
  }

  #shown({ type, key, before, after }: RecordedRow): FoundRow {
    let isCut = false;
    const shortened = (value: Value): Value => {
      const isLong = lengthOf(value) > maxValueLength;
      isCut ||= isLong;
      const kept = isLong ? beginningOf(value as string | Uint8Array) : value;
      this.#room -= sizeOf([kept]);
      return kept;
    };
    const cellsOf = (values: RecordedRow["before"]): Cells | null =>
      values?.flatMap((value, i) =>
        value === undefined ? [] : [[i, shortened(value)] as const],
      ) ?? null;
    const shown = { key: key.map(shortened), before: cellsOf(before), after: cellsOf(after) };
    return { type, ...shown, isCut };
  }
}

function hasKey({ table, key }: RecordedRow, wanted: readonly Value[]): boolean {
  return (
    key.length === wanted.length &&
    table.keys.every(({ affinity }, i) =>
      valuesEqual(key[i] as Value, normaliseKey(wanted[i] as Value, affinity)),
    )
  );
}

function lengthOf(value: Value): number {
  return typeof value === "string" || value instanceof Uint8Array ? value.length : 0;
}

function sizeOf(values: readonly Value[]): number {
  return values.reduce<number>((sum, value) => sum + valueBytes + lengthOf(value), 0);
}

function beginningOf(value: string | Uint8Array): Value {
  const part = value.slice(0, maxValueLength);
  return typeof part === "string" ? part.toWellFormed() : part;
}
