/** Runs a user's module (clients, faults, properties, a protocol) in one simulation, whose events it receives as a `Check`. */
import type { Rng } from "../../core/base/rng.ts";
import type { StoreRequest, StoreResponse } from "../../core/node/event.ts";
import type { TraceEvent, TraceHeader } from "../../core/trace/trace-event.ts";
import { encodePush } from "../../core/wire/gossip-messages.ts";
import type { Check } from "../host/check.ts";
import type { Faults } from "../faults/faults.ts";
import type { SimNode } from "../host/node.ts";
import { KeyValueService } from "../protocol/key-value-service.ts";
import { TimerCounts } from "../protocol/timer-counts.ts";
import { Topologies } from "../protocol/topology.ts";
import { type MakeOwnNode, OwnNode, type SimulatedRun } from "../protocol/node.ts";
import { Settling } from "./settling.ts";
import type { RunResult } from "../measure/result.ts";
import { ScenarioError, show } from "../scenario/json-reader.ts";
import type { SimWorld } from "../world/world.ts";
import type { Call, Script, SimModule } from "./api.ts";
import type { CallLog } from "./call-log.ts";
import { Calls } from "./calls.ts";
import { OwnSpreading } from "./dissemination.ts";
import { type Filter, Filters } from "./filters.ts";
import { ObserverView } from "./injection.ts";
import { type InvalidStatement, InvalidStatements } from "./invalid-statements.ts";
import { outcomesOf } from "./outcomes.ts";
import { Properties } from "./properties.ts";
import { failedCalls } from "./failed-calls.ts";
import type { ProgramStage } from "./programs.ts";
import { frozenCopy, GrowingList } from "./read-only.ts";
import { reasonTexts, type Untested } from "../measure/untested.ts";
import { RunningScript, type Stage } from "./scripts.ts";
import { readStatements, storeForm } from "./statements.ts";
import { type OneOff, oneOffsOf } from "./unfinished-programs.ts";
import { UserCode } from "../protocol/user-code.ts";
import { type Seen, sqlStoreOf } from "./views.ts";
import { WorkloadRun } from "./workload-run.ts";
import { readWorkloadOptions } from "../workloads/read-workload.ts";
import type { DiskFate } from "../scenario/scenario.ts";

export class ModuleRun implements Check {
  readonly code: UserCode;
  readonly filters: Filters;
  /** Tracks when the module's protocol has converged; null unless it has its own protocol. */
  readonly settling: Settling | null;
  readonly workload: WorkloadRun | null = null;
  readonly #module: SimModule;
  readonly #world: SimWorld;
  readonly #sim: ObserverView;
  readonly #stage: Stage;
  readonly #log: CallLog;
  readonly #properties: Properties;
  readonly #scripts: (readonly [RunningScript, Script])[] = [];
  readonly #clientNames: string[] = [];
  readonly #metrics: Record<string, number | null> = {};
  readonly #timers = new TimerCounts();
  readonly #programWarnings = new Set<string>();
  #isStarted = false;

  constructor(
    module: SimModule,
    world: SimWorld,
    faults: Faults,
    log: CallLog,
    rng: Rng,
    makeNode?: MakeOwnNode,
  ) {
    const { clients: counts = {}, off = [] } = world.scenario;
    const code = new UserCode(world, rng.fork("libraries"));
    const seen: Seen = {
      world,
      views: new GrowingList("sim.nodes"),
      output: new GrowingList("sim.output"),
      exits: new GrowingList("sim.exits"),
      history: log.history,
      state: undefined,
    };
    const isOn = ([path]: readonly [string, unknown]): boolean => !off.includes(path);
    const filters = Object.entries(module.filters ?? {}).map(([name, filter]): Filter => {
      const sim = new ObserverView(seen, rng.fork(`filters/${name}`), faults, false);
      return [`filters.${name}`, (message) => filter(message, sim)];
    });
    world.hasClients = true;
    this.code = code;
    this.filters = new Filters(world, code, filters.filter(isOn));
    this.#module = module;
    this.#world = world;
    this.#log = log;
    log.answered = (n) => this.changed(n);
    this.#sim = new ObserverView(seen, rng.fork("sim"), faults, true);
    this.#properties = new Properties(world, code, this.#sim, module);
    this.#stage = {
      seen,
      code,
      faults,
      calls: new Calls(world, code, log, faults.calls),
      filters: this.filters,
      over: false,
      answered: (n) => this.changed(n),
    };
    const add = (
      path: string,
      name: string,
      index: number,
      script: Script,
      finish = false,
    ): void => {
      const own = rng.fork(`${path}/${index}`);
      this.#scripts.push([new RunningScript(this.#stage, own, path, name, index, finish), script]);
    };
    for (const [name, client] of Object.entries(module.clients ?? {})) {
      const count = counts[name] ?? 1;
      for (let i = 0; i < count; i++) {
        const own = count === 1 ? name : `${name}/${i}`;
        this.#clientNames.push(own);
        if (typeof client === "function") add(`clients.${name}`, own, i, client);
        else add(`clients.${name}`, own, i, client.run, client.finish);
      }
    }
    for (const [name, script] of Object.entries(module.faults ?? {})) {
      if (!off.includes(`faults.${name}`)) add(`faults.${name}`, name, 0, script);
    }
    if (module.workload !== undefined) {
      const options = readWorkloadOptions(module.workload, world.scenario.params);
      this.workload = new WorkloadRun(options, this.#stage, rng.fork("workload"), module.tolerates);
      this.#clientNames.push(...this.workload.clientNames);
    }
    const { dissemination, protocol } = module;
    this.settling =
      protocol === undefined ? null : new Settling(world, this.#properties, this.workload);
    if (protocol !== undefined) {
      const handled = (n: number, isNew: boolean): void => this.changed(n, isNew);
      const kv = new KeyValueService(world, rng.fork("kv"));
      const topologies = new Topologies(world.scenario.nodes.length, rng.fork("topology"));
      const ghost = (): unknown => seen.state;
      const timers = this.#timers;
      const run: SimulatedRun = {
        world,
        timers,
        code,
        kv,
        topologies,
        ghost,
        make: protocol,
        handled,
      };
      world.makeNode = (...parts) => makeNode?.(run, parts) ?? new OwnNode(run, parts);
    }
    world.detector = module.detector && {
      make: module.detector,
      params: world.scenario.params,
      attempt: (name, work) => code.attempt(name, work),
    };
    if (dissemination === undefined) return;
    world.spreading = (parts) => new OwnSpreading(parts, world, code, dissemination);
  }

  get history(): readonly Call[] {
    return this.#stage.seen.history.shown;
  }

  get seen(): Seen {
    return this.#stage.seen;
  }

  /** Call once the module has its `state`. */
  get programStage(): ProgramStage {
    const { state, history, output, exits } = this.#stage.seen;
    const record = <T extends { readonly node: number }>(list: GrowingList<T>, item: T): void => {
      list.add(frozenCopy(item));
      // Properties are evaluated on a node, and a program may outlive its own.
      const isUp = this.#world.nodes[item.node]?.live === true;
      this.changed(isUp ? item.node : (this.#sim.live[0]?.n ?? item.node));
    };
    return {
      state,
      hasOpenCalls: () => history.items.some(({ answer }) => answer === null),
      wouldPass: () => this.#properties.wouldPass(),
      warn: (text) => void this.#programWarnings.add(text),
      printed: (line) => record(output, line),
      exited: (exit) => record(exits, exit),
    };
  }

  get hasActiveScripts(): boolean {
    if (this.settling === null && this.workload?.isDone === false) return true;
    return this.#scripts.some(([{ isActive }]) => isActive);
  }

  /** What the module changes in the header of the trace. */
  header(): Partial<Pick<TraceHeader, "schema" | "module">> {
    const clients = this.#clientNames;
    if (this.settling === null) return { module: { clients } };
    return { schema: [], module: { clients, protocol: true } };
  }

  /** Call when the nodes have opened their disks, before they start. */
  prepare(): void {
    const { state, observe, setup } = this.#module;
    this.#stage.seen.state = this.code.attempt("state", () => state?.());
    if (observe !== undefined) {
      this.#world.trace.listen((line) => {
        // A note logged by `observe` itself would call it recursively.
        if (this.code.running === "observe") return;
        this.code.attempt("observe", () => observe(JSON.parse(line) as TraceEvent, this.#sim));
      });
    }
    if (setup === undefined) return;
    this.code.attempt("setup", () => this.#setUp(setup));
    // Checkpoint, so that a power loss does not undo the setup.
    for (const node of this.#world.nodes) node.checkpointDue();
    // Nodes that share rows must already know each other, so that none of them decides a write without the others.
    const met = this.#world.nodes.map(({ address, nodeId }) => ({ address, nodeId, epoch: 0 }));
    for (const node of this.#world.nodes) node.formerMembers = met;
  }

  /** Call when the nodes have started. */
  start(): void {
    this.#isStarted = true;
    this.sample();
    for (const [running, script] of this.#scripts) running.start(script);
    this.workload?.start();
  }

  /** Call when the faults end. Stops scripts and filters. */
  stop(): void {
    this.#stage.over = true;
    this.filters.lift();
    this.workload?.stop();
  }

  /** Call when something has happened on a node that properties may depend on. */
  changed(n: number, maySettle = true): void {
    if (!this.#isStarted) return;
    this.#properties.look(n);
    // End the run at the violation. Programs would go on for up to a minute, which would slow every step of shrinking.
    const { violations, scenario } = this.#world;
    if (this.#module.programs !== undefined && violations.length > scenario.expect.violations)
      this.#world.broken = true;
    if (maySettle) this.settling?.look();
  }

  committed(node: SimNode): void {
    // Workloads require durable writes, which a real node gives by default (`synchronous = full`).
    if (this.workload !== null) node.checkpointDue();
    this.changed(node.n);
  }

  stored(node: SimNode, _request: StoreRequest, { type }: StoreResponse): void {
    if (type === "receive" || type === "mergeRows") this.changed(node.n);
  }

  booted(node: SimNode): void {
    this.changed(node.n);
  }

  dying(node: SimNode, fate: DiskFate | "left"): void {
    if (fate === "lost") this.workload?.lostDisk(node);
    this.#stage.calls.disconnect(node);
    const { settling } = this;
    // The node is still up at this point, so evaluate the properties in a later event.
    if (settling !== null) this.#world.after(0, () => settling.look());
  }

  sample(): void {
    for (const { n } of this.#world.nodes) this.changed(n, false);
    this.settling?.look();
  }

  atEnd(): void {
    this.#reportMistake();
    this.workload?.atEnd();
    this.#properties.atEnd();
    for (const [name, metric] of Object.entries(this.#module.metrics ?? {})) {
      this.code.attempt(`metrics.${name}`, () => {
        const value: unknown = metric(this.#sim);
        if (value !== null && typeof value !== "number") {
          throw new ScenarioError("", `must return a number or null, not ${show(value)}`);
        }
        // 0 divided by 0 is no value. Infinity is one: it often stands for "never".
        this.#metrics[name] = Number.isNaN(value) ? null : value;
      });
    }
    const { history, views, output, exits } = this.#stage.seen;
    for (const list of [history, views, output, exits])
      this.code.attempt("module", () => list.verify());
  }

  /** Whether the module is expected to begin a fault: it has fault scripts, and no filter has acted on a message instead. */
  get wantsFaults(): boolean {
    const hasScripts = this.#scripts.some(([{ path }]) => path.startsWith("faults."));
    return hasScripts && Object.values(this.filters.counts).every((count) => count === 0);
  }

  /** The reasons why the run tested nothing. @param isWatched whether it is measured or traced, and so needs no properties */
  untested(isWatched: boolean): Untested {
    // Listed calls are what shrinking has left of a failure. A mended protocol may refuse them all.
    const isListed = this.#world.scenario.calls !== undefined;
    const failed = isListed
      ? null
      : (failedCalls(this.history, this.workload !== null) ?? this.workload?.whyUntested ?? null);
    const isBare = !this.#hasProperties && this.settling !== null && this.#scripts.length === 0;
    const [cutOff] = this.#hasProperties && this.history.length > 0 ? [] : this.#cutOff();
    const unfinished = this.#oneOffs.find(({ hasFinished }) => !hasFinished)?.problem;
    return {
      ...(this.#isIdle && { "no-calls": reasonTexts["no-calls"] }),
      ...(unfinished != null && { "unfinished-programs": unfinished }),
      ...(failed !== null && { "failed-calls": failed }),
      ...(isBare && !isWatched && { "no-properties": reasonTexts["no-properties"] }),
      ...(cutOff !== undefined && { "unfinished-clients": cutOff }),
    };
  }

  /** Whether it has programs, and nothing shows that they did any work. Output on standard error does not count. */
  get #isIdle(): boolean {
    const { programs, sometimes = {} } = this.#module;
    // With `sometimes`, the module says itself what must happen.
    if (programs === undefined || Object.keys(sometimes).length > 0) return false;
    const hasPrinted = this.seen.output.items.some(({ stream }) => stream === "stdout");
    return this.history.length === 0 && !hasPrinted && !this.#log.hasReachedProgram;
  }

  get #oneOffs(): OneOff[] {
    const { nodes } = this.#world.scenario;
    return oneOffsOf(this.#module.programs, this.seen.exits.items, nodes.length);
  }

  get #hasSchemaFaults(): boolean {
    const { schema = 0, alter = 0 } = this.#stage.faults.begun;
    return schema + alter > 0;
  }

  get #invalidStatements(): InvalidStatement[] {
    // A program that has not finished may have been the migration.
    const isFixed = !this.#hasSchemaFaults && this.#oneOffs.every((one) => one.hasFinished);
    return new InvalidStatements().add(this.history).found(isFixed);
  }

  /** Whether anything but the assertions of its scripts looks at the run. */
  get #hasProperties(): boolean {
    const {
      always,
      eventually,
      finally: atEnd,
      sometimes,
      metrics,
      observe,
      workload,
    } = this.#module;
    const names = Object.keys({ ...always, ...eventually, ...atEnd, ...sometimes, ...metrics });
    return names.length > 0 || (observe ?? workload) !== undefined;
  }

  /** Describes the clients of which no copy has returned or gone round a loop. */
  #cutOff(): string[] {
    return Object.keys(this.#module.clients ?? {}).flatMap((name) => {
      const copies = this.#scripts.filter(([{ path }]) => path === `clients.${name}`);
      const [first] = copies[0] ?? [];
      if (first === undefined || copies.some(([{ cutOffAt }]) => cutOffAt === null)) return [];
      return `clients.${name} was cut off at ${first.cutOffAt}, and the code after it never ran; raise durationMs`;
    });
  }

  #warnings(): string[] {
    const probes = this.#invalidStatements.filter(({ mayProbe }) => mayProbe);
    const ofPrograms = [...this.#programWarnings, ...probes.map(({ text }) => text)];
    // A refusal that a program has caught may be why it has failed.
    if (this.#world.violations.length > 0) return ofPrograms;
    const { allow = [] } = this.#world.scenario.expect;
    const isUnchecked =
      !this.#hasProperties && this.settling !== null && !allow.includes("no-properties");
    return [
      ...ofPrograms,
      ...(this.workload?.warnings ?? []),
      ...Array.from(this.code.missed, (what) => `${what} is not simulated: its callback never ran`),
      ...(isUnchecked ? [reasonTexts["no-properties"]] : []),
      ...(allow.includes("unfinished-clients") ? [] : this.#cutOff()),
      ...(allow.includes("unfinished-programs")
        ? []
        : this.#oneOffs.flatMap(({ problem }) => problem ?? [])),
    ];
  }

  result(): Pick<
    RunResult,
    | "calls"
    | "workload"
    | "warnings"
    | "timers"
    | "filtered"
    | "filteredBy"
    | "metrics"
    | "sometimes"
    | "outcomes"
    | "ownProtocol"
  > {
    const { clients, filters, metrics, sometimes } = this.#module;
    const values = Object.keys(metrics ?? {}).map((name) => [name, this.#metrics[name] ?? null]);
    const warnings = this.#warnings();
    const outcomes = outcomesOf(this.history);
    const hasCalls = clients !== undefined || this.history.length > 0;
    return {
      ...(this.settling === null ? {} : { ownProtocol: true }),
      ...(warnings.length > 0 && { warnings }),
      ...this.#timers.report(),
      ...(hasCalls ? { calls: this.#log.counts() } : {}),
      ...(Object.keys(outcomes).length > 0 && { outcomes }),
      ...(this.workload && { workload: this.workload.result() }),
      ...(filters === undefined
        ? {}
        : { filtered: { ...this.filters.counts }, filteredBy: this.filters.countsByName }),
      ...(metrics === undefined ? {} : { metrics: Object.fromEntries(values) }),
      ...(sometimes === undefined ? {} : { sometimes: { ...this.#properties.happened } }),
    };
  }

  /**
   * Reports an invalid statement: with no writes, every property would hold trivially. But a
   * statement may legitimately fit only one of two schemas.
   */
  #reportMistake(): void {
    const wrong = this.#invalidStatements.find(({ mayProbe }) => !mayProbe);
    if (wrong !== undefined)
      this.#world.report("module", null, wrong.text, { calls: [wrong.call.id] });
    const { calls } = this.#stage;
    if (calls.mistake === null || this.#hasSchemaFaults) return;
    const { call, error } = calls.mistake;
    const sql = show(call.statements.map((statement) => statement.sql).join("; "));
    this.#world.report("module", null, `${call.client}: a statement is wrong: ${error}, in ${sql}`);
  }

  /**
   * Commits on the first node, and hands the version to the others directly, bypassing the network.
   */
  #setUp(setup: NonNullable<SimModule["setup"]>): void {
    const [first, ...others] = this.#world.nodes as [SimNode, ...SimNode[]];
    if (first.store === null) return;
    sqlStoreOf(first.store);
    first.submit({
      type: "sql",
      statements: readStatements(setup, "setup").map(storeForm),
      done: (outcome) => {
        if (outcome.type === "failed") {
          this.code.fail(`setup: ${outcome.error}`);
          return;
        }
        for (const chunk of outcome.chunks) {
          if (chunk.actor !== first.actor) this.code.fail("setup: cannot write regional tables");
          const push = { from: first.address, bytes: encodePush(chunk, 1) };
          for (const node of others) node.signal({ type: "message", plane: "gossip", ...push });
        }
      },
    });
  }
}
