/** How long the cluster waits for an absent member (MR03). Every wait, and `patina members`, reads these times. */
import type { ReplicaConfig } from "../node/config.ts";
import type { Absence } from "./record.ts";

/** The default wait for a member that was shut down: enough for a restart or an upgrade. */
const restartMs = 15 * 60_000;
/** Stands for `forgetAfterMs` where purges are turned off. */
const weekMs = 7 * 86_400_000;
/** A record expires after this multiple of `forgetAfterMs`. */
const recordTimes = 7;

/** What may wait for an absent member. */
export type Waiter = "decisions" | "purges" | "migrations";

export class Patience {
  /** How long `wait=decided` waits for a member that is down. */
  readonly decisionMs: number;
  /** How long a purge waits for a member that is down. */
  readonly purgeMs: number;
  /** How long a record lasts. Until then the member may count for majorities, and migrations that convert rows miss it. */
  readonly recordMs: number;
  /** How long SWIM's member lists keep an absent member. */
  readonly listedMs: number;
  readonly #stoppedMs: number;
  readonly #hasPurges: boolean;

  constructor({ swim, collect }: Pick<ReplicaConfig, "swim" | "collect">) {
    const { forgetAfterMs, forgetStoppedAfterMs = restartMs } = collect;
    this.#hasPurges = forgetAfterMs > 0;
    this.decisionMs = swim.downRetentionMs;
    this.listedMs = Math.min(swim.leftRetentionMs, swim.downRetentionMs);
    this.purgeMs = this.#hasPurges ? forgetAfterMs : weekMs;
    this.#stoppedMs = Math.min(this.purgeMs, forgetStoppedAfterMs);
    this.recordMs = recordTimes * this.purgeMs;
  }

  /** When a purge stops waiting for the member. */
  purgeEndMs({ state, sinceMs }: Absence): number {
    return sinceMs + (state === "left" ? this.#stoppedMs : this.purgeMs);
  }

  /** Whether member lists may have dropped the member by now. */
  isLong(nowMs: number, { state, sinceMs }: Absence): boolean {
    return (state === "down" || state === "left") && nowMs - sinceMs >= this.listedMs;
  }

  /** When each wait for the member ends, at the latest. */
  endsMs(absence: Absence): Record<Waiter, number> {
    const { state, sinceMs } = absence;
    return {
      decisions: state === "left" ? sinceMs : sinceMs + this.decisionMs,
      purges: this.#hasPurges ? this.purgeEndMs(absence) : sinceMs,
      migrations: sinceMs + this.recordMs,
    };
  }
}
