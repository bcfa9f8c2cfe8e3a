/**
 * The public types of a module (the user's own code in a simulated run): what it provides, and how it sees the run.
 * `docs/reference/modules.md` is the reference.
 */
import type { Program, ProgramExit, ProgramLine } from "./programs.ts";
import type { Tolerance } from "./tolerance.ts";
import type { Detector, DetectorNode } from "../../core/swim/detector.ts";
import type { Plane } from "../../core/node/event.ts";
import type { TraceEvent } from "../../core/trace/trace-event.ts";
import type { MessageKind } from "../../core/wire/kinds.ts";
import type { Any, FullProtocolNode, Protocol, ProtocolNode, Random } from "../protocol/api.ts";
import type { Finding, Verdict } from "../history/operation.ts";
import type { Fault, OfFile, Scenario, Settings } from "../scenario/scenario.ts";
import type { WorkloadName, WorkloadOptions } from "../workloads/workload.ts";
import type { CustomPolicy } from "../../core/crdt/custom-policy.ts";

/** Your own code in a simulated run: clients, faults, properties, metrics or a protocol. Pass it as `use`. */
export interface SimModule<Params = Any, State = Any, Local = Any> {
  /** `CREATE` statements that are added to the scenario's schema. */
  readonly schema?: readonly string[];
  /** Merge policies, for columns declared with `patina: merge NAME`. Real nodes load them from the same file. */
  readonly policies?: Readonly<Record<string, CustomPolicy>>;
  /** One transaction whose rows every initial node holds when the run begins. */
  readonly setup?: readonly Statement[];
  /** The module's own parameters with their defaults. A scenario's `params` override them. */
  readonly params?: Params;
  /** Settings of the protocol. A scenario's `settings` override them. */
  readonly settings?: Settings;
  /**
   * Creates a fresh `sim.state` for each run. Variables outside it would carry over from run to
   * run.
   */
  readonly state?: () => State;
  /** Ready-made clients and a checker for the module's `protocol`. A function can take options from the parameters. */
  readonly workload?:
    | WorkloadName
    | WorkloadOptions
    | ((params: Params) => WorkloadName | WorkloadOptions);
  /** The permanent faults under which the `protocol` must go on serving. */
  readonly tolerates?: Tolerance;
  readonly clients?: Named<Script<Params, State, Local> | Copies<Params, State, Local>>;
  /** Ordinary code that runs as processes on the hosts, by name. A module with programs runs on whole nodes. */
  readonly programs?: Named<Program<Params, State>>;
  /** Values of whole nodes' configuration, such as `api.max_concurrent`. A scenario's override them. */
  readonly nodeSettings?: Named<unknown>;
  /** Whether the first three whole nodes are voters, and for which prefixes. Default: with `programs`, for `locks/`. */
  readonly voters?: boolean | { readonly prefixes: readonly string[] };
  /** Scripts that begin and lift faults. */
  readonly faults?: Named<Script<Params, State, Local>>;
  /**
   * Called in order for each message that arrives while faults last. The first to return a fate
   * decides.
   */
  readonly filters?: Named<
    // The type of a method, so that a function of an `Observer` fits too.
    {
      filter(this: void, message: Message, sim: Sim<Params, State, Local>): Fate | undefined;
    }["filter"]
  >;
  /** Properties that must hold on a node whenever its data changes, it starts, or it has answered a client. */
  readonly always?: Named<Property<Params, State, Local>>;
  /** Properties that must hold on every live node at the end. */
  readonly eventually?: Named<Property<Params, State, Local>>;
  /** Properties of the whole run, such as of its history. Each is evaluated once, at the end. */
  readonly finally?: Named<
    (sim: Sim<Params, State, Local>) => boolean | string | Finding | Verdict
  >;
  /** Conditions that must be true at least once in a sweep. Evaluated whenever `always` is. */
  readonly sometimes?: Named<(sim: Sim<Params, State, Local>, node: NodeView<Local>) => boolean>;
  /** Metrics, computed once at the end of the run. Return null if the run has no value. */
  readonly metrics?: Named<(sim: Sim<Params, State, Local>) => number | null>;
  /** Called with every event of the trace. */
  observe?(this: void, event: TraceEvent, sim: Sim<Params, State, Local>): void;
  /** Replaces the broadcast tree, unless it returns null. Called whenever a node starts. */
  readonly dissemination?: (node: Gossiper<Params>) => Dissemination | null;
  /** Replaces SWIM's probes, unless it returns null. Called whenever a node starts. */
  readonly detector?: (node: DetectorNode<Params>) => Detector | null;
  /** Replaces all of Patina on the nodes. Called whenever a node starts. */
  // A method, so that a function of a `FullProtocolNode` fits too.
  protocol?(this: void, node: ProtocolNode<Any, Params>): Protocol<Any, Local>;
}

/** A module as it is written for `defineModule`. */
export interface ModuleDefinition<Params = Any, State = Any, Local = Any>
  extends Omit<SimModule<Params, State, Local>, "protocol" | "filters" | "observe"> {
  /** Called in order for each message that arrives while faults last. The first to return a fate decides. */
  readonly filters?: Named<
    (message: Message, sim: Observer<Params, State, Local>) => Fate | undefined
  >;
  /** Called with every event of the trace. */
  readonly observe?: (event: TraceEvent, sim: Observer<Params, State, Local>) => void;
  /** Replaces all of Patina on the nodes. Called whenever a node starts. */
  readonly protocol?: (node: FullProtocolNode<Any, Params>) => Protocol<Any, Local>;
}

/**
 * Returns the module unchanged, so that TypeScript can infer its types.
 * @example
 * ```ts
 * import { defineModule, defineScenario, runScenario } from "patina/sim";
 *
 * const use = defineModule({
 *   schema: ["CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT)"],
 *   clients: {
 *     *buyer(client) {
 *       yield* client.execute(0, "INSERT INTO seat VALUES (1, 'ada')");
 *     },
 *   },
 *   eventually: { sold: (_sim, node) => node.rows("seat").length === 1 },
 * });
 * const scenario = defineScenario({ nodes: 3, durationMs: 1000, start: "warm" });
 * console.log(runScenario(scenario, { seed: 1, use }).ok); // => true
 * ```
 */
export function defineModule<Params = Record<string, never>, State = undefined, Local = Any>(
  module: ModuleDefinition<Params, State, Local>,
): SimModule<Params, State, Local> {
  return module;
}

type Named<T> = Readonly<Record<string, T>>;

/** Returns true if the property holds. Otherwise returns false, or a text that says what is wrong. */
export type Property<Params = Any, State = Any, Local = Any> = (
  sim: Sim<Params, State, Local>,
  node: NodeView<Local>,
) => boolean | string;

/** An operation that takes virtual time. `yield*` waits for it and returns its result. */
export type Steps<Result = void> = Generator<unknown, Result, unknown>;

/** A generator function that acts as a client or injects faults. */
export type Script<Params = Any, State = Any, Local = Any> = (
  client: Client<Params, State, Local>,
) => Steps<unknown>;

/** A client script that runs as `count` concurrent clients. */
export interface Copies<Params = Any, State = Any, Local = Any> {
  readonly count: number;
  /** Whether the run waits for these clients to return, for up to `expect.convergeWithinMs` beyond `durationMs`. */
  readonly finish?: boolean;
  readonly run: Script<Params, State, Local>;
}

/** The run as seen from outside. Reading it takes no virtual time, and ignores faults. */
export interface Sim<Params = Any, State = Any, Local = Any> {
  readonly nowMs: number;
  readonly scenario: Scenario;
  readonly params: Params;
  readonly state: State;
  readonly rng: Random;
  /** Every node that has existed, by number. */
  readonly nodes: readonly NodeView<Local>[];
  /** The nodes that are up and not leaving. Paused nodes are among them. */
  readonly live: readonly NodeView<Local>[];
  /** The calls of all clients, in the order in which they began. */
  readonly history: readonly Call[];
  /** The lines that the module's programs have printed, in order. */
  readonly output: readonly ProgramLine[];
  /** How the processes of the module's programs have ended, in order. */
  readonly exits: readonly ProgramExit[];
  /** Writes a `note` to the trace. */
  log(text: string): void;
}

/** The run as filters and `observe` see it. */
export interface Observer<Params = Any, State = Any, Local = Any>
  extends Sim<Params, State, Local> {
  /** Begins a fault, and lifts it after `forMs`. A filter's fault begins before the message arrives. */
  fault(fault: FaultInput, forMs?: number): void;
}

/** A simulated node, as properties and scripts see it. */
export interface NodeView<Local = Any> {
  readonly n: number;
  readonly name: string;
  readonly region: string;
  /** Whether the node is up and not leaving. */
  readonly live: boolean;
  /**
   * With a `protocol`: the last result of its `state()`.
   * @throws if the node is down
   */
  readonly state: Local;
  /** Whether the node is live and has joined its cluster, as `/readyz` would report. */
  readonly ready: boolean;
  /** Reads the node's database. @throws if the node is down, or the statement fails */
  query<R = SqlRow>(sql: string, params?: SqlParams): R[];
  /** The rows of a table in key order; also on the memory store. @throws if the node is down */
  rows<R = SqlRow>(table: string): R[];
}

/** What a script can do. Clients and fault scripts use the same interface. */
export interface Client<Params = Any, State = Any, Local = Any> extends Sim<Params, State, Local> {
  /** The client's name, such as `buyer`, or `buyer/2` for one of several copies. */
  readonly name: string;
  /** The index of this copy of the client, from 0. */
  readonly index: number;
  sleep(ms: number): Steps;
  /** Runs one statement in a transaction of its own. */
  execute<R = SqlRow>(
    node: NodeRef,
    sql: string,
    params?: SqlParams,
    options?: WriteOptions,
  ): Steps<Answer<R>>;
  /** Runs several statements in one transaction. */
  transaction<R = SqlRow>(
    node: NodeRef,
    statements: readonly Statement[],
    options?: WriteOptions,
  ): Steps<Answer<R>>;
  query<R = SqlRow>(
    node: NodeRef,
    sql: string,
    params?: SqlParams,
    options?: ReadOptions,
  ): Steps<Answer<R>>;
  /** Calls the `request` handler of the module's `protocol`. `data` and the reply travel as JSON. */
  request<Value = Any>(node: NodeRef, data: unknown, options?: RequestOptions): Steps<Reply<Value>>;
  /** Begins a fault now. It is written as in a scenario, without `atMs`. */
  fault(fault: FaultInput): BegunFault;
  /** Delivers the held messages for which `which` is true, or all. @returns how many */
  release(which?: (message: Message) => boolean): number;
}

/** A node, given by its number or its view. */
export type NodeRef = number | NodeView;

/** A SQLite value in a script's parameters and results. */
export type SqlValue = null | number | bigint | string | Uint8Array;
/** A row, keyed by column name. */
export type SqlRow = Readonly<Record<string, SqlValue>>;
/** Statement parameters: by position, or by name such as `{ ":id": 1 }`. */
export type SqlParams = readonly (SqlValue | boolean)[] | Named<SqlValue | boolean>;
/** A SQL statement, alone or with its parameters. */
export type Statement = string | readonly [sql: string, params?: SqlParams];

/** The options of `Client.execute` and `Client.transaction`. */
export interface WriteOptions {
  /** If set and a statement changes no row, the transaction is rolled back with status 409, `nothing_changed`. */
  readonly mustChange?: boolean;
  readonly wait?: number | "all" | "decided";
  /** The timeout for `wait`; 5000 by default. On timeout the status is 202. */
  readonly waitTimeoutMs?: number;
  /** How long the client waits for any answer; no limit by default. On timeout the status is 0, with code `timeout`. */
  readonly timeoutMs?: number;
  /** Any value, stored with the call in the history for the caller's own use. */
  readonly tag?: unknown;
}

/** The options of `Client.query`. */
export interface ReadOptions extends Pick<WriteOptions, "timeoutMs" | "tag"> {
  /** The result of an earlier write. The node answers only once it has applied that write. */
  readonly minVersion?: Written;
  /** The timeout for `minVersion`; 5000 by default. On timeout the status is 504, with code `version_timeout`. */
  readonly waitTimeoutMs?: number;
}

/** The options of `Client.request`. */
export interface RequestOptions extends Pick<WriteOptions, "timeoutMs" | "tag"> {
  /**
   * Declares that the request changes nothing, even if it causes messages. It then does not restart the time to
   * convergence.
   */
  readonly readOnly?: boolean;
}

/** Identifies a write. Pass it as `minVersion` to read that write. */
export interface Written {
  readonly actor: string;
  /** The version that the write created; null if nothing replicated changed. */
  readonly version: number | null;
}

/** The result of a script's query or transaction. Test `ok` to tell which kind it is. */
export type Answer<R = SqlRow> = Success<R> | Failure;

/** The result of `Client.request`. */
export type Reply<Value = Any> =
  | { readonly ok: true; readonly status: 200; readonly value: Value }
  | Failure;

/** The answer to a call that succeeded. `rows` and `rowsAffected` are those of the last statement. */
export interface Success<R = SqlRow> extends Written, StatementResult<R> {
  readonly ok: true;
  /** 202: committed, but `wait` ran out of time. */
  readonly status: 200 | 202;
  readonly results: readonly StatementResult<R>[];
  /** In the history: the reply to a `request`. */
  readonly value?: Any;
  /** Only with `wait`: how many peers had to apply the write, and how many did. */
  readonly peers?: { readonly wanted: number; readonly applied: number };
}

/** The result of one statement of a call. */
export interface StatementResult<R = SqlRow> {
  readonly rows: readonly R[];
  readonly rowsAffected: number;
}

/** The answer to a call that was refused, failed or got no response. */
export interface Failure {
  readonly ok: false;
  /** The HTTP status that a real node would return; 0 if the node did not answer. */
  readonly status: number;
  /** An error code of the HTTP API, or `unreachable`. */
  readonly code: string;
  readonly error: string;
  /** SQLite's own code, such as SQLITE_CONSTRAINT_UNIQUE. */
  readonly sqlite?: string;
  /** Whether the transaction may have been committed despite the failure. */
  readonly mayHaveRun: boolean;
  /** The node to ask instead, if a protocol's `refusal` names one. */
  readonly redirect?: number;
}

/** A client's call and its answer, as recorded in `Sim.history`. */
export interface Call {
  /** The call's position in the history. */
  readonly id: number;
  readonly client: string;
  readonly node: number;
  /** A program's call without SQL, such as for a lock, is a `request`. */
  readonly op: "execute" | "query" | "request";
  /** For a program's call: the interface that it has used. */
  readonly via?: "http" | "consul" | "postgres";
  /** The number of the program's host. */
  readonly host?: number;
  /** The method and path of a program's HTTP request, such as `POST /v1/locks/acquire`. */
  readonly route?: string;
  readonly idempotencyKey?: string;
  /** The data of a `request`, which has no statements. */
  readonly data?: Any;
  readonly statements: readonly { readonly sql: string; readonly params?: SqlParams }[];
  readonly options: WriteOptions & ReadOptions & RequestOptions;
  readonly startMs: number;
  /** When the call ended. Null, like `answer`, while the client is still waiting. */
  readonly endMs: number | null;
  readonly answer: Answer | null;
  /** If the answer has `mayHaveRun`: whether the write had committed. Absent if the simulator cannot tell either. */
  readonly committed?: boolean;
}

/** The argument of `Client.fault`: a fault as in a scenario file, without `atMs`. */
export type FaultInput = WithNodes<OfFile<Exclude<Fault, { kind: "random" | "swarm" }>, "atMs">>;

/** Lets a script identify a node by its `NodeView` as well as by number. */
type WithNodes<Entry> = {
  readonly [Key in keyof Entry]:
    | Entry[Key]
    | (Key extends "node" | "from" | "to" | "copyOf" ? NodeView : never)
    | (Key extends "groups" ? readonly (readonly NodeRef[])[] : never);
};

/** The result of `Client.fault`, with which the script ends the fault. */
export interface BegunFault {
  /** False if the fault did not apply, such as a crash of a node that is down. */
  readonly begun: boolean;
  /** Heals the partition, restarts the crashed node, and so on. Does nothing if the fault is over. */
  lift(): void;
}

/** A message between two nodes, as a filter sees it. */
export interface Message {
  /** The message's id, shown as `m` in the trace. */
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly plane: Plane;
  /** One of Patina's message kinds, or any kind that a module's `protocol` or `dissemination` defines. */
  readonly kind: MessageKind | "askApplied" | "applied" | (string & Record<never, never>);
  readonly bytes: number;
  readonly sentMs: number;
  /** With a `protocol`: the message itself. */
  readonly data?: Any;
}

/** What a filter does with a message. `hold` keeps it until a script releases it, or the faults end. */
export type Fate = "drop" | "hold" | { readonly delayMs: number };

/** A piece of a version that is being broadcast. */
export interface Update {
  /** The update's id, which is the same on every node. */
  readonly id: string;
  /** The node that pushed the update here; null on the node that wrote it. */
  readonly from: number | null;
  readonly hops: number;
  readonly bytes: number;
}

/** The handlers of a custom broadcast algorithm on one node. */
export interface Dissemination {
  /** Called when an update is new on this node. Patina merges it; this handler forwards it. */
  spread(update: Update): void;
  /** Called when `from` has pushed an update that this node already has. */
  duplicate?(update: Update, from: number): void;
  /** Called with a message that `from` has sent with `send`. */
  message?(from: number, kind: string, data: Any): void;
}

/** What a dissemination knows and can do on one node. */
export interface Gossiper<Params = Any> {
  readonly n: number;
  readonly nowMs: number;
  readonly params: Params;
  readonly rng: Random;
  /** The other nodes that this node considers alive. */
  readonly peers: readonly number[];
  /** Whether this node has the update, from whatever source. */
  has(id: string): boolean;
  /**
   * Pushes an update to a peer.
   * @returns false if the update is not among the recent ones (`settings.gossip.recentMs`)
   */
  push(to: number, update: Update | string): boolean;
  /** Sends a message of a custom kind. `data` travels as JSON. */
  send(to: number, kind: string, data?: unknown): void;
  after(ms: number, then: () => void): void;
}

export type { CustomPolicy, PolicyValue } from "../../core/crdt/custom-policy.ts";
