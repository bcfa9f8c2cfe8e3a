/**
 * Estimates whether a machine's cores are saturated, which makes a replica lengthen its batches (GO24). It follows
 * `runtime/engine/transport/contention.ts`, but judges by idle time alone: the simulator has no scheduler.
 */

const sampleEveryUs = 250_000;
/** Cores that are idle for this fraction of the time can keep up. */
const calmIdlePart = 0.1;
/** The weight of the previous estimate in the moving average, for each sample interval. */
const keptPart = 3 / 4;

export class Saturation {
  readonly #cores: number;
  #sampledUs = 0;
  #usedUs = 0;
  #estimate = 0;

  constructor(cores: number) {
    this.#cores = cores;
  }

  /**
   * From 0 on an idle machine to 1 on a saturated one.
   * @param usedUs the CPU time that the machine has used so far
   */
  read(nowUs: number, usedUs: number): number {
    const pastUs = nowUs - this.#sampledUs;
    if (pastUs < sampleEveryUs) return this.#estimate;
    const idlePart = 1 - (usedUs - this.#usedUs) / (pastUs * this.#cores);
    const sample = Math.min(1, Math.max(0, 1 - idlePart / calmIdlePart));
    // A sample of a long time outweighs what was known before it.
    this.#estimate = sample + ((this.#estimate - sample) * keptPart * sampleEveryUs) / pastUs;
    this.#sampledUs = nowUs;
    this.#usedUs = usedUs;
    return this.#estimate;
  }
}
