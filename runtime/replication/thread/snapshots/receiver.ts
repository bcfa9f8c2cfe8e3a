/** Runs the snapshot receiver, which downloads into a file beside the database. */
import { appendFile, rename, rm, writeFile } from "node:fs/promises";
import type { Address } from "../../../../core/base/ids.ts";
import { TransferReceiver, type ReceiverEffect } from "../../../../core/snapshot/receiver.ts";
import type { SnapshotPart } from "../../../../core/snapshot/transfer.ts";
import { mark } from "../../../process/marks.ts";
import { requireFreeSpace } from "../../../store/file/disk-space.ts";
import { sendEffect, type TransferHost, windowBytes } from "./transfer.ts";

export interface ReceiverHost extends TransferHost {
  /** Reports progress in readable form. */
  readonly progress: (what: string) => void;
  /** Called when the snapshot is complete in this file. @param digest the sender's checksum, in hex */
  readonly taken: (from: Address, path: string, digest: string) => void;
}

export class SnapshotReceiver {
  readonly #host: ReceiverHost;
  readonly #partial: string;
  readonly #receiver = new TransferReceiver(windowBytes);
  /** Parts are written one after the other, off this thread: a ping must not wait for the disk. */
  #writing = Promise.resolve();

  constructor(host: ReceiverHost) {
    this.#host = host;
    this.#partial = `${host.dbPath}.snapshot-partial`;
  }

  /** Call about once a second while this node needs a snapshot. @param givers the peers to ask, best first */
  want(givers: readonly Address[]): void {
    void this.#run((nowMs, out) => this.#receiver.want(nowMs, givers, out));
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
  refuse(why: string): void {
    void this.#run((nowMs, out) => this.#receiver.refuse(nowMs, why, out));
  }

  async #run(work: (nowMs: number, out: ReceiverEffect[]) => void): Promise<void> {
    const [host, partial] = [this.#host, this.#partial];
    const effects: ReceiverEffect[] = [];
    work(host.nowMs(), effects);
    for (const effect of effects) {
      if (effect.type === "begin") {
        await writeFile(partial, "", { mode: 0o600 });
        requireFreeSpace(partial, effect.total);
      } else if (effect.type === "append") {
        await appendFile(partial, effect.bytes, { flush: effect.isLast });
      } else if (effect.type === "taken") {
        const path = `${host.dbPath}.snapshot`;
        await rename(partial, path);
        host.taken(effect.from, path, Buffer.from(effect.digest).toString("hex"));
      } else if (effect.type === "discard") await rm(partial, { force: true }).catch(() => {});
      else if (effect.type === "progress") host.progress(effect.what);
      else sendEffect(host, effect);
    }
  }
}
