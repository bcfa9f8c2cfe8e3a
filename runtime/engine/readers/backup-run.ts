/**
 * Runs one backup of the database file. It gets its own process because its duration grows with the file: it must not delay
 * queries, and must never be moved or restarted as a query may be.
 */
import { ServiceError } from "../service/node-service.ts";
import { Child } from "../../base/process/child.ts";
import { GentleSync } from "../store/file/gentle-sync.ts";
import { noteBackupFile } from "../store/copies/backup-leftovers.ts";
import { partialOf } from "../store/copies/backup.ts";
import { errorOf } from "../service/result.ts";
import type { BackupOrigin } from "../store/copies/backup-origin.ts";
import type { ReaderAnswer, ReaderCommand } from "./messages.ts";

export class BackupRun {
  /** Rejects with a ServiceError if the backup fails. */
  readonly done: Promise<void>;
  readonly #child: Child<ReaderCommand, ReaderAnswer>;
  #why = new ServiceError("store_failed", "the backup process exited unexpectedly; try again");

  /** @param to a new file that receives a consistent copy of the database at `from`. */
  constructor(from: string, to: string, origin: BackupOrigin | null) {
    const { promise: ended, resolve: finish } = Promise.withResolvers<void>();
    let written = false;
    const cleanUp = noteBackupFile(from, to);
    this.#child = new Child<ReaderCommand, ReaderAnswer>({
      script: new URL("./main.ts", import.meta.url),
      frame: (answer) => {
        if (answer.type === "opened") return;
        if (answer.type === "error") this.#why = errorOf(answer.error);
        else written = true;
        this.#child.kill();
      },
      ended: () => finish(),
    });
    const sync = new GentleSync(partialOf(to), this.#child);
    this.#child.send({ type: "open", path: from });
    this.#child.send({ type: "backup", id: 1, path: to, origin });
    this.done = ended.then(async () => {
      sync.done();
      await cleanUp();
      if (!written) throw this.#why;
    });
  }

  /** @param why the error that `done` rejects with. */
  stop(why: ServiceError): void {
    this.#why = why;
    this.#child.kill();
  }
}
