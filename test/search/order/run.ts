/** Sends the steps of one run to a node, for as long as that node keeps its actor id. */
import type { TransactionAnswer } from "../../../runtime/lab/cluster/node-process.ts";
import type { Judge } from "../../../bench/order/judge.ts";
import { post } from "../../../bench/order/readers.ts";
import { type Step, stepsOf } from "../../../bench/order/script.ts";

const largeBytes = 50_000;

export class Run {
  readonly name: string;
  readonly actor: string;
  /** The number of the last step that was acknowledged. */
  acknowledged = 0;
  /** When that was, by `performance.now()`. */
  acknowledgedMs = 0;
  /** Whether all nodes are known to have all its steps. */
  hasSpread = false;
  readonly #judge: Judge;
  readonly #steps: Generator<Step, never>;
  /** Sent again until it is acknowledged, so that the run goes on across a crash of its node. */
  #pending: Step | null = null;

  constructor(name: string, actor: string, judge: Judge) {
    this.name = name;
    this.actor = actor;
    this.#judge = judge;
    this.#steps = stepsOf(name, largeBytes);
  }

  /** Sends the next step. Calls must not overlap. @returns null unless it was acknowledged */
  async step(url: string, signal: AbortSignal): Promise<TransactionAnswer | null> {
    if (this.#pending === null) {
      this.#pending = this.#steps.next().value;
      this.#judge.sent(this.name, this.#pending);
    }
    this.hasSpread = false;
    const headers = {
      "idempotency-key": `order/${this.name}/${this.acknowledged}`,
      "x-patina-actor": this.actor,
    };
    try {
      const response = await post(url, [this.#pending.sql], { headers, signal });
      const answer = (await response.json()) as TransactionAnswer;
      if (!response.ok || answer.actor_id !== this.actor) return null;
      this.#pending = null;
      this.acknowledged++;
      this.acknowledgedMs = performance.now();
      return answer;
    } catch {
      return null;
    }
  }
}
