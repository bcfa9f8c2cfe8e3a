/** Limits on the memory that all clients of a front end together hold: in what they send, and in what they do not read. */
import type { ServerResponse } from "node:http";
import type { Readable } from "node:stream";
import { noteBuffers } from "../../base/process/dead-buffers.ts";
import { expectGrowth } from "../../base/process/memory-use.ts";
import { TaskQueue } from "../../base/process/time-slice.ts";

/** Limits the memory of requests that are being received. Input beyond the limit is refused. */
export class InputBudget {
  readonly #maxBytes: number;
  readonly #freeBytes: number;
  readonly #refusal: () => Error;
  #bytes = 0;
  /** Set while the node is short of memory. */
  isShort = false;

  /** @param freeBytes a holder of no more than this is not counted, so that ordinary requests are always served */
  constructor(maxBytes: number, freeBytes: number, refusal: () => Error) {
    this.#maxBytes = maxBytes;
    this.#freeBytes = freeBytes;
    this.#refusal = refusal;
  }

  /** @returns a function that sets how much one holder has. It throws if there is no room for more. */
  share(): (bytes: number) => void {
    let held = 0;
    return (bytes) => {
      const more = (bytes > this.#freeBytes ? bytes : 0) - held;
      if (more > 0) {
        if (this.isShort || this.#bytes + more > this.#maxBytes) throw this.#refusal();
        expectGrowth();
        noteBuffers(more);
      }
      this.#bytes += more;
      held += more;
    };
  }
}

/** Limits the memory of unread answers. These cannot be refused, so the clients that have lagged longest are dropped. */
export class Backlogs {
  readonly #maxBytes: number;
  readonly #held = new Map<object, { readonly bytes: number; readonly drop: () => void }>();
  readonly #readers = new WeakMap<Buffer, Set<ServerResponse>>();
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** @param bytes 0 ends the holder's backlog @param drop disconnects its clients. The only holder is never dropped. */
  set(holder: object, bytes: number, drop = (): void => {}): void {
    this.#bytes += bytes - (this.#held.get(holder)?.bytes ?? 0);
    if (bytes === 0) return void this.#held.delete(holder);
    this.#held.set(holder, { bytes, drop });
    expectGrowth();
    noteBuffers(bytes);
    while (this.#bytes > this.#maxBytes && this.#held.size > 1) {
      const [oldest, backlog] = this.#held.entries().next().value!;
      this.set(oldest, 0);
      backlog.drop();
    }
  }

  /** Ends a response. A body that many responses share counts once. */
  end(response: ServerResponse, body: Buffer): void {
    response.end(body);
    if (response.writableLength === 0 || response.destroyed) return;
    const readers = this.#readers.get(body) ?? new Set();
    this.#readers.set(body, readers.add(response));
    response.once("close", () => {
      if (readers.delete(response) && readers.size === 0) this.set(body, 0);
    });
    this.set(body, body.length, () => readers.forEach((one) => one.destroy()));
  }
}

const discarding = new TaskQueue({ onePerTurn: true });

/**
 * Reads and drops the rest of a refused input, one piece per turn of the event loop. Unchecked, Node.js reads 2 MB from
 * each connection in a turn, and the allocator may never give that memory back.
 */
export function discard(input: Readable): void {
  const pace = (): void => {
    input.pause();
    discarding.defer(() => input.resume());
  };
  input.on("data", pace).resume();
}
