/** Appends to one file (segment) of the history of writes. Nothing is synced: version numbers show what a power loss took. */
import { closeSync, ftruncateSync, openSync, writeFileSync, writeSync } from "node:fs";
import { ownerOnly } from "../file/private-files.ts";
import { headerBytes, pieceBytes, type SegmentHeader, writeHeader } from "./format.ts";
import { type PendingTransaction, SegmentEncoder } from "./segment-encoder.ts";

export class SegmentWriter {
  readonly encoder = new SegmentEncoder();
  /** The header as it was last confirmed, which is what readers see. */
  header: SegmentHeader;
  readonly #file: number;
  readonly #headerBytes = Buffer.alloc(headerBytes);
  /** What the header becomes with the frames that are not confirmed yet. */
  #firstMs: number;
  #lastMs: number;
  #end: number;

  /** @param header of a new segment, or what the header of an old one is to become */
  constructor(path: string, header: SegmentHeader, flags: "wx" | "r+") {
    this.#file = openSync(path, flags, ownerOnly);
    this.header = header;
    [this.#firstMs, this.#lastMs, this.#end] = [header.firstMs, header.lastMs, header.end];
  }

  /** Notes the time of a transaction or gap that is being appended. */
  include(ms: number): void {
    if (this.#firstMs === 0 || ms < this.#firstMs) this.#firstMs = ms;
    if (ms > this.#lastMs) this.#lastMs = ms;
  }

  transaction(transaction: PendingTransaction): void {
    this.include(transaction.ms);
    this.encoder.transaction(transaction);
    for (const { pieces } of transaction.tables) {
      for (const piece of pieces) {
        this.encoder.rows(piece);
        if (this.encoder.out.length >= pieceBytes) this.flush();
      }
    }
  }

  /** Writes what has been encoded. */
  flush(): void {
    const { out } = this.encoder;
    this.#write(out.view(), this.#end);
    this.#end += out.length;
    out.reset();
  }

  /** Tells readers that later transactions are not recorded. It needs no space, so it works on a full disk. */
  static markFailed(path: string, header: SegmentHeader): void {
    const bytes = Buffer.alloc(headerBytes);
    writeHeader(bytes, { ...header, hasFailed: true });
    try {
      writeFileSync(path, bytes, { flag: "r+" });
    } catch {
      // The next segment that can be written has the gap.
    }
  }

  /** Lets readers see what has been written. */
  confirm(): void {
    const { fromMs, isFirst } = this.header;
    const header = {
      fromMs,
      isFirst,
      firstMs: this.#firstMs,
      lastMs: this.#lastMs,
      end: this.#end,
    };
    writeHeader(this.#headerBytes, header);
    this.#write(this.#headerBytes, 0);
    this.header = header;
  }

  /** Drops what is not confirmed. */
  close(): void {
    try {
      ftruncateSync(this.#file, this.header.end);
    } catch {
      // Readers stop where the header says.
    }
    closeSync(this.#file);
  }

  #write(bytes: Uint8Array, at: number): void {
    for (let done = 0; done < bytes.length; )
      done += writeSync(this.#file, bytes, done, bytes.length - done, at + done);
  }
}
