/** Gives a user's protocol the real clocks and random numbers, and notes on a tape what one step has read, for replay. */
import { ambient } from "../../../sim/protocol/ambient.ts";
import { SystemRng } from "../../base/process/random.ts";
import type { Readings } from "./node-machine.ts";
import type { Tape } from "./recording.ts";

const rng = new SystemRng();
/** Bounds the memory of a handler that reads the clock in an endless loop. */
const maxReadings = 1_000_000;

export function processUs(): number {
  return Math.floor(performance.now() * 1000);
}

/** Has 53 random bits, since it also answers `Math.random`. */
function randomUnit(): number {
  return ((rng.uint32() >>> 11) + rng.unit()) / 2 ** 21;
}

export class RealReadings implements Readings {
  readonly tape: Tape = {};
  /** Whether the step has read more than the tape holds. */
  hasOverflowed = false;

  monotonicUs(): number {
    return this.#read("monotonicUs", processUs);
  }

  wallMs(): number {
    return this.#read("wallMs", Date.now);
  }

  random(): number {
    return this.#read("random", randomUnit);
  }

  #read(source: keyof Tape, read: () => number): number {
    // Within a handler, JavaScript's clocks and random numbers would lead back here.
    const { sources } = ambient;
    ambient.sources = null;
    const value = read();
    ambient.sources = sources;
    const values = (this.tape[source] ??= []);
    if (values.length < maxReadings) values.push(value);
    else this.hasOverflowed = true;
    return value;
  }
}
