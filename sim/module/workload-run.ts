/**
 * Runs a module's `workload`: its clients or the scenario's `calls`, then the final client (which checks that the nodes recover
 * after the faults), then its checker.
 */
import type { Rng } from "../../core/base/rng.ts";
import { brief, type Operation, type Verdict } from "../history/operation.ts";
import type { SimNode } from "../host/node.ts";
import type { WorkloadReport } from "../measure/result.ts";
import { OwnNode } from "../protocol/node.ts";
import { randomOf } from "../protocol/random.ts";
import { readOneOf } from "../scenario/json-reader.ts";
import type { PlannedCall } from "../scenario/scenario.ts";
import { type Asked, clientsOf, type Cluster, usualTimeoutMs } from "../workloads/clients.ts";
import { FinalClient, finalName } from "../workloads/final-client.ts";
import { replyOf, statementOf } from "../workloads/in-sql.ts";
import { workloadOf } from "../workloads/read-workload.ts";
import { reportOf } from "../workloads/report.ts";
import type { Done, Waits, Workload, WorkloadOptions } from "../workloads/workload.ts";
import type { SimWorld } from "../world/world.ts";
import type { Call } from "./api.ts";
import { type HealthyCore, healthyCore } from "./healthy-core.ts";
import { operationsOf } from "./operations.ts";
import type { Stage } from "./scripts.ts";
import { lastingTexts, readTolerance, type Tolerance, type Tolerated } from "./tolerance.ts";

export class WorkloadRun {
  /** The calls made while faults lasted, as a scenario lists them. */
  readonly made: PlannedCall[] = [];
  readonly warnings: string[] = [];
  readonly clientNames: readonly string[];
  readonly #options: WorkloadOptions;
  readonly #workload: Workload;
  readonly #tolerated: Tolerated;
  readonly #stage: Stage;
  readonly #world: SimWorld;
  readonly #rng: Rng;
  readonly #cluster: Cluster;
  readonly #clients: Waits<unknown>[];
  readonly #ended: Operation[] = [];
  /** When each node last lost its disk, in milliseconds. */
  readonly #wipedMs = new Map<unknown, number>();
  #lastValue = 0;
  #messages: number | null = null;
  #recovery: Verdict | null = null;

  /** @throws ScenarioError if the scenario lists calls of another workload */
  constructor(options: WorkloadOptions, stage: Stage, rng: Rng, tolerates?: Tolerance) {
    const { world } = stage.seen;
    const { calls } = world.scenario;
    this.#options = options;
    this.#workload = workloadOf(options);
    this.#tolerated = readTolerance(tolerates, world.scenario.nodes.length);
    this.#stage = stage;
    this.#world = world;
    this.#rng = rng;
    this.#cluster = {
      ended: this.#ended,
      nowMs: () => world.kernel.nowUs / 1000,
      unique: () => ++this.#lastValue,
      call: (call) => this.#call(call),
      *sleep(ms) {
        yield (resume) => world.after(Math.max(1, Math.round(ms * 1000)), resume);
      },
    };
    const clients = clientsOf(this.#workload, options, this.#cluster, world.scenario, rng);
    this.#clients = calls?.map((call) => this.#replay(call)) ?? [...clients.values()];
    this.clientNames = [
      ...new Set(calls?.map(({ client }) => client) ?? clients.keys()),
      finalName,
    ];
    calls?.forEach(({ request }, i) => {
      readOneOf(request.op, `calls[${i}].request.op`, Object.keys(this.#workload.replies));
      this.#reserveValues(request);
    });
  }

  /** Makes a call now, for a host that chooses the times itself. Returns false if the workload has no such op. */
  ask(call: Omit<PlannedCall, "atMs">): boolean {
    if (!Object.hasOwn(this.#workload.replies, call.request.op)) return false;
    this.#reserveValues(call.request);
    this.#resume(this.#call(call), () => true);
    return true;
  }

  /** Raises the counter of unique values above every number in the request, so that the final client repeats none of them. */
  #reserveValues(request: PlannedCall["request"]): void {
    for (const digits of JSON.stringify(request).match(/\d{1,15}/g) ?? [])
      this.#lastValue = Math.max(this.#lastValue, Number(digits));
  }

  get isDone(): boolean {
    return this.#recovery !== null;
  }

  /** Why the run tested nothing, if only the final client changed anything. That client has no rival and meets no fault. */
  get whyUntested(): string | null {
    const { isChange = ({ op }) => op !== "read" } = this.#workload;
    const calls = this.#operations().filter(({ client }) => client !== finalName);
    const removes = calls.filter(({ op, outcome }) => op === "remove" && outcome === "ok");
    // Fewer may all miss by chance.
    if (removes.length >= 20 && removes.every(({ result }) => result === false))
      return "no remove took effect";
    if (calls.some((call) => call.outcome === "ok" && isChange(call as Done))) return null;
    const what = this.#options.name === "lock" ? "client held the lock" : "write succeeded";
    return `no ${what} within durationMs`;
  }

  start(): void {
    for (const client of this.#clients) this.#resume(client, () => !this.#stage.over);
  }

  /** Call when the faults end. */
  stop(): void {
    this.#messages = this.#world.traffic.totalMessages;
    this.#resume(this.#finish(), () => true);
  }

  lostDisk({ n }: SimNode): void {
    this.#wipedMs.set(n, this.#cluster.nowMs());
  }

  atEnd(): void {
    const operations = this.#operations();
    if (this.#stage.code.failed) return;
    const safety = this.#workload.check(operations);
    const recovery = this.#recovery ?? safety;
    if (safety.verdict !== "ok") this.#report(safety);
    else this.#reportStuck(recovery);
  }

  result(): WorkloadReport {
    const calls = this.#operations().filter(({ client }) => client !== finalName);
    return reportOf(this.#options.name, calls, this.#messages ?? this.#world.traffic.totalMessages);
  }

  #report(found: Verdict): void {
    if (found.verdict === "ok") return;
    const { verdict, text, ...more } = found;
    const finding = { kind: verdict as string, ...more };
    const name = finding.kind === "progress" ? "progress" : this.#options.name;
    this.#world.report(`finally:${name}`, null, text, finding);
  }

  #core(): HealthyCore {
    const staying = this.#stage.faults.active.map(({ fault }) => fault);
    return healthyCore(this.#world, staying);
  }

  /** Reports that the nodes did not recover, unless more is broken than the protocol tolerates. */
  #reportStuck(found: Verdict): void {
    if (found.verdict === "ok") return;
    const { others } = this.#core();
    const { nodes, faults } = this.#tolerated;
    if (others.size > nodes || others.values().some((one) => one && !faults.includes(one))) {
      this.warnings.push(
        "the nodes did not recover or agree, which is not required under permanent faults beyond what the protocol tolerates",
      );
      return;
    }
    const broken = Array.from(
      others,
      ([n, fault]) =>
        `${this.#world.nodes[n]?.name} stays ${fault ? lastingTexts[fault] : "impaired"}`,
    );
    const text = broken.length === 0 ? found.text : `while ${broken.join(" and ")}: ${found.text}`;
    this.#report({ ...found, text });
  }

  /** The healthy nodes, and those that still have a link to one of them: a leader among these may stay. */
  #reachableNodes(): number[] {
    const { nodes, others } = this.#core();
    const linked = others.keys().filter((n) => (others.get(n) ?? "unlink") === "unlink");
    return [...nodes, ...linked];
  }

  #resume(waits: Waits<unknown>, isOn: () => boolean): void {
    if (this.#stage.code.failed || !isOn()) return;
    const step = waits.next();
    if (step.done !== true) step.value(() => this.#resume(waits, isOn));
  }

  *#replay({ atMs, ...call }: PlannedCall): Waits {
    yield* this.#cluster.sleep(atMs);
    if (call.node < this.#world.nodes.length) yield* this.#call(call);
  }

  *#call(call: Omit<PlannedCall, "atMs">): Waits<Asked> {
    const stage = this.#stage;
    const {
      client,
      node,
      request: data,
      timeoutMs = this.#options.timeoutMs ?? usualTimeoutMs,
    } = call;
    const options = { timeoutMs, readOnly: data.op === "read" };
    const isSql = !(this.#world.nodes[node] instanceof OwnNode);
    const op = isSql ? (options.readOnly ? "query" : "execute") : "request";
    const statements = isSql ? [statementOf(this.#options.name, data)] : [];
    const request = { client, op, data, statements, options } as const;
    const id = stage.seen.history.items.length;
    if (!stage.over) this.made.push({ atMs: this.#cluster.nowMs(), ...call });
    let asked!: Asked;
    yield (resume) =>
      stage.calls.begin(this.#world.nodes[node] as SimNode, request, () => {
        [asked] = this.#operations(stage.seen.history.items.slice(id, id + 1)) as [Asked];
        this.#ended.push(asked);
        stage.answered(node);
        resume();
      });
    return asked;
  }

  *#finish(): Waits {
    const { timeoutMs = usualTimeoutMs, leaseMs = 0 } = this.#options;
    do yield* this.#cluster.sleep(10);
    while (this.#ended.length < this.made.length || this.#world.awaited.size > 0);
    const isAtRisk = ({ node, start, outcome }: Operation, { others }: HealthyCore): boolean =>
      this.#workload.isLocal === true &&
      outcome === "ok" &&
      (start <= (this.#wipedMs.get(node) ?? -1) ||
        others.has(node as number) ||
        this.#world.nodes[node as number]?.live !== true);
    this.#recovery = yield* new FinalClient(this.#workload, this.#cluster, {
      rng: randomOf(this.#rng.fork(finalName)),
      timeoutMs,
      withinMs: this.#world.scenario.expect.convergeWithinMs + leaseMs,
      nodes: () => this.#reachableNodes(),
      healthy: () => this.#core().nodes,
      operations: () => {
        const core = this.#core();
        return this.#operations().map((one) =>
          isAtRisk(one, core) ? { ...one, outcome: "unknown" } : one,
        );
      },
    }).run();
  }

  /** The calls with the workload's ops, also those of the module's own clients. A reply of the wrong shape ends the run. */
  #operations(calls: readonly Call[] = this.#stage.seen.history.items): Asked[] {
    const { replies } = this.#workload;
    return operationsOf(calls, ({ op, data, answer, node }): Partial<Asked> | null => {
      const shape = Object.hasOwn(replies, data?.op) ? replies[data.op] : undefined;
      if (shape === undefined) return null;
      const [wanted, fits] = shape;
      const owner = data.owner === undefined ? {} : { value: data.owner };
      if (answer?.ok === false) return { ...owner, error: answer.error, redirect: answer.redirect };
      if (answer !== null && op !== "request")
        return { ...owner, result: replyOf(this.#options.name, data.op, answer) };
      if (answer === null || fits(answer.value)) return owner;
      this.#stage.code.fail(
        `workload ${this.#options.name}: the reply to ${brief(data)} must be ${wanted}, but ` +
          `${this.#world.nodes[node]?.name} replied ${brief(answer.value)}; to refuse a request, reply with refusal("why")`,
      );
      return null;
    });
  }
}
