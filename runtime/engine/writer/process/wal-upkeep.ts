/**
 * Decides when to checkpoint the write-ahead log. A checkpoint syncs both files, which stops the writer
 * for 5 to 10 ms. So a busy writer does it seldom, and has the log synced on another thread first.
 */
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { thresholds } from "../../../base/process/thresholds.ts";

type WalFile = Pick<
  SqliteStore["file"],
  "walBytes" | "walPagesLeft" | "syncWalSoon" | "checkpointWal"
>;

export class WalUpkeep {
  readonly #file: WalFile;
  #isDue = false;

  constructor(file: WalFile) {
    this.#file = file;
  }

  /** Whether the log is being synced for a checkpoint, which the next call of `run` makes. */
  get isDue(): boolean {
    return this.#isDue;
  }

  /** @param dirty whether anything was written since the last call */
  run(dirty: boolean): void {
    const file = this.#file;
    const mayStop = this.#isDue || !dirty;
    this.#isDue = false;
    const bytes = file.walBytes();
    if (bytes <= thresholds.walCopyBytes) return;
    if (mayStop) file.checkpointWal({ maxBytes: thresholds.walRestartBytes, waitMs: 20 });
    else {
      file.syncWalSoon();
      // The file keeps its size when the log restarts, so its size does not show how much is new.
      this.#isDue =
        bytes > thresholds.walRestartBytes || file.walPagesLeft() >= thresholds.walCopyPages;
    }
  }
}
