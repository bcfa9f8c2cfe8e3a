/** Checks that fail and recover at a steady rate, and how long a follower takes to hear of them. */
import { setTimeout as sleep } from "node:timers/promises";
import seedrandom from "seedrandom";
import { setHealth } from "./fleet-catalog.ts";
import type { Change, Follower } from "./follower.ts";

export const changesPerSecond = 50;
/** Checks begin to recover when this many are failing. */
const usuallyFailing = 50;

export interface Delays {
  /** From the request of each change until the follower heard of it, or until the wait ended. */
  readonly ms: readonly number[];
  /** Those of `ms` that belong to changes of which the follower had not heard by then. */
  readonly unheardMs: readonly number[];
}

export class Churn {
  readonly #api: string;
  readonly #instances: number;
  readonly #random = seedrandom("routes");
  /** In the order in which they failed. */
  readonly #failing = new Set<number>();
  readonly #beingWritten = new Set<number>();

  /** @param api of the node that takes the writes */
  constructor(api: string, instances: number) {
    this.#api = api;
    this.#instances = instances;
  }

  /**
   * Changes checks for `seconds`. So that the last of them meet the same load as the first, it then goes on until
   * the follower has heard of them all, but at most for `patienceSeconds`.
   */
  async run(seconds: number, follower?: Follower, patienceSeconds = 0): Promise<Delays> {
    const timed: Change[] = [];
    const writes: Promise<unknown>[] = [];
    const failures: unknown[] = [];
    const beganMs = performance.now();
    for (let i = 0; i < (seconds + patienceSeconds) * changesPerSecond; i++) {
      const isTimed = i < seconds * changesPerSecond;
      if (!isTimed && timed.every(({ heardMs }) => heardMs !== null)) break;
      follower?.throwIfFailed();
      if (failures.length > 0) break;
      const change = this.#next(follower);
      if (follower?.expect(change) === true && isTimed) timed.push(change);
      writes.push(this.#write(change).catch((error: unknown) => failures.push(error)));
      await sleep(Math.max(0, beganMs + ((i + 1) * 1000) / changesPerSecond - performance.now()));
    }
    const endedMs = performance.now();
    const delayOf = ({ sentMs, heardMs }: Change): number => (heardMs ?? endedMs) - sentMs;
    const delays = {
      ms: timed.map(delayOf),
      unheardMs: timed.filter(({ heardMs }) => heardMs === null).map(delayOf),
    };
    await Promise.all(writes);
    if (failures.length > 0) throw failures[0];
    return delays;
  }

  /** A check is left alone while its last change is on the way, since a live query may skip two that cancel out. */
  #next(follower: Follower | undefined): Change {
    const isAtRest = (instance: number): boolean =>
      !this.#beingWritten.has(instance) && follower?.awaits(instance) !== true;
    const sent = { sentMs: performance.now(), heardMs: null };
    const recovering = this.#failing.values().find(isAtRest);
    if (this.#failing.size >= usuallyFailing && recovering !== undefined) {
      this.#failing.delete(recovering);
      return { instance: recovering, isHealthy: true, ...sent };
    }
    const first = Math.floor(this.#random() * this.#instances);
    for (let i = 0; i < this.#instances; i++) {
      const instance = (first + i) % this.#instances;
      if (this.#failing.has(instance) || !isAtRest(instance)) continue;
      this.#failing.add(instance);
      return { instance, isHealthy: false, ...sent };
    }
    throw new Error("a change of every check is still on the way; use more instances");
  }

  async #write({ instance, isHealthy }: Change): Promise<void> {
    this.#beingWritten.add(instance);
    await setHealth(this.#api, instance, isHealthy);
    this.#beingWritten.delete(instance);
  }
}
