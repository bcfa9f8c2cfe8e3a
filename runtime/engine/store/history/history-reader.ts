/** Reads this node's history of writes from its files. Any process may do so, and none has to wait for the writer. */
import {
  headerBytes,
  historyFolderOf,
  type SegmentHeader,
  segmentPath,
  segmentsIn,
} from "./format.ts";
import type { HistoryGap, RecordedTransaction } from "./records.ts";
import { headerOf, SegmentReader } from "./segment-reader.ts";

/** A range of wall-clock times. Both ends are inclusive. */
export interface Period {
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

/** How many entries are read between two pauses. */
const entriesPerStep = 256;

/** A reader sees the transactions that had committed when the reader was created. */
export class HistoryReader {
  /** The node has recorded all that it wrote from this time on, apart from `gaps`. Infinity if it keeps no history. */
  readonly fromMs: number;
  /** The gaps in the periods that have been read so far. Damaged files count too. */
  readonly gaps: HistoryGap[] = [];
  /** The node's actors in the periods that have been read so far. */
  readonly actors = new Set<string>();
  /** Whether the node wrote nothing before `fromMs`. */
  readonly isFirst: boolean;
  /** The oldest first. */
  readonly #segments: readonly { readonly path: string; readonly header: SegmentHeader | null }[];

  /** @param database the path of the node's database */
  constructor(database: string) {
    const folder = historyFolderOf(database);
    this.#segments = segmentsIn(folder)
      .map((number) => segmentPath(folder, number))
      .map((path) => ({ path, header: headerOf(path) }));
    const oldest = this.#segments.findIndex(({ header }) => header !== null);
    this.#segments = this.#segments.slice(Math.max(0, oldest));
    this.fromMs = this.#segments[0]?.header?.fromMs ?? Infinity;
    this.isFirst = this.#segments[0]?.header?.isFirst === true;
  }

  /** Whether the history has all that the node wrote in a period. Call after that period has been read. */
  covers({ sinceMs = -Infinity }: Period): boolean {
    return (this.isFirst || this.fromMs <= sinceMs) && this.gaps.length === 0;
  }

  /** The transactions of a period, the newest first. */
  *transactions(period: Period = {}): Generator<RecordedTransaction> {
    for (const step of this.steps(period)) if (step !== null) yield step;
  }

  /** Like `transactions`, with a null wherever a thread that has other work may pause. */
  *steps({
    sinceMs = -Infinity,
    untilMs = Infinity,
  }: Period): Generator<RecordedTransaction | null> {
    const note = (gap: HistoryGap): void => {
      if (gap.toMs >= sinceMs && gap.fromMs <= untilMs) this.gaps.push(gap);
    };
    const last = this.#segments.findLast(({ header }) => header !== null)?.header;
    if (last?.hasFailed === true)
      note({ fromMs: Math.max(last.fromMs, last.lastMs), toMs: Date.now() });
    for (let i = this.#segments.length - 1; i >= 0; i--) {
      const { path, header } = this.#segments[i] as { path: string; header: SegmentHeader | null };
      if (header === null) {
        // The last one is just being created.
        if (i < this.#segments.length - 1) note(this.#periodAround(i));
        continue;
      }
      if (header.lastMs < sinceMs) continue;
      if (Math.min(header.fromMs - 1, header.firstMs) > untilMs) continue;
      const found: RecordedTransaction[] = [];
      let [end, readMs, count] = [headerBytes, header.firstMs, 0];
      for (const entry of new SegmentReader(path, header.end).entries()) {
        end = entry.end;
        if (entry.type === "gap") note(entry.gap);
        if (entry.type === "head") this.actors.add(entry.actor);
        if (entry.type === "transaction") {
          this.actors.add(entry.transaction.actor);
          readMs = entry.transaction.ms;
          if (readMs >= sinceMs && readMs <= untilMs) found.push(entry.transaction);
        }
        if (++count % entriesPerStep === 0) yield null;
      }
      if (end < header.end && header.lastMs > 0) note({ fromMs: readMs, toMs: header.lastMs });
      yield* found.reverse();
    }
  }

  /** What a segment without a header may have covered. */
  #periodAround(i: number): HistoryGap {
    const before = this.#segments.slice(0, i).findLast(({ header }) => header !== null)?.header;
    const after = this.#segments.slice(i).find(({ header }) => header !== null)?.header;
    return {
      fromMs: Math.max(before?.fromMs ?? 0, before?.lastMs ?? 0),
      toMs: after?.fromMs ?? Date.now(),
    };
  }
}
