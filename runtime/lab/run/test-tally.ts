/** Detects a cluster test that has tested nothing. A single case may do nothing, as when its node is down, but not all cases. */
import type { SimModule } from "../../../sim/module/api.ts";
import { InvalidStatements } from "../../../sim/module/invalid-statements.ts";
import { mergeOutcomes, neverSeen, type Outcomes } from "../../../sim/module/outcomes.ts";
import { type OneOff, oneOffsOf } from "../../../sim/module/unfinished-programs.ts";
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
  readonly #transactions = { all: 0, finished: 0, ended: 0 };
  readonly #writes = { all: 0, ok: 0, changing: 0 };
  readonly #calls = { all: 0, ok: 0 };
  readonly #hasPrograms: boolean;
  readonly #programs: SimModule["programs"];
  readonly #invalid = new InvalidStatements();
  /** For each way in which a program did not finish, the number of cases. */
  readonly #unfinished = new Map<string, number>();
  /** The programs that run once, each with the reason why it has finished in no case, or null. */
  readonly #neverFinished = new Map<string, string | null>();
  /** Whether programs have printed, or reached each other. */
  #haveWorked = false;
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
    this.#programs = module.programs;
    // A program may make assertions.
    this.#hasProperty =
      hasChecks || this.#hasPrograms || named.length > 0 || (observe ?? workload) !== undefined;
  }

  get cases(): number {
    return this.#results.length;
  }

  add(
    { sometimes, outcomes, untested = {}, warnings = [] }: RunResult,
    { history, exits, scenario }: Pick<Run, "history" | "exits" | "scenario">,
    clients: TransactionClients,
  ): void {
    const { all, finished, ended } = clients.counts(exits);
    this.#outcomes = mergeOutcomes(this.#outcomes, outcomes);
    // A case has too few transactions to judge its calls alone, and a fault may end any program.
    const { "failed-calls": _, "no-calls": idle, "unfinished-programs": __, ...others } = untested;
    this.#haveWorked ||= this.#hasPrograms && idle === undefined;
    this.#invalid.add(history);
    if (scenario.expect.allow?.includes("unfinished-programs") !== true)
      for (const one of oneOffsOf(this.#programs, exits, scenario.nodes.length))
        this.#addOneOff(one);
    this.#results.push({ untested: all > 0 || this.#hasPrograms ? others : untested });
    const isCounted = (text: string): boolean =>
      this.#unfinished.has(text) ||
      clients.programs.some((name) => text.startsWith(`programs.${name} did not finish`));
    this.#warnings = warnings
      .filter((text) => !isCounted(text))
      .filter((text) => this.#warnings?.includes(text) ?? text !== reasonTexts["no-properties"]);
    for (const name of this.#never) if (sometimes?.[name] === true) this.#never.delete(name);
    this.#hasProperty ||= clients.mayAssert;
    this.#transactions.all += all;
    this.#transactions.finished += finished;
    this.#transactions.ended += ended;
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
    const usual = this.#isUnlucky ? "every call found its node down" : this.#warnings?.[0];
    const lines = new Set([
      this.#cutOff ?? usual,
      this.#ended,
      ...this.#invalid.found().map(({ text }) => text),
      ...Array.from(
        this.#unfinished,
        ([text, cases]) => `in ${cases} of ${this.cases} cases, ${text}`,
      ),
    ]);
    return [...lines].filter((line) => line != null).join("\n") || null;
  }

  /** The documented outcomes that the calls could have had, and never had. */
  get neverSeen(): string[] {
    return neverSeen(this.#outcomes);
  }

  #addOneOff({ name, hasFinished, problem }: OneOff): void {
    if (problem !== null) this.#unfinished.set(problem, (this.#unfinished.get(problem) ?? 0) + 1);
    if (hasFinished) this.#neverFinished.set(name, null);
    else if (!this.#neverFinished.has(name)) this.#neverFinished.set(name, problem);
  }

  get #cutOff(): string | null {
    const { all, finished } = this.#transactions;
    if (finished === all) return null;
    return `${all - finished} of ${all} transactions did not finish; give calls a timeoutMs, or the cluster a longer durationMs`;
  }

  get #ended(): string | null {
    const { all, ended } = this.#transactions;
    if (ended === 0) return null;
    return `${ended} of ${all + ended} transactions were killed, or crashed of an outage`;
  }

  get #isUnlucky(): boolean {
    return !this.#reachedNode && this.#calls.all > 0 && this.#calls.all < fewCalls;
  }

  #whyUntested(): string | null {
    const unfinished = this.#transactions.finished === 0 ? (this.#cutOff ?? this.#ended) : null;
    if (unfinished !== null) return unfinished;
    const never = this.#neverFinished.values().find((problem) => problem !== null);
    if (never !== undefined)
      return `in every case, ${never}; a program with atMs or restart: "never" must exit with 0`;
    if (this.#hasSometimes || this.#isUnlucky) return null;
    const remedy = "if that is intended, state it as a sometimes property";
    // Programs may have only each other to talk to.
    if (this.#calls.all === 0) return this.#haveWorked ? null : `no call was made; ${remedy}`;
    const [{ all, ok }, what] =
      this.#writes.all > 0 ? [this.#writes, "writes"] : [this.#calls, "calls"];
    if (ok === 0) return `all ${all} ${what} failed (${this.#refusal ?? "no answer"}); ${remedy}`;
    if (this.#writes.all > 0 && this.#writes.changing === 0)
      return `no write changed a row; ${remedy}`;
    if (this.#hasProperty) return null;
    return 'the test has no property; add always, eventually, finally, or checks: ["converge"]';
  }
}
