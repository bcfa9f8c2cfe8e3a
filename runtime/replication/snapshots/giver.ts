/** Serves snapshots of this node's database to peers: copies it to a file beside it, and sends the requested ranges. */
import { randomInt } from "node:crypto";
import { open, rm, stat } from "node:fs/promises";
import type { Address } from "../../../core/base/ids.ts";
import { digestOf } from "../../store/file/digest.ts";
import { requireFreeSpace } from "../../store/file/disk-space.ts";
import {
  snapshotComing,
  noSnapshot,
  partBytes,
  type TransferHost,
  windowBytes,
} from "./transfer.ts";

/** How long a taker that was cut off can still resume. */
const keptMs = 600_000;
/** Overflow policy: snapshots unused for `idleMs` are deleted; if there is none, the taker is refused. */
const maxSnapshots = 4;
const idleMs = 30_000;

export interface GiverHost extends TransferHost {
  /** Whether this node can give a snapshot. It then takes no part in a round of collection that is in progress. */
  readonly mayGive: () => boolean;
  /** Copies the database to a new file. @throws why it cannot */
  readonly copy: (to: string) => Promise<void>;
}

interface Snapshot {
  readonly id: number;
  readonly path: string;
  readonly total: number;
  readonly digest: Uint8Array;
  /** The peers that have not received all of it yet. */
  readonly takers: Set<Address>;
  usedMs: number;
}

export class SnapshotGiver {
  readonly #host: GiverHost;
  readonly #snapshots = new Map<number, Snapshot>();
  /** The peers waiting for the snapshot that is being made. They all get the same one. */
  readonly #waiting = new Set<Address>();

  constructor(host: GiverHost) {
    this.#host = host;
  }

  async asked(taker: Address, id: number, from: number): Promise<void> {
    const { mayGive, send } = this.#host;
    const snapshot = this.#snapshots.get(id);
    if (snapshot !== undefined && from >= snapshot.total) await this.#release(taker);
    else if (!mayGive()) send(taker, noSnapshot);
    else if (snapshot !== undefined) await this.#sendWindow(taker, snapshot, from);
    else {
      const isFirst = this.#waiting.size === 0;
      this.#waiting.add(taker);
      send(taker, snapshotComing);
      await this.#release(taker);
      if (isFirst) await this.#serveWaiting();
    }
  }

  /** About once a second. */
  async tick(): Promise<void> {
    for (const taker of this.#waiting) this.#host.send(taker, snapshotComing);
    await this.#removeIdle(keptMs);
  }

  close(): Promise<void> {
    return this.#removeIdle(0);
  }

  async #serveWaiting(): Promise<void> {
    const { mayGive, send, log } = this.#host;
    const snapshot = await this.#make().catch(({ message: why }: Error) => {
      log("warn", "no snapshot of the database can be made for a peer", { why });
      return null;
    });
    const takers = [...this.#waiting];
    this.#waiting.clear();
    // Call `mayGive` again: a node rebuilt from this snapshot has no part in a round of collection that began
    // meanwhile.
    if (snapshot === null || !mayGive()) {
      for (const taker of takers) send(taker, noSnapshot);
      return;
    }
    for (const to of takers) {
      snapshot.takers.add(to);
      log("info", "a peer takes a snapshot of this node's database", { to, bytes: snapshot.total });
    }
    for (const taker of takers) await this.#sendWindow(taker, snapshot, 0);
  }

  async #make(): Promise<Snapshot> {
    const { dbPath, copy, nowMs } = this.#host;
    if (this.#snapshots.size >= maxSnapshots) await this.#removeIdle(idleMs);
    if (this.#snapshots.size >= maxSnapshots)
      throw new Error(`${maxSnapshots} are being sent already`);
    requireFreeSpace(dbPath, (await stat(dbPath)).size);
    // Random, so that after a restart of this node no taker resumes with the bytes of a different snapshot.
    const id = randomInt(1, 2 ** 31);
    const path = `${dbPath}.snapshot-${id}`;
    await copy(path);
    const digest = Buffer.from(await digestOf(path), "hex");
    const { size: total } = await stat(path);
    const snapshot = { id, path, total, digest, takers: new Set<Address>(), usedMs: nowMs() };
    this.#snapshots.set(id, snapshot);
    return snapshot;
  }

  async #sendWindow(taker: Address, snapshot: Snapshot, from: number): Promise<void> {
    const { send, nowMs } = this.#host;
    const { id, total, digest } = snapshot;
    snapshot.usedMs = nowMs();
    const window = new Uint8Array(Math.min(windowBytes, total - from));
    try {
      const file = await open(snapshot.path);
      await file.read(window, 0, window.length, from).finally(() => file.close());
    } catch {
      await this.#remove(snapshot);
      send(taker, noSnapshot);
      return;
    }
    for (let at = 0; at < window.length; at += partBytes) {
      const bytes = window.subarray(at, at + partBytes);
      send(taker, { kind: "snapshotPart", id, total, from: from + at, bytes, digest });
    }
  }

  /** This peer needs nothing more of the snapshot that it was taking. */
  async #release(taker: Address): Promise<void> {
    for (const snapshot of this.#snapshots.values()) {
      if (snapshot.takers.delete(taker) && snapshot.takers.size === 0) await this.#remove(snapshot);
    }
  }

  async #removeIdle(forMs: number): Promise<void> {
    for (const snapshot of this.#snapshots.values()) {
      if (this.#host.nowMs() - snapshot.usedMs >= forMs) await this.#remove(snapshot);
    }
  }

  async #remove({ id, path }: Snapshot): Promise<void> {
    this.#snapshots.delete(id);
    // A file that cannot be removed now is removed at the next start.
    await rm(path, { force: true }).catch(() => {});
  }
}
