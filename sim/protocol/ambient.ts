/**
 * The hooks through which a module's code gets virtual time and seeded randomness from promises, `Date` and `Math.random`. Those
 * are global to a thread, so these hooks are too. `runtime/lab/run` connects them to Node.js; in a browser nothing does.
 */
import { getOrAdd } from "../../core/base/get-or-add.ts";
import type { Rng } from "../../core/base/rng.ts";
import { epochWallMs } from "../host/wall-clock.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { ClockPort } from "./port.ts";

/** The time and the random numbers of one process, or of one of a module's other functions. */
export class Sources {
  /** Starts a timer for `setTimeout` and its like. Returns the function that cancels it, or null if it cannot run. */
  startTimer: (name: string, ms: number, due: () => unknown) => (() => void) | null = () => null;
  readonly #kernel: Kernel;
  readonly #rng: Rng;
  readonly #clock: ClockPort | undefined;
  readonly #streams = new Map<string, Rng>();

  constructor(kernel: Kernel, rng: Rng, clock?: ClockPort) {
    this.#kernel = kernel;
    this.#rng = rng;
    this.#clock = clock;
  }

  get monotonicMs(): number {
    return this.#clock?.monotonicMs(this.#kernel.nowUs) ?? this.#kernel.nowUs / 1000;
  }

  get wallMs(): number {
    return Math.floor(this.#clock?.read(this.#kernel.nowUs) ?? epochWallMs + this.monotonicMs);
  }

  stream(purpose: string): Rng {
    return getOrAdd(this.#streams, purpose, () => this.#rng.fork(purpose));
  }
}

/** A real timer or real I/O that a handler has started. */
export interface RealWait {
  readonly text: string;
  /** Whether it was started for a promise, rather than for a library's upkeep. */
  readonly hasPromise: boolean;
}

interface Ambient {
  /** The time and random numbers of the module's function that is running; null between them. */
  sources: Sources | null;
  /**
   * Runs `work` and every promise continuation that it leads to, and throws a rejection that nothing handles. Null
   * where that cannot be done.
   */
  runTurn: ((work: () => void) => RealWait | null) | null;
  /** Why the host cannot provide `runTurn`, and what to do. */
  whyNoAwait: string | null;
}

export const ambient: Ambient = { sources: null, runTurn: null, whyNoAwait: null };
