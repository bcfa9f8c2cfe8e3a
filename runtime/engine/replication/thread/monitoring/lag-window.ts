/** Replication lag by actor over the last minutes: the time from a version's commit until it was applied here. */
import type { ActorId } from "../../../../../core/base/ids.ts";

const windowMs = 5 * 60_000;
/** Samples kept per actor; older ones are dropped. */
const samplesKept = { least: 16, most: 1024 };
/** The actors share this many samples, since every status sorts them all on the network thread. */
export const samplesShared = 16_384;
/** The limit on actors with samples; a fleet has hundreds. */
const maxActors = 4096;

class Samples {
  readonly #lags: number[] = [];
  readonly #times: number[] = [];

  add(nowMs: number, lagMs: number, kept: number): void {
    this.#lags.push(lagMs);
    this.#times.push(nowMs);
    while (this.#lags.length > kept) {
      this.#lags.shift();
      this.#times.shift();
    }
  }

  within(nowMs: number): number[] {
    return this.#lags.filter((_, i) => nowMs - (this.#times[i] as number) <= windowMs);
  }
}

export class LagWindow {
  readonly #actors = new Map<ActorId, Samples>();

  /** @param lagMs counts as 0 if negative, as when the actor's clock is ahead */
  add(nowMs: number, actor: ActorId, lagMs: number): void {
    let samples = this.#actors.get(actor);
    if (samples === undefined) {
      if (this.#actors.size >= maxActors) this.#dropOldest();
      samples = new Samples();
    } else this.#actors.delete(actor);
    // Keeps the map ordered by time of the last sample.
    this.#actors.set(actor, samples);
    const share = Math.floor(samplesShared / this.#actors.size);
    const kept = Math.min(samplesKept.most, Math.max(samplesKept.least, share));
    samples.add(nowMs, Math.max(0, lagMs), kept);
  }

  #dropOldest(): void {
    for (const actor of this.#actors.keys()) {
      this.#actors.delete(actor);
      return;
    }
  }

  /** The quantiles of an actor's lag, in seconds; 0 if nothing was measured. */
  quantiles(nowMs: number, actor: ActorId): { readonly p50: number; readonly p99: number } {
    const sorted = Float64Array.from(this.#actors.get(actor)?.within(nowMs) ?? []).sort();
    return { p50: quantile(sorted, 0.5) / 1000, p99: quantile(sorted, 0.99) / 1000 };
  }

  /** 99th percentile over all actors, in seconds. */
  p99(nowMs: number): number {
    const all: number[] = [];
    for (const samples of this.#actors.values()) all.push(...samples.within(nowMs));
    return quantile(Float64Array.from(all).sort(), 0.99) / 1000;
  }
}

/** The quantile `q` of sorted values, by the nearest-rank method. */
export function quantile(sorted: ArrayLike<number>, q: number): number {
  if (sorted.length === 0) return 0;
  return sorted[Math.min(sorted.length - 1, Math.ceil(q * sorted.length) - 1)] as number;
}
