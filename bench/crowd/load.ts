/** Makes the peers write, and follows their writes into the node's file. */
import { setTimeout as sleep } from "node:timers/promises";
import seedrandom from "seedrandom";
import { until } from "../../runtime/lab/cluster/until.ts";
import type { Crowd } from "./crowd.ts";
import type { History, Write } from "./history.ts";
import type { NodeFile } from "./node-file.ts";

/** Polling the file for more writes would take the peers too long. */
const watchedPerSecond = 200;
/** At the highest rate, the peers keep this many writes on their way: enough for full batches, too few for any queue. */
const maxUnderWay = 1000;
export const patienceMs = 120_000;

export class Load {
  readonly #crowd: Crowd;
  readonly #history: History;
  readonly #file: NodeFile;
  /** Every subject gets its writes at the same times. */
  readonly #random = seedrandom("load");
  /** The file has this many of the history's first writes. */
  #arrived = 0;

  constructor(crowd: Crowd, history: History, file: NodeFile) {
    this.#crowd = crowd;
    this.#history = history;
    this.#file = file;
  }

  /** Writes at random times, at this mean rate, until `isOver`. @param meanwhile called about every millisecond */
  async write(perSecond: number, isOver: () => boolean, meanwhile = (): void => {}): Promise<void> {
    for (let dueMs = performance.now(); !isOver(); await sleep(1)) {
      for (const nowMs = performance.now(); dueMs <= nowMs && !isOver(); ) {
        this.#crowd.write();
        dueMs -= (Math.log(1 - this.#random()) * 1000) / perSecond;
      }
      meanwhile();
    }
  }

  /** @returns for some of the writes, the milliseconds from being sent to the node until its file has them, ascending */
  async writeSteadily(perSecond: number, seconds: number): Promise<number[]> {
    const crowd = this.#crowd;
    const delays: number[] = [];
    const watched = new Map<Write, number>();
    const every = Math.ceil(perSecond / watchedPerSecond);
    crowd.onSent = (write) => {
      if (write.number % every === 0) watched.set(write, performance.now());
    };
    const look = (): void => {
      this.hasArrived(crowd.written);
      let missing = 0;
      for (const [write, sentMs] of watched) {
        if (this.#file.has(write)) {
          watched.delete(write);
          delays.push(performance.now() - sentMs);
        }
        // Writes arrive nearly in order, and a node that falls behind must not slow down the peers.
        else if (++missing === 8) break;
      }
    };
    const last = crowd.written + Math.ceil(perSecond * seconds);
    await this.write(perSecond, () => crowd.written >= last, look);
    const isDone = (): boolean => {
      look();
      return this.hasArrived(last) && watched.size === 0;
    };
    await until("the writes to arrive", isDone, { timeoutMs: patienceMs, everyMs: 1 });
    crowd.onSent = () => {};
    return delays.sort((a, b) => a - b);
  }

  /** Writes as fast as the writes reach the file. @returns how many did so in a second */
  async writeAtMost(seconds: number, maxWrites: number): Promise<number> {
    const crowd = this.#crowd;
    const [first, beganMs] = [crowd.written, performance.now()];
    while (performance.now() - beganMs < 1000 * seconds && crowd.written < first + maxWrites) {
      this.hasArrived(crowd.written);
      const last = Math.min(first + maxWrites, this.#arrived + maxUnderWay);
      // In small steps, since the hosts of a fleet do not write in the same instant.
      for (let step = 0; step < 32 && crowd.written < last; step++) crowd.write();
      await sleep(1);
    }
    const options = { timeoutMs: patienceMs, everyMs: 1 };
    await until("the writes to arrive", () => this.hasArrived(crowd.written), options);
    return (1000 * (crowd.written - first)) / (performance.now() - beganMs);
  }

  /** Whether the file has all of the first `count` writes. Gives up after a few milliseconds of looking. */
  hasArrived(count: number): boolean {
    const last = Math.min(count, this.#arrived + 500);
    const { writes } = this.#history;
    while (this.#arrived < last && this.#file.has(writes[this.#arrived] as Write)) this.#arrived++;
    return this.#arrived >= count;
  }
}
