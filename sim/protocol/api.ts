/**
 * The API for a custom protocol that replaces Patina's. `docs/reference/protocol.md` is the reference.
 */

/** The defaults for code that declares no types of its own. */
// oxlint-disable-next-line typescript/no-explicit-any -- any module must be assignable to `SimModule`
export type Any = any;

/** Random numbers that depend on the seed alone. */
export interface Random {
  /** A number that is at least 0 and less than 1. */
  unit(): number;
  /** A whole number from 0 to `bound` − 1. */
  below(bound: number): number;
  /** A whole number from `least` to `most`, both included. */
  between(least: number, most: number): number;
  chance(probability: number): boolean;
  pick<T>(items: readonly T[]): T;
  /** `count` different items in random order, or all if there are fewer. */
  sample<T>(items: readonly T[], count: number): T[];
}

/** A message travels as JSON. Its `kind` names it in traces and filters. */
export interface ProtocolMessage {
  readonly kind: string;
}

/** The handlers of one process. All but `state` may be async; virtual time passes only at an `await`. */
export interface Protocol<Message extends ProtocolMessage = Any, Local = Any> {
  start?(): void;
  message?(from: number, message: Message): void;
  timer?(name: string, data: Any): void;
  /** Handles a client's request. `reply` may be called later, from another handler. An async handler may return the reply instead. */
  request?(data: Any, reply: (value?: unknown) => void): void;
  /** Serves another node's `call`. Returns the reply, or a promise of it. */
  answer?(from: number, message: Message): unknown;
  /** Called when reliable messages to `to` were lost because the connection broke. */
  unreachable?(to: number): void;
  /** Called just before the process ends permanently. */
  leave?(): void;
  /** What properties and the trace see of the node. Called after every other handler. */
  state?(): Local;
}

/** The part of `FullProtocolNode` that a protocol of messages and timers needs. */
export interface ProtocolNode<Message extends ProtocolMessage = Any, Params = Any> {
  readonly n: number;
  readonly name: string;
  readonly region: string;
  /** The numbers of the scenario's initial nodes other than this one, whether they are up or not. */
  readonly peers: readonly number[];
  /** Virtual time, the same on all nodes. */
  readonly nowMs: number;
  /** Milliseconds since 1970 by this node's clock, with its skew, drift and jumps. */
  readonly wallMs: number;
  readonly params: Params;
  readonly rng: Random;
  readonly disk: ProtocolDisk;
  send(to: number | readonly number[], message: Message, options?: SendOptions): void;
  /** Replaces the timer of this name, if there is one. */
  setTimer(name: string, ms: number, data?: unknown): void;
  clearTimer(name: string): void;
  /** Writes a `note` to the trace. */
  log(text: string): void;
}

/** What a process knows and can do. */
export interface FullProtocolNode<Message extends ProtocolMessage = Any, Params = Any>
  extends ProtocolNode<Message, Params> {
  /** The nodes that this one was told to contact first: the `bootstrap` of its `join`, or the scenario's `seeds`. */
  readonly bootstrap: readonly number[];
  /** Milliseconds by the clock that drives this node's timers. It drifts, never jumps, and begins anew after a restart. */
  readonly monotonicMs: number;
  /** The module's `sim.state`, where handlers can note facts for properties. All nodes share it, and no crash touches it. */
  readonly ghost: Any;
  /** Asks the `answer` handler of a node. The promise is never rejected: a timeout is a result. */
  call<Value = Any>(
    to: number,
    message: Message,
    options?: PeerCallOptions,
  ): Promise<CallResult<Value>>;
  /** Calls all of `to`, and waits until `count` of them have replied with a value, or too many have failed. */
  quorum<Value = Any>(
    to: readonly number[],
    message: Message,
    count: number,
    options?: QuorumOptions<Value>,
  ): Promise<Quorum<Value>>;
  sleep(ms: number): Promise<void>;
  readonly kv: KeyValueStore;
  /** This node's neighbors in a graph of the initial nodes. `degree`: children in a tree (2), or edges at random (4). */
  neighbors(topology: Topology, degree?: number): number[];
}

/** The options of `ProtocolNode.send`. */
export interface SendOptions {
  /** If set, the message arrives once and in order, or `unreachable` is called. Otherwise it is sent as a datagram. */
  readonly reliable?: boolean;
  /** The size on the wire, if it is not that of the JSON. */
  readonly bytes?: number;
}

/** The options of `FullProtocolNode.call`. */
export interface PeerCallOptions extends SendOptions {
  /** Default: 1000. */
  readonly timeoutMs?: number;
}

/** The result of `FullProtocolNode.call`. */
export type CallResult<Value = Any> = { readonly ok: true; readonly value: Value } | CallFailure;

/** A reply without a value. Only `refused` is certain to have had no effect. It may be passed on as a reply. */
export interface CallFailure {
  readonly ok: false;
  readonly code: "refused" | "unknown" | "timeout";
  readonly error: string;
  /** The node to ask instead. */
  readonly redirect?: number;
}

/** The options of `FullProtocolNode.quorum`. */
export interface QuorumOptions<Value = Any> extends PeerCallOptions {
  /** Whether a reply counts; by default all do. Also called for replies that come after the decision. */
  readonly accept?: (value: Value, from: number) => boolean;
}

/** The result of `FullProtocolNode.quorum`: whether it was reached, and the replies that counted, as they arrived. */
export interface Quorum<Value = Any> {
  readonly ok: boolean;
  readonly values: Value[];
}

/** A linearizable store that all nodes share. Each operation takes a round trip, and never fails. */
export interface KeyValueStore {
  read<Value = Any>(key: string): Promise<Value | undefined>;
  write(key: string, value: unknown): Promise<void>;
  /** Writes `value` if the key has the value `expected`; undefined stands for a missing key. Returns whether it did. */
  cas(key: string, expected: unknown, value: unknown): Promise<boolean>;
}

/** The graphs of `FullProtocolNode.neighbors`. */
export type Topology = "line" | "ring" | "grid" | "tree" | "random" | "full";

/** The simulated disk of a custom protocol: values by key, stored as JSON. */
export interface ProtocolDisk {
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the caller knows what it has stored
  get<T = Any>(key: string): T | undefined;
  set(key: string, value: unknown): void;
  delete(key: string): void;
  /** All keys, in ascending order. */
  keys(): string[];
  /** Makes all writes so far safe against a loss of power. */
  sync(): void;
}
