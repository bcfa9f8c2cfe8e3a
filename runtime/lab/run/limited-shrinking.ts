/** Prints a failure before fast-check shrinks it, and limits the shrinking, so that a test's timeout cannot hide the failure. */
import * as fc from "fast-check";

export class LimitedShrinking<T> extends fc.Arbitrary<T> {
  readonly #cases: fc.Arbitrary<T>;
  readonly #limitMs: number;
  /** What the last case has failed with, until shrinking begins. */
  #failure: string | null = null;
  #untilMs = Infinity;

  constructor(cases: fc.Arbitrary<T>, limitMs: number) {
    super();
    this.#cases = cases;
    this.#limitMs = limitMs;
  }

  /** Call for each case that fails. */
  failed(report: string): void {
    if (this.#untilMs === Infinity) this.#failure = report;
  }

  /** Call if every further case would fail unseen. fast-check then reports this one, and not the smallest that it can draw. */
  stop(): void {
    this.#untilMs = -Infinity;
  }

  generate(random: fc.Random, bias: number | undefined): fc.Value<T> {
    // A property may be run again.
    [this.#failure, this.#untilMs] = [null, Infinity];
    return this.#cases.generate(random, bias);
  }

  canShrinkWithoutContext(value: unknown): value is T {
    return this.#cases.canShrinkWithoutContext(value);
  }

  shrink(value: T, context: unknown): ReturnType<fc.Arbitrary<T>["shrink"]> {
    // Without a failure, fast-check is following the `path` of an earlier one.
    if (this.#failure !== null) {
      // A test runner may hold back `console` until the test has ended.
      process.stderr.write(`${this.#failure}Shrinking for up to ${this.#limitMs / 1000} s.\n`);
      [this.#failure, this.#untilMs] = [null, performance.now() + this.#limitMs];
    }
    return this.#cases.shrink(value, context).filter(() => performance.now() < this.#untilMs);
  }
}
