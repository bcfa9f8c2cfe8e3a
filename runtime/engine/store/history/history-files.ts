/**
 * Manages the files (segments) of a node's history of writes: begins new ones, and deletes old ones by age and by size. A write
 * never fails because of its history. A period that cannot be recorded is marked as a gap.
 */
import { existsSync, mkdirSync, rmSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import type { ActorId } from "../../../../core/base/ids.ts";
import { nodeFolderMode } from "../file/private-files.ts";
import { syncFolder } from "../file/sync.ts";
import { headerBytes, type SegmentHeader, segmentPath, segmentsIn } from "./format.ts";
import { recoverSegment } from "./recover-segment.ts";
import type { PendingTransaction } from "./segment-encoder.ts";
import { headerOf } from "./segment-reader.ts";
import { SegmentWriter } from "./segment-writer.ts";

export interface HistoryBounds {
  readonly keptMs: number;
  readonly maxBytes: number;
}

export interface HistoryFilesOptions extends HistoryBounds {
  readonly folder: string;
  /** The actors under which the node writes now. */
  readonly actors: () => readonly ActorId[];
  readonly headOf: (actor: ActorId) => number;
  readonly now: () => number;
}

/** A segment is deleted whole, so it has at most this share of the time, and about this share of the size. */
const segmentShare = 1 / 64;
/** A reader holds the transactions of one segment in memory. */
const maxSegmentBytes = 4 * 2 ** 20;
/** One transaction must not displace all others. Its rows also wait in memory for the commit. */
const transactionShare = 1 / 4;
/** The history's largest share of the disk space that would be free without it. The database needs the space more. */
const diskShare = 1 / 4;
/** After a failure, the files are left alone for this long. */
const retryMs = 1000;

interface Segment {
  readonly number: number;
  /** Null if it is damaged. */
  readonly header: SegmentHeader | null;
}

type Beginning = Pick<SegmentHeader, "fromMs" | "isFirst">;

export class HistoryFiles {
  /** Why nothing is recorded at the moment; null if all is well. */
  failure: string | null = null;
  readonly #options: HistoryFilesOptions;
  /** The segments before the current one, the oldest first, and their total size. */
  readonly #closed: Segment[] = [];
  #closedBytes = 0;
  /** Null after a failure. */
  #current: SegmentWriter | null = null;
  #number = 0;
  /** How the next segment begins. */
  #next: Beginning;
  /** The history's size limit: the configured one, or less if the disk was short of space when the segment began. */
  #maxBytes: number;
  /** For each actor, the version up to which the current segment accounts for its versions. */
  readonly #heads = new Map<ActorId, number>();
  /** Whether frames wait for `confirm`. */
  #isAppended = false;
  /** Whether transactions are missing since the last segment. */
  #hasGap = false;
  #isLoaded = false;
  #failedMs = -Infinity;

  /** Call before the store writes a version. */
  constructor(options: HistoryFilesOptions) {
    const { actors, headOf, now } = options;
    this.#options = options;
    this.#maxBytes = options.maxBytes;
    this.#next = { fromMs: now(), isFirst: actors().every((actor) => headOf(actor) === 0) };
    this.#attempt(() => this.#beginSegment());
  }

  get maxTransactionBytes(): number {
    return this.#maxBytes * transactionShare;
  }

  get bytes(): number {
    return this.#closedBytes + (this.#current?.header.end ?? 0);
  }

  /** Call before every commit of the database, with the transactions in it that are to be recorded. */
  append(transactions: readonly PendingTransaction[]): void {
    const segment = this.#current;
    if (segment !== null) {
      this.#attempt(() => {
        for (const transaction of transactions) {
          segment.transaction(transaction);
          this.#heads.set(transaction.actor.actor, transaction.version);
        }
        this.#encodeHeads(segment);
        this.#isAppended = transactions.length > 0 || segment.encoder.out.length > 0;
        segment.flush();
      });
    }
    if (this.#current === null && transactions.length > 0) this.#hasGap = true;
  }

  /** Call after the commit. */
  confirm(): void {
    const segment = this.#current;
    if (segment === null) {
      if (Math.abs(this.#options.now() - this.#failedMs) >= retryMs)
        this.#attempt(() => this.#beginSegment());
    } else if (this.#isAppended) {
      this.#attempt(() => {
        segment.confirm();
        this.#isAppended = false;
        if (this.#isFull(segment.header, segment.header.lastMs)) this.#beginSegment();
        this.#trim();
      });
    }
  }

  /** Call after a rollback. A new segment begins, since this one has numbered texts and tables in frames that are now dropped. */
  takeBack(): void {
    if (!this.#isAppended) return;
    this.#isAppended = false;
    this.#attempt(() => this.#beginSegment());
  }

  /** Deletes what is too old, and tries again after a failure. Call at least once a minute, between transactions. */
  expire(): void {
    const nowMs = this.#options.now();
    const isOld = ({ header }: Segment): boolean =>
      header !== null && header.firstMs > 0 && header.firstMs <= nowMs - this.#options.keptMs;
    this.#attempt(() => {
      if (this.#current === null || this.#isFull(this.#current.header, nowMs)) this.#beginSegment();
    });
    // A full disk may keep the next segment from beginning, but not the old ones from going.
    this.#attempt(() => {
      // A wrong clock may have dated earlier segments later.
      for (let old = this.#closed.findLastIndex(isOld); old >= 0; old--) this.#delete(0);
      this.#trim();
    });
  }

  /** Deletes the whole history. Call between transactions. @throws if a file cannot be deleted */
  erase(): void {
    this.#endSegment();
    if (this.#hasGap || this.#closed.some(({ header }) => header?.lastMs !== 0))
      this.#next = { fromMs: this.#options.now(), isFirst: false };
    eraseHistory(this.#options.folder);
    this.#closed.length = 0;
    this.#closedBytes = 0;
    this.#hasGap = false;
    this.#attempt(() => this.#beginSegment());
  }

  close(): void {
    this.#endSegment();
  }

  /** Finds the segments of earlier runs, and whether the last of them lacks versions. */
  #load(): void {
    const { folder, actors, headOf } = this.#options;
    const numbers = segmentsIn(folder);
    const last = numbers.at(-1);
    if (last !== undefined) {
      const heads = recoverSegment(segmentPath(folder, last), headOf);
      const headers = numbers.map((number) => headerOf(segmentPath(folder, number)));
      numbers.forEach((number, i) => this.#add({ number, header: headers[i] ?? null }));
      this.#number = last;
      const isLacking = (actor: ActorId): boolean => headOf(actor) > (heads.get(actor) ?? 0);
      this.#hasGap ||= [...actors(), ...heads.keys()].some(isLacking);
    }
    this.#isLoaded = true;
  }

  #isFull({ end, firstMs }: SegmentHeader, nowMs: number): boolean {
    if (end >= Math.min(maxSegmentBytes, this.#maxBytes * segmentShare)) return true;
    return firstMs > 0 && Math.abs(nowMs - firstMs) >= this.#options.keptMs * segmentShare;
  }

  /** Call while all the store's versions are committed. */
  #beginSegment(): void {
    const { folder, maxBytes, now } = this.#options;
    if (!this.#isLoaded) this.#load();
    this.#endSegment();
    mkdirSync(folder, { recursive: true, mode: nodeFolderMode });
    const { bavail, bsize } = statfsSync(folder);
    this.#maxBytes = Math.min(maxBytes, (bavail * bsize + this.bytes) * diskShare);
    const header = { ...this.#next, firstMs: 0, lastMs: 0, end: headerBytes };
    const segment = new SegmentWriter(segmentPath(folder, ++this.#number), header, "wx");
    try {
      if (this.#hasGap) {
        segment.encoder.gap({ fromMs: header.fromMs - 1, toMs: now() });
        segment.include(now());
      }
      this.#heads.clear();
      this.#encodeHeads(segment);
      segment.flush();
      segment.confirm();
    } catch (error) {
      segment.close();
      rmSync(segmentPath(folder, this.#number--));
      throw error;
    }
    this.#current = segment;
    this.#hasGap = false;
    this.failure = null;
    // Delete the previous segment if it is empty, or each restart would leave a file.
    if (this.#closed.at(-1)?.header?.lastMs === 0) this.#delete(this.#closed.length - 1);
  }

  #endSegment(): void {
    const segment = this.#current;
    if (segment === null) return;
    this.#current = null;
    this.#add({ number: this.#number, header: segment.header });
    segment.close();
  }

  #encodeHeads({ encoder }: SegmentWriter): void {
    for (const actor of this.#options.actors()) {
      const head = this.#options.headOf(actor);
      if (head === this.#heads.get(actor)) continue;
      encoder.head(actor, head);
      this.#heads.set(actor, head);
    }
  }

  #add(segment: Segment): void {
    const { header } = segment;
    this.#closed.push(segment);
    if (header === null) return;
    this.#closedBytes += header.end;
    const { fromMs, isFirst, lastMs } = header;
    this.#next = lastMs === 0 ? { fromMs, isFirst } : { fromMs: lastMs + 1, isFirst: false };
  }

  #trim(): void {
    while (this.bytes > this.#maxBytes && this.#closed.length > 0) this.#delete(0);
  }

  #delete(index: number): void {
    const { number, header } = this.#closed[index] as Segment;
    rmSync(segmentPath(this.#options.folder, number), { force: true });
    this.#closed.splice(index, 1);
    this.#closedBytes -= header?.end ?? 0;
  }

  /** An error of the file system ends the current segment. */
  #attempt(work: () => void): void {
    try {
      work();
    } catch (error) {
      const { errno, code, message } = error as NodeJS.ErrnoException;
      if (errno === undefined && code === undefined) throw error;
      this.failure = message;
      this.#failedMs = this.#options.now();
      this.#hasGap ||= this.#isAppended;
      this.#isAppended = false;
      this.#endSegment();
      const last = this.#closed.at(-1);
      if (last?.header)
        SegmentWriter.markFailed(segmentPath(this.#options.folder, last.number), last.header);
    }
  }
}

/** Deletes a history so that no power loss brings it back. */
export function eraseHistory(folder: string): void {
  if (!existsSync(folder)) return;
  rmSync(folder, { recursive: true });
  syncFolder(dirname(folder));
}
