/** What the network thread has last reported about the node itself. `net-reports.ts` keeps it current. */
import { refusal } from "../gate.ts";
import { clockOffRemedy, clockOffText } from "../../engine/observe/clock-text.ts";
import type { Started } from "../../engine/replication/net-messages.ts";

export const needsRebuild = "the node must be rebuilt from a peer's snapshot";

export class ReportedState {
  /** Null until the database is open and the node listens. */
  started: Started | null = null;
  /** Whether the database has held all of the cluster's data at some time. */
  isComplete = false;
  needsRebuild = false;
  /** Whether the node sheds load, because its timers or its peers' answers are late. */
  sheds = false;
  /** How far the host's clock is ahead of most peers' clocks (negative: behind); null if it is close to them. */
  clockOffSeconds: number | null = null;
  isClockWrong = false;
  withoutMajoritySinceMs: number | null = performance.now();
  /** `start` resolves when the database is open, and `join` when the node first becomes ready. */
  readonly start = Promise.withResolvers<Started>();
  readonly join = Promise.withResolvers<void>();
  /** Called when the network thread has closed the database. */
  stopped: () => void = () => {};
  readonly #configuredRegion: string;

  constructor(configuredRegion: string) {
    this.#configuredRegion = configuredRegion;
  }

  /** The region in effect. It becomes the configured one once the node has moved there. */
  get region(): string {
    return this.started?.region ?? this.#configuredRegion;
  }

  get actorId(): string {
    return this.started?.actorId ?? "";
  }

  get withoutMajorityMs(): number {
    const sinceMs = this.withoutMajoritySinceMs;
    return sinceMs === null ? 0 : Math.max(1, Math.round(performance.now() - sinceMs));
  }

  /** Under a wrong clock, a write would win or lose conflicts that it should not, also after the clock is set. */
  refuseIfClockIsWrong(): void {
    const off = this.clockOffSeconds;
    if (this.isClockWrong && off !== null)
      throw refusal(`the node takes no writes while ${clockOffText(off)}: ${clockOffRemedy}`);
  }
}
