/** Runs a module's clients and fault scripts: generators that are resumed in virtual time. */
import type { Rng } from "../../core/base/rng.ts";
import type { Faults } from "../faults/faults.ts";
import type { SimNode } from "../host/node.ts";
import { exactJson, parseExact } from "../scenario/json-values.ts";
import { OwnNode } from "../protocol/node.ts";
import { readNumber, ScenarioError, show } from "../scenario/json-reader.ts";
import { readInjected } from "./injection.ts";
import type {
  Answer,
  BegunFault,
  Call,
  Client,
  FaultInput,
  Message,
  NodeRef,
  ReadOptions,
  Reply,
  RequestOptions,
  Script,
  SqlParams,
  Statement,
  Steps,
  WriteOptions,
} from "./api.ts";
import type { Request } from "./call-log.ts";
import { type Calls, readOptions } from "./calls.ts";
import type { Filters } from "./filters.ts";
import { readScript } from "./read-module.ts";
import { readStatement, readStatements } from "./statements.ts";
import { describeError, type UserCode } from "../protocol/user-code.ts";
import { nodeOf, type Seen, SimView, sqlStoreOf } from "./views.ts";

/** What the scripts of one run act on. */
export interface Stage {
  readonly seen: Seen;
  readonly code: UserCode;
  readonly calls: Calls;
  readonly faults: Faults;
  readonly filters: Filters;
  /** Set when the faults have ended. Scripts then start no new actions. */
  over: boolean;
  /** Called when a client has handled an answer from this node. */
  answered(node: number): void;
}

/** A script that is resumed this often without time passing is assumed to be in an endless loop. */
const maxStepsAtOnce = 100_000;

/** How far back to look for the previous round of a loop. */
const recentSteps = 100;

class Forgotten extends ScenarioError {}

/** What a script waits for. */
class Step {
  readonly name: string;
  readonly begin: (resume: (result?: unknown) => void) => void;
  /** Created now to capture a stack that has the script's line. */
  readonly #origin = new Error();

  constructor(name: string, begin: Step["begin"]) {
    this.name = name;
    this.begin = begin;
  }

  /** Identifies the place in the script, without the frames of whatever resumed it. */
  get place(): string {
    return this.#origin.stack?.split("#next")[0] ?? "";
  }

  /** Such as `sleep() (shop.ts:12)`. */
  get text(): string {
    return describeError(Object.assign(new Error(`${this.name}()`), { stack: this.#origin.stack }));
  }

  /**
   * @param thrown what the script has thrown since, most likely because it used the step as if it
   * were the result
   */
  forgotten(thrown?: unknown): Error {
    const then = thrown === undefined ? "" : `${describeError(thrown)}; `;
    const error = new Forgotten(
      "",
      `${then}${this.name}() does nothing by itself: write yield* before it`,
    );
    return Object.assign(error, { stack: this.#origin.stack });
  }
}

export class RunningScript extends SimView implements Client {
  readonly name: string;
  readonly index: number;
  readonly #stage: Stage;
  /** The script's name in error messages, such as `clients.buyer`. */
  readonly path: string;
  /** The step that the script has created but not yet waited for. */
  #made: Step | null = null;
  /** The latest steps; empty once the script has returned. */
  #recent: Step[] = [];
  /** When the script is cut off. */
  readonly #endMs: number;
  #stepUs = -1;
  #stepsAtOnce = 0;

  constructor(stage: Stage, rng: Rng, path: string, name: string, index: number, finish: boolean) {
    super(stage.seen, rng, name);
    const { durationMs, expect } = stage.seen.world.scenario;
    this.#endMs = durationMs + (finish ? expect.convergeWithinMs : 0);
    this.#stage = stage;
    this.path = path;
    this.name = name;
    this.index = index;
  }

  start(script: Script): void {
    const steps = this.#stage.code.attempt(this.path, () => readScript(script(this)));
    if (steps !== undefined) this.#stage.seen.world.after(0, () => this.#resume(steps));
  }

  /**
   * The wait in which the run's end found the script, if the code after it has never run. Null for a script that
   * has returned, or that goes round a loop.
   */
  get cutOffAt(): string | null {
    const last = this.#recent.at(-1);
    if (last === undefined) return null;
    return this.#recent.find(({ place }) => place === last.place) === last ? last.text : null;
  }

  /** Whether the script has neither returned nor been cut off. */
  get isActive(): boolean {
    return this.#recent.length > 0 && (!this.#stage.over || this.nowMs < this.#endMs);
  }

  sleep(ms: number): Steps {
    readNumber(ms, "sleep", 0, Infinity, "a number of milliseconds");
    const { world } = this.#stage.seen;
    return this.#step("sleep", (resume) => {
      if (this.nowMs + ms > this.#endMs) return;
      world.after(ms * 1000, () => {
        if (this.isActive) resume();
      });
    });
  }

  execute<R>(
    node: NodeRef,
    sql: string,
    params?: SqlParams,
    options?: WriteOptions,
  ): Steps<Answer<R>> {
    return this.#call("execute", node, () => [readStatement(sql, params, "execute")], options);
  }

  transaction<R>(
    node: NodeRef,
    statements: readonly Statement[],
    options?: WriteOptions,
  ): Steps<Answer<R>> {
    return this.#call(
      "transaction",
      node,
      () => readStatements(statements, "transaction"),
      options,
    );
  }

  query<R>(
    node: NodeRef,
    sql: string,
    params?: SqlParams,
    options?: ReadOptions,
  ): Steps<Answer<R>> {
    return this.#call("query", node, () => [readStatement(sql, params, "query")], options);
  }

  request<Value>(ref: NodeRef, given: unknown, options?: RequestOptions): Steps<Reply<Value>> {
    const node = nodeOf(this.#stage.seen.world, ref, "request");
    if (!(node instanceof OwnNode)) {
      throw new ScenarioError(
        "request",
        "is for a module's protocol; Patina takes execute and query",
      );
    }
    return this.#ask("request", node, {
      client: this.name,
      op: "request",
      data: parseExact(exactJson(given, "request")),
      statements: [],
      options: readOptions(options, "request", "request"),
    });
  }

  fault(given: FaultInput): BegunFault {
    const { seen, faults, over } = this.#checkedStage("fault");
    if (over) return { begun: false, lift() {} };
    const id = faults.inject(readInjected(given, seen.world));
    return {
      begun: id !== null,
      lift: () => {
        if (id !== null) this.#checkedStage("lift").faults.lift(id);
      },
    };
  }

  release(which: (message: Message) => boolean = () => true): number {
    return this.#stage.filters.release(which);
  }

  /**
   * Returns the stage, if a script may act now. Properties and filters run inside a node's handler, where a fault must
   * not begin.
   */
  #checkedStage(name: string): Stage {
    if (/^(clients|faults)\./.test(this.#stage.code.running ?? "")) return this.#stage;
    throw new ScenarioError(name, "only clients and fault scripts may do that");
  }

  #call<R>(
    name: string,
    ref: NodeRef,
    read: () => Call["statements"],
    given: unknown,
  ): Steps<Answer<R>> {
    const stage = this.#stage;
    const node = nodeOf(stage.seen.world, ref, name);
    if (node instanceof OwnNode) {
      throw new ScenarioError(name, "the module's protocol has no database; use client.request");
    }
    if (node.store !== null) sqlStoreOf(node.store);
    const op = name === "query" ? "query" : "execute";
    const options = readOptions(given, op, name);
    const request = { client: this.name, op, statements: read(), options } as const;
    return this.#ask(name, node, request);
  }

  #ask<T>(name: string, node: SimNode, request: Request): Steps<T> {
    const stage = this.#stage;
    return this.#step(name, (resume) =>
      stage.calls.begin(node, request, (answer) => {
        resume(answer);
        stage.answered(node.n);
      }),
    );
  }

  #step<T>(name: string, begin: Step["begin"]): Steps<T> {
    if (this.#made !== null) throw this.#made.forgotten();
    const step = new Step(name, begin);
    this.#made = step;
    return (function* (): Steps<T> {
      return (yield step) as T;
    })();
  }

  #resume(steps: Steps<unknown>, result?: unknown): void {
    const stage = this.#stage;
    const step = stage.code.attempt(this.path, () => {
      const { done, value } = this.#next(steps, result);
      if (value === this.#made) this.#made = null;
      if (this.#made !== null) throw this.#made.forgotten();
      if (done === true) return undefined;
      if (!(value instanceof Step)) {
        throw new ScenarioError(
          "",
          `yields ${show(value)}; to wait, write yield* client.sleep(ms)`,
        );
      }
      this.#countStep();
      return value;
    });
    if (step === undefined) this.#recent = [];
    else if (this.#recent.push(step) > recentSteps) this.#recent.shift();
    if (step !== undefined && this.isActive) step.begin((next) => this.#resume(steps, next));
  }

  #next(steps: Steps<unknown>, result: unknown): IteratorResult<unknown, unknown> {
    try {
      return steps.next(result);
    } catch (error) {
      throw this.#made === null || error instanceof Forgotten ? error : this.#made.forgotten(error);
    }
  }

  #countStep(): void {
    const { nowUs } = this.#stage.seen.world.kernel;
    this.#stepsAtOnce = nowUs === this.#stepUs ? this.#stepsAtOnce + 1 : 0;
    this.#stepUs = nowUs;
    if (this.#stepsAtOnce < maxStepsAtOnce) return;
    throw new ScenarioError("", "loops without letting time pass: sleep for more than 0 ms");
  }
}
