/**
 * Tracks how much of a SQLite write-ahead log has been synced, so that a simulated power loss can drop the rest. SQLite writes the
 * real file by itself, so its commits are found by reading the headers of the new frames (sqlite.org/fileformat2.html, section 4).
 */
import { closeSync, ftruncateSync, openSync, readSync } from "node:fs";
import type { Rng } from "../../../../core/base/rng.ts";
import { drawLoss } from "./unsynced-file.ts";

const logHeaderBytes = 32;
const frameHeaderBytes = 24;
const header = Buffer.alloc(logHeaderBytes);

/** What has happened to a log. `restarted`: the commit is the first after a new header. */
export type Growth = "none" | "committed" | "restarted";

export class WriteAheadLog {
  /** Changes when the log restarts. Null while the file has no header. */
  #salt: bigint | null = null;
  #frameBytes = 0;
  /** The byte offset at which the last commit ends. */
  #end = 0;
  #syncedEnd = 0;

  get frames(): number {
    return this.#end === 0 ? 0 : (this.#end - logHeaderBytes) / this.#frameBytes;
  }

  /** Reads what has been added since the last call. */
  follow(file: number): Growth {
    const salt = saltOf(file);
    if (salt !== this.#salt) {
      // SQLite restarts a log only when the database has all of its frames.
      this.#salt = salt;
      this.#frameBytes = frameHeaderBytes + header.readUInt32BE(8);
      this.#end = this.#syncedEnd = 0;
    }
    if (salt === null) return "none";
    const before = this.#end;
    for (let at = Math.max(before, logHeaderBytes); ; at += this.#frameBytes) {
      if (readSync(file, header, 0, frameHeaderBytes, at) < frameHeaderBytes) break;
      if (header.readBigUInt64BE(8) !== salt) break;
      const isCommit = header.readUInt32BE(4) !== 0;
      if (isCommit) this.#end = at + this.#frameBytes;
    }
    if (this.#end === before) return "none";
    return before === 0 ? "restarted" : "committed";
  }

  sync(): void {
    this.#syncedEnd = this.#end;
  }

  /** SQLite ignores all that follows the first frame with a wrong checksum, so a hole is as good as the end of the file. */
  lose(path: string, rng: Rng): void {
    const loss = drawLoss(rng);
    if (loss === "nothing" || this.#syncedEnd === this.#end) return;
    const file = openSync(path, "r+");
    try {
      // A connection outside the simulation has checkpointed the log.
      if (saltOf(file) !== this.#salt) return;
      const from = Math.max(this.#syncedEnd, logHeaderBytes);
      const keptFrames = loss === "all" ? 0 : rng.below((this.#end - from) / this.#frameBytes);
      ftruncateSync(file, from + keptFrames * this.#frameBytes);
    } finally {
      closeSync(file);
    }
  }
}

/** Leaves the log's header in `header`. */
function saltOf(file: number): bigint | null {
  const isWhole = readSync(file, header, 0, logHeaderBytes, 0) === logHeaderBytes;
  return isWhole ? header.readBigUInt64BE(16) : null;
}
