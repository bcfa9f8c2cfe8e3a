/** Presents a complete `patina agent` to the simulator as a node. Faults and calls become what an operator or client would do. */
import { tablesOf } from "../../../../sim/scenario/parse-schemas.ts";
import type { Event } from "../../../../core/node/event.ts";
import type { NodeParts } from "../../../../sim/host/node.ts";
import type { Read, Task } from "../../../../sim/host/task.ts";
import type { Answer, SqlParams, Written } from "../../../../sim/module/api.ts";
import type { CallLog } from "../../../../sim/module/call-log.ts";
import { taskFailureOf } from "../../../../sim/module/calls.ts";
import { WholeNode } from "../../../../sim/module/whole-node.ts";
import type { HostFault } from "../../../../sim/scenario/host-faults.ts";
import type { DiskFate } from "../../../../sim/scenario/scenario.ts";
import type { SqlRows } from "../../../../sim/store/store-factory.ts";
import { parseStatement } from "../../../engine/store/local/statement-form.ts";
import { whyLeft } from "../../../node/left-mark.ts";
import type { QueryOutcome } from "../../disk/simulated-sql.ts";
import type { ExitStatus } from "../../os/kernel/process.ts";
import type { WholeCluster } from "../hosts/cluster.ts";
import { databaseFile, type WholeHost } from "../hosts/host.ts";
import { type ApiCall, execute, query, statementOfOp } from "./api-calls.ts";
import type { Bridge } from "./bridge.ts";
import { NodeFile } from "./node-file.ts";

/** The delay before an agent that has exited is restarted, as in `packaging/patina.service`. */
const restartUs = 1_000_000;

/** How a node's log tells of an exception that it has caught. */
const bugPattern = /a bug in Patina|internal error|"stack":/;

export interface Hosting {
  readonly bridge: Bridge;
  readonly cluster: WholeCluster;
  readonly programs: { interrupt(node: HostedNode, signal: "SIGKILL" | "SIGTERM"): void };
  readonly calls: CallLog;
  afflict(node: HostedNode, fault: HostFault): (() => void) | null;
  /** Called when the agent has failed by itself. */
  failed(node: HostedNode, status: ExitStatus): void;
}

export class HostedNode extends WholeNode {
  readonly host: WholeHost;
  readonly file: NodeFile;
  /** The writes that it has acknowledged through `call`. */
  readonly acknowledged: Written[] = [];
  /** How many `acknowledged` writes preceded the last loss of its disk or unsynced commits, and may be gone; null if none yet. */
  lostDiskAfter: number | null = null;
  /** Whether an operator has begun to take it out of the cluster. */
  isRemoved = false;
  // What its network thread has reported (`reports.ts`).
  isOpen = false;
  isReady = false;
  wasRebuilt = false;
  heads: Readonly<Record<string, number>> = {};
  readonly #hosting: Hosting;
  readonly #unanswered = new Set<ApiCall>();

  constructor(hosting: Hosting, parts: NodeParts) {
    super(...parts);
    this.#hosting = hosting;
    this.host = hosting.cluster.addHost(this.name, {}, this.clock);
    this.file = new NodeFile(this.host.machine);
    this.host.logged = (text) => this.#noteWarning(text);
    // The fault `slow` sets this node's `slowFactor`, which the machine must follow.
    Object.defineProperty(this.host.machine, "slowFactor", { get: () => this.slowFactor });
  }

  get cluster(): WholeCluster {
    return this.#hosting.cluster;
  }

  /** False until the node has opened its database. */
  override get live(): boolean {
    return super.live && this.isOpen;
  }

  override boots(): void {
    this.boot++;
    this.launch({ handle() {} });
    if (this.region !== "")
      this.host.settings = { ...this.host.settings, "gossip.region": this.region };
  }

  override begin(): void {
    const { host, boot } = this;
    const { bridge, cluster } = this.#hosting;
    if (!host.isRunning) {
      if (host.token === null) cluster.join(host);
      else host.start();
    }
    host.agent?.onExit((status) =>
      bridge.inWorld(() => {
        if (this.boot === boot && this.up) this.#exited(status);
      }),
    );
  }

  /** With `kept`, only the agent and the programs are killed. Otherwise the machine loses its power. */
  override crash(fate: DiskFate): void {
    const { machine } = this.host;
    this.#end("crashed");
    if (fate !== "kept") machine.powerOff();
    // Only with `db.synchronous = "normal"` may a power loss take an acknowledged write.
    const mayLose = fate === "torn" && this.host.settings["db.synchronous"] === "normal";
    if (fate === "lost" || mayLose) this.lostDiskAfter = this.acknowledged.length;
    if (fate !== "lost") return;
    for (const suffix of ["", "-wal", "-shm"]) machine.disk.remove(databaseFile + suffix);
  }

  override leave(): void {
    this.leaving = true;
    this.#hosting.programs.interrupt(this, "SIGTERM");
    this.host.agent?.kill("SIGTERM");
  }

  override stop(): void {
    const { trace, kernel } = this.#hosting.bridge.world;
    // The fault `leave` writes its own event.
    if (this.isRemoved && this.runState !== "left")
      trace.write({ t: kernel.nowUs, k: "leave", n: this.n, removed: true });
    this.#end("left");
  }

  /** Ends a host that is no longer a member. Only in an event of the world. */
  switchOff(): void {
    const { world } = this.#hosting.bridge;
    world.agreement.gone(this);
    world.stop(this);
  }

  override pause(): void {
    super.pause();
    this.host.machine.isPaused = true;
  }

  override resume(): void {
    super.resume();
    this.host.machine.isPaused = false;
  }

  override afflict(fault: HostFault): (() => void) | null {
    return this.#hosting.afflict(this, fault);
  }

  override checkpointDue(): void {
    // The node syncs its commits itself.
  }

  /** Only the fault `forget` signals a whole node. */
  override signal(event: Event): void {
    if (event.type !== "retire") return;
    const { bridge } = this.#hosting;
    const name = bridge.world.nodes[bridge.world.numberOf(event.address)]?.name;
    // The fault names only a host that is not running, wherever the majority is.
    bridge.outside(() => this.host.post("/v1/members/forget", { name, force: true }));
  }

  override submit(task: Task | Read): boolean {
    if (!this.up || (task.type !== "ops" && task.type !== "sql")) return false;
    const { ranTasks, kernel, scenario, trace } = this.#hosting.bridge.world;
    if (task.type === "ops" && task.planned !== true)
      ranTasks?.push({ atUs: kernel.nowUs, node: this.n, ops: task.ops });
    const statements =
      task.type === "ops"
        ? task.ops.map((op) => statementOfOp(op, tablesOf(scenario.schema)))
        : task.statements
            .map(parseStatement)
            .map((one) => ({ sql: one?.sql ?? "", params: (one?.parameters ?? []) as SqlParams }));
    const { calls } = this.#hosting;
    const request = { client: "workload", op: "execute", statements, options: {} } as const;
    const call = calls.begin(this.n, request, false);
    this.call(call, (answer) => {
      calls.end(call, answer);
      if (answer.ok || task.type !== "sql") return;
      const { code, error } = taskFailureOf(answer);
      trace.write({ t: kernel.nowUs, k: "fail", n: this.n, code, error });
    });
    return true;
  }

  call(call: ApiCall, answered: (answer: Answer) => void): void {
    const { bridge } = this.#hosting;
    const { host } = this;
    if (call.op !== "query") this.#unanswered.add(call);
    bridge.outside(async () => {
      const answer = await (call.op === "query"
        ? query(host, call, this.actor)
        : execute(host, call));
      bridge.inWorld(() => {
        this.#unanswered.delete(call);
        this.#count(call, answer);
        answered(answer);
      });
    });
  }

  /** Counts a write that a client knows to have committed. */
  acknowledge({ actor, version }: Written): void {
    const { world } = this.#hosting.bridge;
    if (version === null) world.unchanged++;
    else {
      world.writes.acked++;
      this.acknowledged.push({ actor, version });
    }
  }

  /** At the end of the run, the writes that still wait count as failed. */
  giveUpWrites(): void {
    const error = "no answer until the end of the run";
    for (const call of this.#unanswered)
      this.#count(call, { ok: false, status: 0, code: "timeout", error, mayHaveRun: true });
    this.#unanswered.clear();
  }

  query(statement: unknown): QueryOutcome {
    return this.file.query(statement);
  }

  tableNames(): string[] {
    return this.file.tableNames();
  }

  rowsOf(table: string): SqlRows {
    return this.file.rowsOf(table);
  }

  /** Copies a warning or an error from the log into the trace. */
  #noteWarning(line: string): void {
    if (!/^\{"level":"(warn|error|fatal)"/.test(line)) return;
    // A stack has the paths of the real machine.
    const {
      msg,
      level: _level,
      time: _time,
      node: _node,
      ...fields
    } = JSON.parse(line.replace(/\\n\s+at [^"]*/g, ""));
    const { bridge } = this.#hosting;
    const text = Object.keys(fields).length === 0 ? msg : `${msg} ${JSON.stringify(fields)}`;
    bridge.note(this.n, `the log of ${this.name}`, text);
    if (bugPattern.test(line))
      bridge.inWorld(() => bridge.world.report("no-crash", this.n, text, { kind: "logged" }));
  }

  #count({ op }: ApiCall, answer: Answer): void {
    const { world } = this.#hosting.bridge;
    if (op === "query") {
      if (!answer.ok) world.errors.add(taskFailureOf(answer), this.name, world.kernel.nowUs);
    } else if (!answer.ok) world.writeFailed(this, undefined, taskFailureOf(answer));
    else this.acknowledge(answer);
  }

  #exited(status: ExitStatus): void {
    const { world } = this.#hosting.bridge;
    world.agreement.gone(this);
    // A leave is final once the node has recorded it, even if a crash has kept the answer from the operator.
    this.isRemoved ||= whyLeft(this.host.machine.disk.realPath(databaseFile)) !== null;
    if (this.leaving || this.isRemoved) return world.stop(this);
    this.isOpen = this.isReady = false;
    this.#hosting.failed(this, status);
    const { boot } = this;
    world.after(restartUs, () => {
      if (this.boot === boot && this.up) {
        if (this.leaving) world.stop(this);
        else this.begin();
      }
    });
  }

  #end(runState: "crashed" | "left"): void {
    this.runState = runState;
    this.leaving = this.isOpen = this.isReady = false;
    this.file.close();
    this.host.machine.isPaused = false;
    this.#hosting.programs.interrupt(this, "SIGKILL");
    this.host.agent?.kill("SIGKILL");
    this.halt();
  }
}
