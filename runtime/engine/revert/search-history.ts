/** A member's part in a revert: it finds transactions in its own history, in slices of the main thread's time. */
import { VersionSet } from "../../../core/sync/version-set.ts";
import { TimeSlice } from "../../base/process/time-slice.ts";
import { ServiceError } from "../service/node-service.ts";
import {
  type HistorySearch,
  maxRevertedRows,
  type SearchResult,
  tooManyRows,
} from "../service/revert/questions.ts";
import type { HistoryReader } from "../store/history/history-reader.ts";
import {
  HistoryLostError,
  type RecordedRow,
  type RecordedTransaction,
} from "../store/history/records.ts";
import { fromBackup, type HistoryPage } from "../store/revert/jobs.ts";
import type { DiscardedWrites } from "./discarded-writes.ts";
import { KeyFilter, rowText } from "./key-filter.ts";
import { PageWriter } from "./page-writer.ts";
import { idIn } from "./transaction-ranges.ts";

/** The node that reverts holds the pages of all members in memory. */
const maxBytes = 64 * 2 ** 20;
/** Beyond this many updates after the period, a row's last few are enough to show that it has been changed since. */
const maxLaterUpdates = 50_000;
const lastFew = 4;

export interface Searcher {
  readonly reader: HistoryReader;
  readonly idOf: (transaction: RecordedTransaction) => string;
  /** The region of the member that asks. */
  readonly region: string;
  readonly discarded: DiscardedWrites;
}

/** Chooses the transactions and rows that a search returns. */
interface Selector {
  takes(transaction: RecordedTransaction): boolean;
  /** @param table its id */
  concerns?(table: string): boolean;
  takesRow?(row: RecordedRow, transaction: RecordedTransaction): boolean;
}

/** @throws ServiceError */
export async function searchHistory(
  { reader, idOf, region, discarded }: Searcher,
  search: HistorySearch,
): Promise<Omit<SearchResult, "page" | "more"> & { readonly pages: HistoryPage[] }> {
  const selector = selectorOf(search, idOf);
  const period = search.type === "period" || search.type === "rows" ? search : null;
  const [pages, slice] = [new PageWriter(idOf), new TimeSlice()];
  const found = { rows: 0, elsewhere: 0, discarded: 0, firstMs: Infinity, lastMs: -Infinity };
  let unrecorded: string | null = null;
  try {
    for (const transaction of reader.steps(period ?? {})) {
      if (slice.isOver) await slice.next();
      if (transaction === null || !selector.takes(transaction)) continue;
      if ((transaction.region ?? region) !== region) {
        found.elsewhere++;
        continue;
      }
      if (await discarded.has(transaction)) {
        found.discarded++;
        continue;
      }
      found.firstMs = Math.min(found.firstMs, transaction.ms);
      found.lastMs = Math.max(found.lastMs, transaction.ms);
      for (const { table, isRecorded } of transaction.tables)
        if (!isRecorded && selector.concerns?.(table.id) !== false)
          unrecorded ??= `has not recorded all that ${idOf(transaction)} wrote to table ${table.name}`;
      for (const row of transaction.rows()) {
        if (slice.isOver) await slice.next();
        if (selector.takesRow?.(row, transaction) === false) continue;
        pages.add(transaction, row);
        if (++found.rows > 4 * maxRevertedRows || pages.totalBytes > maxBytes) throw tooManyRows();
      }
    }
  } catch (error) {
    if (!(error instanceof HistoryLostError)) throw error;
    throw new ServiceError("refused", error.message, { hint: fromBackup });
  }
  const lacks = unrecorded ?? whatIsMissing(reader, period, found);
  const fromMs = Number.isFinite(reader.fromMs) ? reader.fromMs : null;
  const completeFromMs =
    unrecorded !== null || fromMs === null
      ? null
      : Math.max(
          lacks === null || reader.isFirst ? 0 : fromMs,
          ...reader.gaps.map(({ toMs }) => toMs),
        );
  const skipped = { elsewhere: found.elsewhere, discarded: found.discarded };
  const actors = [...reader.actors];
  return { pages: pages.finish(), lacks, fromMs, completeFromMs, actors, ...skipped };
}

/** @param found without a period, only gaps between the transactions that were found matter */
function whatIsMissing(
  reader: HistoryReader,
  period: { readonly sinceMs?: number } | null,
  found: { readonly firstMs: number; readonly lastMs: number },
): string | null {
  const time = (ms: number): string => new Date(ms).toISOString();
  const gap = reader.gaps.find(
    ({ fromMs, toMs }) => period !== null || (toMs > found.firstMs && fromMs < found.lastMs),
  );
  if (gap !== undefined) return `has no history from ${time(gap.fromMs)} to ${time(gap.toMs)}`;
  if (period === null || reader.covers(period)) return null;
  return Number.isFinite(reader.fromMs)
    ? `has no history from before ${time(reader.fromMs)}`
    : "keeps no history";
}

function selectorOf(search: HistorySearch, idOf: Searcher["idOf"]): Selector {
  switch (search.type) {
    case "period":
      // Reverts are skipped. Otherwise a second run of the same command would revert the first.
      return {
        takes: ({ token, reverts }) => reverts === null && (search.token ?? token) === token,
      };
    case "versions": {
      const versions = VersionSet.of(search.ranges);
      return { takes: ({ actor, version }) => versions.has(actor, version) };
    }
    case "named":
      return {
        takes: (one) =>
          search.ranges.some(
            (range) =>
              one.version >= range.from &&
              one.version <= range.to &&
              idOf(one) === idIn(range, one.version),
          ),
      };
    case "rows":
      return rowSelector(search);
  }
}

function rowSelector({ keys, tables, lastMs }: HistorySearch & { type: "rows" }): Selector {
  const filter = new KeyFilter(keys);
  const columnsOf = new Map(tables);
  const later = new Map<string, number>();
  let laterUpdates = 0;
  return {
    takes: (transaction) => transaction.tables.some(({ table }) => columnsOf.has(table.id)),
    concerns: (table) => columnsOf.has(table),
    takesRow({ table, type, key, after }, { ms, reverts }) {
      const columns = columnsOf.get(table.id);
      if (columns === undefined) return false;
      const text = rowText(table.id, key);
      if (!filter.mayHave(text)) return false;
      if (type !== "update" || reverts !== null) return true;
      const isWritten = table.columns.some(
        ({ id }, i) => after?.[i] !== undefined && (columns?.includes(id) ?? true),
      );
      if (!isWritten || ms <= lastMs) return isWritten;
      const count = (later.get(text) ?? 0) + 1;
      later.set(text, count);
      return ++laterUpdates <= maxLaterUpdates || count <= lastFew;
    },
  };
}
