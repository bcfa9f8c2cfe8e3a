/** Turns observations into violations: what is wrong may stay wrong for a stated time, and no longer. */
import type { CheckName } from "../../../../sim/host/check.ts";
import type { Circumstances } from "../nodes/circumstances.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";

/** Each sort of failure, with its check and the seconds for which it may last. `docs/reference/whole-nodes.md` lists them. */
export const bounds = {
  reads: ["progress", 10],
  writes: ["progress", 20],
  "migrated-writes": ["progress", 20],
  "serial-writes": ["progress", 20],
  locks: ["progress", 30],
  migration: ["progress", 30],
  join: ["progress", 30],
  "idle-session": ["progress", 35],
  "hung-writer": ["progress", 15],
  "busy-unready": ["progress", 5],
  "failed-check": ["discovery", 3],
  flap: ["discovery", 3],
  "failed-check-stalled": ["discovery", 5],
  "dead-service": ["discovery", 10],
  "dead-host": ["discovery", 15],
  "dead-host-alone": ["discovery", 40],
  "healthy-service": ["discovery", 15],
  unreported: ["problems", 15],
  unnamed: ["problems", 15],
  groundless: ["problems", 30],
} as const satisfies Record<string, readonly [CheckName, number]>;

export type Symptom = keyof typeof bounds;

export class Deadlines {
  readonly #now: Circumstances;
  /** Since when each thing has been wrong; null once that has been reported. */
  #wrong = new Map<string, number | null>();
  #thisRound = new Map<string, number | null>();

  constructor(now: Circumstances) {
    this.#now = now;
  }

  /** Whether something is wrong that may still come right in time. */
  get isUndecided(): boolean {
    return this.#wrong.values().some((sinceMs) => sinceMs !== null);
  }

  /**
   * Notes that something is wrong in this round.
   * @param subject tells apart several of one symptom on one node
   * @param forMs how long it has been wrong, if that is known better than by counting rounds
   */
  wrong(symptom: Symptom, node: HostedNode, detail: string, subject = "", forMs?: number): void {
    const { bridge } = this.#now;
    const [check, seconds] = bounds[symptom];
    const key = `${symptom} ${node.n} ${subject}`;
    const known = this.#wrong.get(key);
    const sinceMs = known === undefined ? bridge.nowMs : known;
    const isOverdue = sinceMs !== null && (forMs ?? bridge.nowMs - sinceMs) >= seconds * 1000;
    this.#thisRound.set(key, isOverdue ? null : sinceMs);
    if (isOverdue)
      bridge.inWorld(() => this.#now.report(check, symptom, node, `for ${seconds} s, ${detail}`));
  }

  /** Whatever was not noted since the last call has come right, or is excused. */
  endRound(): void {
    [this.#wrong, this.#thisRound] = [this.#thisRound, new Map()];
  }
}
