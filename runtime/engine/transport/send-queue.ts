/** The outgoing data for one peer: one queue per channel, and datagrams sent before there was a connection. */
import { assert } from "../../../core/base/assert.ts";
import { FrameQueue } from "./frames.ts";
import { maxEarlyDatagrams, maxQueuedBytes } from "./limits.ts";
import { channels, laneOf } from "./pipe.ts";
import type { Channel } from "./transport.ts";

export class SendQueue {
  readonly #queues: readonly FrameQueue[] = channels.map(() => new FrameQueue());
  #datagrams: Uint8Array[] = [];

  queue(channel: Channel): FrameQueue {
    const queue = this.#queues[laneOf(channel) - 1];
    assert(queue !== undefined, "each channel has its queue");
    return queue;
  }

  get bytes(): number {
    let sum = 0;
    for (const queue of this.#queues) sum += queue.bytes;
    return sum;
  }

  get empty(): boolean {
    return this.#queues.every((queue) => queue.empty);
  }

  /** @returns false if the queue is full. */
  push(channel: Channel, bytes: Uint8Array, isBulk = false): boolean {
    const waiting = this.bytes;
    if (waiting > 0 && waiting + bytes.length > maxQueuedBytes) return false;
    this.queue(channel).push(bytes, isBulk);
    return true;
  }

  /** Queues a datagram, and drops the oldest if there are too many. @returns how many were dropped. */
  keepDatagram(bytes: Uint8Array): number {
    this.#datagrams.push(bytes);
    if (this.#datagrams.length <= maxEarlyDatagrams) return 0;
    this.#datagrams.shift();
    return 1;
  }

  takeDatagrams(): readonly Uint8Array[] {
    const taken = this.#datagrams;
    this.#datagrams = [];
    return taken;
  }

  /** Moves everything from another queue to this one. `other` must have no partly written frame. */
  take(other: SendQueue): void {
    for (const channel of channels) {
      for (const message of other.queue(channel).drain()) this.queue(channel).push(message);
    }
    for (const bytes of other.takeDatagrams()) this.keepDatagram(bytes);
  }

  /** Resets for a new connection. @returns the channels on which the last connection cut off a message. */
  restart(): Channel[] {
    return channels.filter((channel) => this.queue(channel).restart());
  }

  /** @returns the channels that had queued messages. */
  clear(): Channel[] {
    this.#datagrams = [];
    return channels.filter((channel) => this.queue(channel).clear());
  }
}
