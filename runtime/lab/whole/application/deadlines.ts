/** Lets a workload's checker tolerate a symptom for a stated time, and reports a violation if the symptom lasts longer. */
import type { CheckName } from "../../../../sim/host/check.ts";
import type { Circumstances } from "../nodes/circumstances.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";

/** Each sort of failure, with its check and the seconds for which it may last. */
export type Bounds<Symptom extends string> = Readonly<
  Record<Symptom, readonly [CheckName, number]>
>;

export class Deadlines<Symptom extends string = string> {
  readonly #bounds: Bounds<Symptom>;
  readonly #now: Circumstances;
  /** Since when each thing has been wrong; null once that has been reported. */
  #wrong = new Map<string, number | null>();
  #thisRound = new Map<string, number | null>();

  constructor(now: Circumstances, bounds: Bounds<Symptom>) {
    this.#bounds = bounds;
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
    const [check, seconds] = this.#bounds[symptom];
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
