/**
 * Streams a running node's events to listeners, in the trace format that the visualizer reads. The replica's host (the code that
 * runs it) names nodes by address. Here nodes get numbers (this node is 0), times become microseconds since the listener attached,
 * and messages get numbers.
 *
 * A node sees only one end of each message. For a received message, a `send` by the peer is written right before the `recv`,
 * because readers rely on every `recv` having one.
 */
import type { Address } from "../../../core/base/ids.ts";
import type { MemberState, Plane, Silence } from "../../../core/node/event.ts";
import {
  traceFormat,
  traceLine,
  type TraceEvent,
  type TraceNode,
} from "../../../core/trace/trace-event.ts";
import { silenceEvent } from "../../../core/trace/silence-event.ts";

/** An event from the node's host. Events about this node itself carry no address. */
export type LiveEvent =
  | (LiveMessage & { readonly k: "send"; readonly to: Address })
  | (LiveMessage & { readonly k: "recv"; readonly from: Address })
  | {
      readonly k: "member";
      readonly about: Address;
      readonly state: MemberState;
      readonly inc: number;
      readonly epoch: number;
    }
  | { readonly k: "silence"; readonly about: Address; readonly silence: Silence | null }
  | Unnumbered<"commit" | "apply" | "buffer" | "need" | "state">
  | Unnumbered<"collect" | "outdated" | "move" | "schema">
  | { readonly k: "snapshot"; readonly from: Address }
  | { readonly k: "leave" };

interface LiveMessage {
  readonly plane: Plane;
  /** Message kind, such as `ping`. */
  readonly msg: string;
  readonly bytes: number;
}

/** The trace's events of these kinds, without their time and node. */
type Unnumbered<Kind> = Kind extends unknown
  ? Omit<Extract<TraceEvent, { k: Kind }>, "t" | "n">
  : never;

export type LiveState = Unnumbered<"state">;

/** What is known of a node by its address. */
export interface LiveNode {
  readonly name: string;
  readonly region: string;
  readonly actor: string;
}

export interface LiveTraceOptions {
  /** Describes this node. */
  self(): LiveNode & { readonly address: Address };
  /** Called the first time a node is seen; returns null if only its address is known. */
  node(address: Address): LiveNode | null;
  /** `CREATE` statements of the replicated tables. */
  schema(): readonly string[];
  /** The current members, which a new listener gets first. */
  present(): readonly LiveEvent[];
  /**
   * Called with true when a listener attaches and needs the current state. Called with false when the last one leaves:
   * no events are needed until the next.
   */
  wanted(wanted: boolean): void;
  /** A monotonic clock, in milliseconds. */
  readonly now: () => number;
}

/** The minimum interval between a node's state lines, as the format specifies. */
const stateEveryMs = 100;
const self = 0;

export class LiveTrace {
  readonly #options: LiveTraceOptions;
  readonly #listeners = new Set<Listener>();

  constructor(options: LiveTraceOptions) {
    this.#options = options;
  }

  /** Whether anybody is listening. */
  get active(): boolean {
    return this.#listeners.size > 0;
  }

  record(event: LiveEvent): void {
    for (const listener of this.#listeners) listener.deliver(event);
  }

  /**
   * @param line is called with whole lines, the header first; it must not throw.
   * @param planes only messages of these planes (classes, such as `gossip` or `sync`) are shown; null for all.
   * @returns a function that unsubscribes.
   */
  subscribe(line: (line: string) => void, planes: ReadonlySet<string> | null): () => void {
    const listener = new Listener(this.#options, line, planes);
    this.#listeners.add(listener);
    this.#options.wanted(true);
    return () => {
      listener.stop();
      if (this.#listeners.delete(listener) && !this.active) this.#options.wanted(false);
    };
  }
}

class Listener {
  readonly #options: LiveTraceOptions;
  readonly #line: (line: string) => void;
  readonly #planes: ReadonlySet<string> | null;
  readonly #began: number;
  readonly #numbers = new Map<Address, number>();
  #messages = 0;
  #stateAt = Number.NEGATIVE_INFINITY;
  #waiting: LiveState | null = null;
  #timer: ReturnType<typeof setTimeout> | null = null;

  constructor(
    options: LiveTraceOptions,
    line: (line: string) => void,
    planes: ReadonlySet<string> | null,
  ) {
    this.#options = options;
    this.#line = line;
    this.#planes = planes;
    this.#began = options.now();
    const present = options.present();
    const { address, name, region, actor } = options.self();
    this.#numbers.set(address, self);
    const nodes: TraceNode[] = [{ n: self, name, region, actor }];
    for (const event of present) {
      if (event.k !== "member" || this.#numbers.has(event.about)) continue;
      this.#numbers.set(event.about, nodes.length);
      nodes.push({ n: nodes.length, ...this.#known(event.about) });
    }
    const schema = options.schema();
    line(traceLine({ trace: traceFormat, source: "live", options: {}, nodes, schema }));
    for (const event of present) this.deliver(event);
  }

  stop(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  deliver(event: LiveEvent): void {
    switch (event.k) {
      case "send":
      case "recv":
        this.#message(event);
        break;
      case "member": {
        const { about, state, inc, epoch } = event;
        this.#write({ t: 0, k: "member", n: self, about: this.#number(about), state, inc, epoch });
        break;
      }
      case "silence":
        this.#write(silenceEvent(0, self, event, (member) => this.#number(member)));
        break;
      case "state":
        this.#state(event);
        break;
      case "snapshot":
        // What the snapshot holds is known only after the restart, which ends this trace.
        this.#write({ t: 0, k: "snapshot", n: self, from: this.#number(event.from), heads: {} });
        break;
      default: {
        const { k, ...fields } = event;
        this.#write({ t: 0, k, n: self, ...fields } as TraceEvent);
      }
    }
  }

  #message(event: Extract<LiveEvent, { k: "send" | "recv" }>): void {
    const { plane, msg, bytes } = event;
    if (this.#planes !== null && !this.#planes.has(plane)) return;
    const peer = this.#number(event.k === "send" ? event.to : event.from);
    const m = ++this.#messages;
    if (event.k === "send") {
      this.#write({ t: 0, k: "send", n: self, m, to: peer, plane, msg, bytes });
      return;
    }
    this.#write({ t: 0, k: "send", n: peer, m, to: self, plane, msg, bytes });
    this.#write({ t: 0, k: "recv", n: self, m, from: peer, plane, msg });
  }

  #state(event: LiveState): void {
    const wait = this.#stateAt + stateEveryMs - this.#options.now();
    if (wait <= 0) {
      this.#writeState(event);
      return;
    }
    this.#waiting = event;
    this.#timer ??= setTimeout(() => {
      this.#timer = null;
      if (this.#waiting !== null) this.#writeState(this.#waiting);
    }, wait);
  }

  #writeState({ k, ...fields }: LiveState): void {
    this.#waiting = null;
    this.#stateAt = this.#options.now();
    this.#write({ t: 0, k, n: self, ...fields });
  }

  /** A node's number. A node seen for the first time gets a `join` event. */
  #number(address: Address): number {
    const known = this.#numbers.get(address);
    if (known !== undefined) return known;
    const n = this.#numbers.size;
    this.#numbers.set(address, n);
    this.#write({ t: 0, k: "join", n, ...this.#known(address) });
    return n;
  }

  #known(address: Address): LiveNode {
    return this.#options.node(address) ?? { name: address, region: "", actor: "" };
  }

  #write(event: TraceEvent): void {
    const t = Math.max(0, Math.round((this.#options.now() - this.#began) * 1000));
    this.#line(traceLine({ ...event, t }));
  }
}
