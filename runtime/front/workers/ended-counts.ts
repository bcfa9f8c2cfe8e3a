/** Keeps the metrics of API workers that have exited, because a counter must never decrease. */
import { type CountedMetrics, sumMetrics } from "../../engine/observe/metrics.ts";

export class EndedCounts {
  #sum: CountedMetrics = [];
  /** Metrics that have not been added to the sum yet. */
  readonly #fresh = new Set<CountedMetrics>();
  #adding: Promise<void> = Promise.resolve();

  get all(): readonly CountedMetrics[] {
    return [this.#sum, ...this.#fresh];
  }

  /** Keeps a worker's counters. Its gauges end with it. */
  add(counted: CountedMetrics): void {
    const counters = counted.filter(({ type }) => String(type) !== "gauge");
    if (counters.length === 0) return;
    this.#fresh.add(counters);
    this.#adding = this.#adding.then(async () => {
      const sum = await sumMetrics([this.#sum, counters]);
      this.#sum = sum;
      this.#fresh.delete(counters);
    });
  }
}
