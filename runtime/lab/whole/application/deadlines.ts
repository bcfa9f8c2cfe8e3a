/** Lets a workload's checker tolerate a symptom for a stated time, and reports a violation if the symptom lasts longer. */
import type { CheckName } from "../../../../sim/host/check.ts";
import type { Circumstances } from "../nodes/circumstances.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";

/** For each symptom: the check that it would violate, and the seconds for which it is tolerated. */
export type Bounds<Symptom extends string> = Readonly<
  Record<Symptom, readonly [CheckName, number]>
>;

export class Deadlines<Symptom extends string = string> {
  readonly #bounds: Bounds<Symptom>;
  readonly #now: Circumstances;
  /** The time at which each present symptom began, by symptom, node and subject; null once it has been reported. */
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
   * Notes a symptom in this round (the checker's periodic pass), and reports a violation if it has lasted too long.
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

  /** Ends a round. A symptom that was not noted in it is forgotten, so its deadline starts anew if it returns. */
  endRound(): void {
    [this.#wrong, this.#thisRound] = [this.#thisRound, new Map()];
  }
}
