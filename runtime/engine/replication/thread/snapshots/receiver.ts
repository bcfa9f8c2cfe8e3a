/** Downloads a peer's snapshot into a file beside the database, for a node that must be rebuilt. `core/snapshot` has the protocol. */
import { existsSync, statSync } from "node:fs";
import { appendFile, rename, rm, writeFile } from "node:fs/promises";
import type { Address } from "../../../../../core/base/ids.ts";
import { TransferReceiver, type ReceiverEffect } from "../../../../../core/snapshot/receiver.ts";
import type { SnapshotPart } from "../../../../../core/snapshot/transfer.ts";
import { mark } from "../../../../base/process/marks.ts";
import { requireFreeSpace } from "../../../store/file/disk-space.ts";
import { downloadFiles } from "../../../writer/rebuild/database-files.ts";
import {
  type DownloadNote,
  readDownloadNote,
  writeDownloadNote,
} from "../../../writer/rebuild/download-note.ts";
import { sendEffect, type TransferHost, windowBytes } from "./transfer.ts";

/** A node that has needed no snapshot for this long after its start drops the one that it was receiving before. */
const unneededMs = 600_000;

export interface ReceiverHost extends TransferHost {
  /** Reports progress in readable form. */
  readonly progress: (what: string) => void;
  /** The name in the certificate of a peer that has sent a part. */
  readonly nameOf: (peer: Address) => string;
  /** Called when the snapshot is complete in this file. @param digest the sender's checksum, in hex */
  readonly taken: (from: Address, path: string, digest: string, name: string) => void;
}

export class SnapshotReceiver {
  readonly #host: ReceiverHost;
  readonly #partial: string;
  readonly #receiver = new TransferReceiver(windowBytes);
  /** Parts are written one after the other, off this thread: a ping must not wait for the disk. */
  #writing = Promise.resolve();
  /** The download from before a restart, until it is resumed or dropped. */
  #earlier: DownloadNote | null;
  readonly #startedMs: number;
  #purpose = "";

  constructor(host: ReceiverHost) {
    this.#host = host;
    this.#partial = `${host.dbPath}.snapshot-partial`;
    this.#earlier = readDownloadNote(host.dbPath);
    this.#startedMs = host.nowMs();
  }

  /** Call about once a second while this node needs no snapshot. */
  idle(): void {
    if (this.#earlier === null || this.#host.nowMs() - this.#startedMs < unneededMs) return;
    this.#earlier = null;
    this.#writing = this.#discard();
  }

  /**
   * Call about once a second while this node needs a snapshot. `sick` lists the peers that may be dead or are stalled, and
   * `isSecond` says that this snapshot is to confirm another.
   * @param givers the peers to ask, best first
   * @param purpose identifies the database and the purge; a download from before a restart resumes only for the same purpose.
   */
  want(
    givers: readonly Address[],
    purpose = "",
    sick: readonly Address[] = [],
    isSecond = false,
  ): void {
    this.#purpose = purpose;
    if (this.#earlier?.purpose === purpose) this.#resume(this.#earlier);
    this.#earlier = null;
    void this.#run((nowMs, out) => this.#receiver.want(nowMs, givers, out, sick, isSecond));
  }

  expects(from: Address): boolean {
    return this.#receiver.expects(from);
  }

  /** Call when the completed snapshot is not enough, through no fault of its sender. */
  wantAnother(): void {
    this.#receiver.wantAnother();
  }

  heard(from: Address, part: SnapshotPart): Promise<void> {
    if (!this.#receiver.expects(from)) return this.#writing;
    if (part.from >= windowBytes) mark("snapshot: later window");
    this.#writing = this.#writing
      .then(() => this.#run((nowMs, out) => this.#receiver.heard(nowMs, from, part, out)))
      .catch(({ message }: Error) =>
        this.#run((nowMs, out) => this.#receiver.failed(nowMs, from, part, message, out)),
      );
    return this.#writing;
  }

  /** Rejects the completed snapshot, so that another peer is asked. */
  refuse(why: string, from?: Address): void {
    void this.#run((nowMs, out) => this.#receiver.refuse(nowMs, why, out, from));
  }

  #resume({ from, id, digest, name = "" }: DownloadNote): void {
    const host = this.#host;
    const path = digest === undefined ? this.#partial : `${host.dbPath}.snapshot`;
    if (!existsSync(path)) return;
    const { size } = statSync(path);
    host.log("info", "resuming with the snapshot from before the restart", { from, bytes: size });
    this.#receiver.resume(host.nowMs(), from, id, digest === undefined ? size : null);
    if (digest !== undefined) host.taken(from, path, digest, name);
  }

  async #discard(): Promise<void> {
    for (const path of downloadFiles(this.#host.dbPath))
      await rm(path, { force: true }).catch(() => {});
  }

  async #run(work: (nowMs: number, out: ReceiverEffect[]) => void): Promise<void> {
    const [host, partial, purpose] = [this.#host, this.#partial, this.#purpose];
    const effects: ReceiverEffect[] = [];
    work(host.nowMs(), effects);
    for (const effect of effects) {
      if (effect.type === "begin") {
        await this.#discard();
        await writeFile(partial, "", { mode: 0o600 });
        requireFreeSpace(partial, effect.total);
        await writeDownloadNote(host.dbPath, { purpose, from: effect.from, id: effect.id });
      } else if (effect.type === "append") {
        await appendFile(partial, effect.bytes, { flush: effect.isLast });
      } else if (effect.type === "taken") {
        const path = `${host.dbPath}.snapshot`;
        await rename(partial, path);
        const digest = Buffer.from(effect.digest).toString("hex");
        const name = host.nameOf(effect.from);
        await writeDownloadNote(host.dbPath, { purpose, from: effect.from, id: 0, digest, name });
        host.taken(effect.from, path, digest, name);
      } else if (effect.type === "discard") await this.#discard();
      else if (effect.type === "progress") host.progress(effect.what);
      else sendEffect(host, effect);
    }
  }
}
