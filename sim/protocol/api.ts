/**
 * The API for a custom protocol that replaces Patina's. `docs/simulator/own-protocol.md` is the reference.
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

/** The handlers of one process. Each runs to its end without virtual time passing. */
export interface Protocol<Message extends ProtocolMessage = Any, Local = Any> {
  start?(): void;
  message?(from: number, message: Message): void;
  timer?(name: string, data: Any): void;
  /** Handles a client's request. `reply` may be called later, from another handler. */
  request?(data: Any, reply: (value?: unknown) => void): void;
  /** Called when reliable messages to `to` were lost because the connection broke. */
  unreachable?(to: number): void;
  /** Called just before the process ends permanently. */
  leave?(): void;
  /** What properties and the trace see of the node. Called after every other handler. */
  state?(): Local;
}

/** What a process knows and can do. */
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

/** The options of `ProtocolNode.send`. */
export interface SendOptions {
  /** If set, the message arrives once and in order, or `unreachable` is called. Otherwise it is sent as a datagram. */
  readonly reliable?: boolean;
  /** The size on the wire, if it is not that of the JSON. */
  readonly bytes?: number;
}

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
