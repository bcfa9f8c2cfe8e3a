/** The event queue and virtual clock that all simulated machines share. */
import { crc32 } from "node:zlib";
import { Kernel } from "../../../../sim/kernel/kernel.ts";
import { withTurns } from "./turns.ts";

export class Scheduler {
  readonly #kernel = new Kernel();
  #hash = 0;

  get nowUs(): number {
    return this.#kernel.nowUs;
  }

  /** When the next event is due, or Infinity. */
  get nextUs(): number {
    return this.#kernel.nextUs;
  }

  get events(): number {
    return this.#kernel.taken;
  }

  /** Covers the time of every event, and everything that was given to `record`. Equal runs have equal fingerprints. */
  get fingerprint(): string {
    return `${this.events}-${(this.#hash >>> 0).toString(16).padStart(8, "0")}`;
  }

  record(data: string | Uint8Array): void {
    this.#hash = crc32(data, this.#hash >>> 0);
  }

  /** Schedules work of the simulated operating system at the time `us`. A program's code must go through `Thread.post` instead. */
  at(us: number, work: () => void): void {
    this.#kernel.callAt(us, work);
  }

  /** Handles events up to `untilUs`, or until `isOver` holds after one of them. */
  run(untilUs: number, isOver: () => boolean = () => false): void {
    const kernel = this.#kernel;
    withTurns(() => {
      while (kernel.take(untilUs)) {
        this.#hash = (Math.imul(this.#hash, 31) + kernel.nowUs) | 0;
        (kernel.ref as () => void)();
        if (isOver()) return;
      }
      if (untilUs !== Infinity) kernel.advance(untilUs);
    });
  }
}
