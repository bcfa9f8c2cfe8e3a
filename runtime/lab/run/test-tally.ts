/** What the cases of one test have done. A single case may do nothing, as when its node is down; all together may not. */
import type { SimModule } from "../../../sim/module/api.ts";
import { mergeOutcomes, neverSeen, type Outcomes } from "../../../sim/module/outcomes.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import { reasonTexts, untestedIn } from "../../../sim/measure/untested.ts";
import type { Run } from "./run.ts";
import type { TransactionClients } from "./transactions.ts";

/** Fewer calls may all find their node down by chance, which must not make a short test fail now and then. */
const fewCalls = 10;

export class TestTally {
  readonly #results: Pick<RunResult, "untested">[] = [];
  /** The warnings that every case had. Whether the test has a property is judged here. */
  #warnings: readonly string[] | null = null;
  readonly #never: Set<string>;
  /** A test with `sometimes` says itself what must happen, which may be that every call is refused. */
  readonly #hasSometimes: boolean;
  #hasProperty: boolean;
  readonly #transactions = { all: 0, finished: 0 };
  readonly #writes = { all: 0, ok: 0, changing: 0 };
  readonly #calls = { all: 0, ok: 0 };
  readonly #hasPrograms: boolean;
  #hasOutput = false;
  #outcomes: Outcomes = {};
  #reachedNode = false;
  #refusal: string | null = null;

  constructor(module: SimModule, hasChecks: boolean) {
    const { always, eventually, sometimes, clients, observe, workload } = module;
    this.#never = new Set(Object.keys(sometimes ?? {}));
    this.#hasSometimes = this.#never.size > 0;
    const named = Object.keys({
      ...always,
      ...eventually,
      ...module.finally,
      ...sometimes,
      ...clients,
    });
    this.#hasPrograms = module.programs !== undefined;
    // A program may make assertions.
    this.#hasProperty =
      hasChecks || this.#hasPrograms || named.length > 0 || (observe ?? workload) !== undefined;
  }

  get cases(): number {
    return this.#results.length;
  }

  add(
    { sometimes, outcomes, untested = {}, warnings = [] }: RunResult,
    { history, output, exits }: Pick<Run, "history" | "output" | "exits">,
    clients: TransactionClients,
  ): void {
    const { all, finished } = clients.counts(exits);
    this.#outcomes = mergeOutcomes(this.#outcomes, outcomes);
    this.#hasOutput ||= output.length > 0;
    // A case has too few transactions to judge its calls alone.
    const { "failed-calls": _, ...others } = untested;
    this.#results.push({ untested: all > 0 || this.#hasPrograms ? others : untested });
    this.#warnings = warnings.filter(
      (text) => this.#warnings?.includes(text) ?? text !== reasonTexts["no-properties"],
    );
    for (const name of this.#never) if (sometimes?.[name] === true) this.#never.delete(name);
    this.#hasProperty ||= clients.mayAssert;
    this.#transactions.all += all;
    this.#transactions.finished += finished;
    for (const { op, options, answer } of history) {
      const isWrite = op !== "query" && options.readOnly !== true;
      for (const counts of isWrite ? [this.#calls, this.#writes] : [this.#calls]) {
        counts.all++;
        if (answer?.ok === true) counts.ok++;
      }
      if (answer === null) continue;
      this.#reachedNode ||= answer.ok || answer.code !== "unreachable";
      if (!answer.ok) {
        // A refusal says more than a node that was down.
        if (answer.status !== 0 || this.#refusal === null) this.#refusal = answer.error;
      } else if (op === "request" || answer.results.some(({ rowsAffected }) => rowsAffected > 0)) {
        this.#writes.changing++;
      }
    }
  }

  /** Why the cases so far have tested nothing; null if they have tested something. */
  get problem(): string | null {
    if (this.#never.size > 0) return `never happened in any case: ${[...this.#never].join(", ")}`;
    const why = this.#whyUntested() ?? untestedIn(this.#results)[0] ?? null;
    return why === null ? null : `nothing was tested: ${why}`;
  }

  /** What the cases have left out. */
  get warning(): string | null {
    const { all, finished } = this.#transactions;
    if (finished === all)
      return this.#isUnlucky ? "every call found its node down" : (this.#warnings?.[0] ?? null);
    return `${all - finished} of ${all} transactions did not finish; give calls a timeoutMs, or the cluster a longer durationMs`;
  }

  /** The documented outcomes that the calls could have had, and never had. */
  get neverSeen(): string[] {
    return neverSeen(this.#outcomes);
  }

  get #isUnlucky(): boolean {
    return !this.#reachedNode && this.#calls.all > 0 && this.#calls.all < fewCalls;
  }

  #whyUntested(): string | null {
    if (this.#transactions.all > 0 && this.#transactions.finished === 0) return this.warning;
    if (this.#hasSometimes || this.#isUnlucky) return null;
    const remedy = "if that is intended, state it as a sometimes property";
    // Programs may have only each other to talk to.
    if (this.#calls.all === 0) return this.#hasOutput ? null : `no call was made; ${remedy}`;
    const [{ all, ok }, what] =
      this.#writes.all > 0 ? [this.#writes, "writes"] : [this.#calls, "calls"];
    if (ok === 0) return `all ${all} ${what} failed (${this.#refusal ?? "no answer"}); ${remedy}`;
    if (this.#writes.all > 0 && this.#writes.changing === 0)
      return `no write changed a row; ${remedy}`;
    if (this.#hasProperty) return null;
    return 'the test has no property; add always, eventually, finally, or checks: ["converge"]';
  }
}
