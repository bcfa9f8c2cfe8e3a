/**
 * Carries out the sends, replies and disk writes of a custom protocol's handler, in order. The handler's code always runs to its
 * end, but what follows a sync waits here until the disk is done, and what follows a crash never happens.
 */
import type { Effect } from "../../core/node/event.ts";
import type { Host } from "../host/host.ts";

type Action = (out: Effect[]) => void;

export class Outbox {
  readonly #host: Host;
  /** Null unless a sync is under way. */
  #waiting: Action[] | null = null;

  constructor(host: Host) {
    this.#host = host;
  }

  get isWaiting(): boolean {
    return this.#waiting !== null;
  }

  add(out: Effect[], action: Action): void {
    if (this.#host.isDoomed) return;
    if (this.#waiting === null) action(out);
    else this.#waiting.push(action);
  }

  /** Holds back `first` and all further actions until `release`. */
  hold(first: Action): void {
    this.#waiting = [first];
  }

  release(out: Effect[]): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = null;
    for (const action of waiting) this.add(out, action);
  }
}
