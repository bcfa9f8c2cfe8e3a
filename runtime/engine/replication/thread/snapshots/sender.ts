/** Serves snapshots to peers that must be rebuilt, from copies kept beside the database. `core/snapshot` has the protocol. */
import { open, rm, stat } from "node:fs/promises";
import type { Address } from "../../../../../core/base/ids.ts";
import {
  type Copy,
  TransferSender,
  type SenderEffect,
  type Window,
} from "../../../../../core/snapshot/sender.ts";
import { SystemRng } from "../../../../base/process/random.ts";
import { digestOf } from "../../../store/file/digest.ts";
import { requireFreeSpace } from "../../../store/file/disk-space.ts";
import { partBytes, sendEffect, type TransferHost, windowBytes } from "./transfer.ts";

export interface SenderHost extends TransferHost {
  readonly mayGive: () => boolean;
  /** Copies the database to a new file. @throws Error with the reason if it fails */
  readonly copy: (to: string) => Promise<void>;
}

export class SnapshotSender {
  readonly #host: SenderHost;
  readonly #sender: TransferSender;

  constructor(host: SenderHost) {
    this.#host = host;
    this.#sender = new TransferSender({
      mayGive: host.mayGive,
      partBytes,
      windowBytes,
      rng: new SystemRng(),
    });
  }

  asked(taker: Address, id: number, from: number): Promise<void> {
    return this.#run((nowMs, out) => this.#sender.asked(nowMs, taker, id, from, out));
  }

  /** Call about once a second. */
  tick(): Promise<void> {
    return this.#run((nowMs, out) => this.#sender.tick(nowMs, out));
  }

  close(): Promise<void> {
    return this.#run((nowMs, out) => this.#sender.close(nowMs, out));
  }

  async #run(work: (nowMs: number, out: SenderEffect[]) => void): Promise<void> {
    const effects: SenderEffect[] = [];
    work(this.#host.nowMs(), effects);
    for (const effect of effects) {
      if (effect.type === "copy") {
        const copy = await this.#copy(effect.id).catch(({ message }: Error) => message);
        await this.#run((nowMs, out) => this.#sender.copied(nowMs, copy, out));
      } else if (effect.type === "read") {
        const window = await this.#read(effect).catch(() => null);
        await this.#run((_, out) => this.#sender.read(effect, window, out));
      } else if (effect.type === "remove") {
        // A file that cannot be removed now is removed at the next start.
        await rm(this.#pathOf(effect.id), { force: true }).catch(() => {});
      } else sendEffect(this.#host, effect);
    }
  }

  async #copy(id: number): Promise<Copy> {
    const { dbPath, copy } = this.#host;
    const path = this.#pathOf(id);
    requireFreeSpace(dbPath, (await stat(dbPath)).size);
    await copy(path);
    const digest = Buffer.from(await digestOf(path), "hex");
    return { id, total: (await stat(path)).size, digest };
  }

  async #read({ id, from, length }: Window): Promise<Uint8Array> {
    const window = new Uint8Array(length);
    const file = await open(this.#pathOf(id));
    await file.read(window, 0, length, from).finally(() => file.close());
    return window;
  }

  #pathOf(id: number): string {
    return `${this.#host.dbPath}.snapshot-${id}`;
  }
}
