/** One process of a module's protocol: turns the host's events into calls of its handlers, and their calls into effects. */
import type { Rng } from "../../core/base/rng.ts";
import type { Effect, Event, Now } from "../../core/node/event.ts";
import type { MessageKind } from "../../core/wire/kinds.ts";
import type { Program } from "../host/host.ts";
import { evTimer } from "../kernel/event-kinds.ts";
import { randomOf } from "./random.ts";
import type { UserCode } from "./user-code.ts";
import { type Envelope, Payload } from "../network/packet.ts";
import {
  readBoolean,
  readInteger,
  readNumber,
  readObject,
  readString,
  ScenarioError,
  show,
} from "../scenario/json-reader.ts";
import { readNodeNumber } from "../scenario/parse-workload.ts";
import type { Protocol, ProtocolMessage, FullProtocolNode } from "./api.ts";
import { exactJson, parseExact, readableJson, wireLength } from "../scenario/json-values.ts";
import { Sources } from "./ambient.ts";
import { missing, readHandlers } from "./handlers.ts";
import type { KeyValueService } from "./key-value-service.ts";
import type { ClusterPort, MachinePort } from "./port.ts";
import { PeerCalls, replyTo } from "./peer-calls.ts";
import { Unserved } from "./replies.ts";
import { StateChanges } from "./state-changes.ts";
import type { StepKind } from "../scenario/scenario.ts";
import type { TimerCounts } from "./timer-counts.ts";
import type { Topologies } from "./topology.ts";
import { Turns } from "./turns.ts";

/** What the processes of a run have in common. */
export interface ProtocolRun {
  readonly world: ClusterPort;
  readonly code: UserCode;
  readonly kv: Pick<KeyValueService, "clientOf">;
  readonly topologies: Topologies;
  readonly timers?: Pick<TimerCounts, "set">;
  ghost(): unknown;
  make(node: FullProtocolNode): Protocol;
  /** Called after a handler of node `n` has run. */
  handled(n: number, hasNewState: boolean): void;
}

/** A client's request. `data` is JSON. */
export interface OwnRequest {
  readonly client?: string;
  readonly data: string;
  readonly readOnly: boolean;
  readonly reply: (value: unknown) => void;
}

const maxMessageBytes = 16 * 1024 * 1024;
const longestTimerMs = 365 * 86_400_000;

export class Process implements Program {
  /** The last result of the protocol's `state()`; undefined if it has no such handler. */
  state: unknown;
  started = false;
  readonly #run: ProtocolRun;
  readonly #node: MachinePort;
  readonly #rng: Rng;
  readonly #sources: Sources;
  readonly #turns: Turns;
  readonly #calls: PeerCalls;
  readonly #changes = new StateChanges();
  #handlers: Protocol = {};
  #stateJson = "";
  /** The effects of the handler that is running; null between handlers. */
  #out: Effect[] | null = null;
  /** Pending timers and messages to the node itself, by token. */
  readonly #due = new Map<number, (out: Effect[]) => void>();
  readonly #tokens = new Map<string, number>();
  #nextToken = 0;
  /** Whether a message or a reply of the latest handler has left. */
  #hasSent = false;

  constructor(run: ProtocolRun, node: MachinePort, rng: Rng) {
    this.#run = run;
    this.#node = node;
    this.#rng = rng;
    this.#sources = new Sources(run.world.kernel, rng.fork("libraries"), node.clock);
    this.#sources.startTimer = (name, ms, due) => {
      const token = this.#timer(name, ms, this.#effects(name), (out) =>
        this.#call("timer", out, due),
      );
      return () => this.#due.delete(token);
    };
    this.#turns = new Turns(run.code, node.name, this.#sources);
    this.#calls = new PeerCalls(node.boot, {
      send: (to, message, options, id) => this.#send(to, message, options, { id, isReply: false }),
      timeout: (ms, due) => {
        const token = this.#wake("call", ms, due);
        return () => this.#due.delete(token);
      },
    });
  }

  handle(_now: Now, event: Event, out: Effect[]): void {
    const { world } = this.#run;
    switch (event.type) {
      case "start":
        this.#call("start", out, () => {
          const bootstrap = event.seeds.map((seed) => world.numberOf(seed));
          this.#handlers = readHandlers(this.#run.make(this.#api(bootstrap)));
          return this.#handlers.start?.();
        });
        return;
      case "message":
        this.#receive(world.numberOf(event.from), event.bytes as Payload, out);
        return;
      case "timer": {
        const due = this.#due.get(event.token);
        this.#due.delete(event.token);
        due?.(out);
        return;
      }
      case "unreachable":
        this.#call("unreachable", out, () =>
          this.#handlers.unreachable?.(world.numberOf(event.to)),
        );
        return;
      case "leave":
        this.#call("leave", out, () => this.#handlers.leave?.());
        this.#node.outbox.add(out, (now) => now.push({ type: "notify", notice: { type: "left" } }));
        return;
      default:
    }
  }

  /** False for a timer that has fired or was cleared. */
  hasTimer(token: number): boolean {
    return this.#due.has(token);
  }

  request({ data, readOnly, reply }: OwnRequest, out: Effect[]): void {
    const before = this.#stateJson;
    const request = parseExact(data);
    const op: string = typeof request?.op === "string" ? request.op : "";
    this.#stepped("request", op);
    this.#call("request", out, () => {
      if (this.#handlers.request === undefined) throw missing("a client has sent a request");
      const answer = (value: unknown = null): void => {
        // The handler may change the value while the reply waits for a sync.
        const isKept = this.#node.outbox.isWaiting && !(value instanceof Unserved);
        const copy: unknown = isKept ? parseExact(exactJson(value, "reply")) : value;
        this.#perform("reply", () => {
          reply(copy);
          this.#stepped("reply", value instanceof Unserved ? "refusal" : op);
        });
      };
      const result: unknown = this.#handlers.request(request, answer);
      if (!(result instanceof Promise)) return undefined;
      return result.then((value) => (value === undefined ? undefined : answer(value)));
    });
    // A write that is passed on to another node changes nothing here yet.
    const hasEffect = this.#stateJson !== before || out.length > 0 || this.#node.outbox.isWaiting;
    if (hasEffect && !readOnly) this.#run.world.disturbed();
  }

  #receive(from: number, { json, envelope }: Payload, out: Effect[]): void {
    const message = parseExact(json);
    if (envelope === undefined) {
      this.#call("message", out, () => {
        if (this.#handlers.message === undefined) throw missing("a message has arrived");
        return this.#handlers.message(from, message);
      });
    } else if (envelope.isReply)
      this.#call("call", out, () => this.#calls.end(envelope.id, message));
    else this.#call("answer", out, () => this.#answer(from, message, envelope));
  }

  async #answer(from: number, message: ProtocolMessage, { id, reliable }: Envelope): Promise<void> {
    if (typeof this.#handlers.answer !== "function") throw missing("a node has called");
    const reply = replyTo(message, await this.#handlers.answer(from, message));
    this.#send(from, reply, { reliable }, { id, isReply: true });
  }

  #call(handler: string, out: Effect[], work: () => unknown): void {
    this.#out = out;
    this.#hasSent = false;
    this.#turns.run(handler, work);
    this.#out = null;
    // Properties must not see a state that a crash keeps the node from reaching.
    this.#node.outbox.add(out, () => this.#publishState());
  }

  #publishState(): void {
    const { code, world } = this.#run;
    const { n, name } = this.#node;
    const json = code.attempt(`protocol.state on ${name}`, () => this.#readState(), this.#sources);
    if (json === undefined) return;
    const isNew = json !== this.#stateJson || !this.started;
    const isFirst = !this.started;
    this.#stateJson = json;
    this.started = true;
    if (isNew && json !== "") {
      world.trace.local(world.kernel.nowUs, n, json);
      for (const change of this.#changes.next(this.state))
        if (!isFirst) this.#stepped("state", change);
    }
    this.#run.handled(n, isNew);
  }

  #readState(): string {
    if (this.#handlers.state === undefined) return "";
    this.state = this.#handlers.state() ?? null;
    return readableJson(this.state);
  }

  /** @throws ScenarioError unless a handler of this process is running */
  #effects(path: string): Effect[] {
    if (this.#out !== null) return this.#out;
    throw new ScenarioError(path, `only a handler that runs on ${this.#node.name} may call it`);
  }

  /** Does something that can be seen outside the process, once all that the handler did before has been done. */
  #perform(path: string, action: (out: Effect[]) => void): void {
    this.#node.outbox.add(this.#effects(path), action);
  }

  #stepped(on: StepKind, name: string, peer?: number): void {
    this.#hasSent ||= on === "send" || on === "reply";
    this.#run.world.stepped?.({ n: this.#node.n, on, name, peer });
  }

  #api(bootstrap: readonly number[]): FullProtocolNode {
    const { world } = this.#run;
    const node = this.#node;
    const { n, name, region, ownDisk: disk } = node;
    const write = (path: string, key: string, json?: string): void => {
      this.#effects(path);
      disk.write(readString(key, path), json);
      this.#perform(path, () => {
        disk.issue();
        this.#stepped("write", key.replace(/\d+/g, ""));
      });
    };
    // Built on demand: otherwise ten thousand nodes would each hold ten thousand numbers.
    let peers: readonly number[] | undefined;
    return {
      n,
      name,
      region,
      bootstrap,
      ghost: this.#run.ghost(),
      params: world.scenario.params,
      rng: randomOf(this.#rng),
      get peers() {
        peers ??= Object.freeze([...world.scenario.nodes.keys()].filter((other) => other !== n));
        return peers;
      },
      get nowMs() {
        return world.kernel.nowUs / 1000;
      },
      get monotonicMs() {
        return node.clock.monotonicMs(world.kernel.nowUs);
      },
      get wallMs() {
        return node.clock.read(world.kernel.nowUs);
      },
      disk: {
        get(key) {
          const json = disk.get(readString(key, "disk.get"));
          return json === undefined ? undefined : parseExact(json);
        },
        set: (key, value) => write("disk.set", key, exactJson(value, "disk.set")),
        delete: (key) => write("disk.delete", key),
        keys: () => disk.keys(),
        sync: () => this.#perform("disk.sync", () => node.sync(this.#hasSent)),
      },
      send: (to, message, options) => this.#send(to, message, options),
      call: (to, message, options) => this.#calls.call(to, message, options),
      quorum: (to, message, count, options) => this.#calls.quorum(to, message, count, options),
      sleep: (ms) => {
        const { promise, resolve } = Promise.withResolvers<void>();
        this.#wake("sleep", ms, resolve);
        return promise;
      },
      kv: this.#run.kv.clientOf(n, (...trip) => this.#roundTrip(...trip)),
      neighbors: (topology, degree) => this.#run.topologies.neighbors(n, topology, degree),
      setTimer: (timer, ms, data) => this.#setTimer(timer, ms, data),
      clearTimer: (timer) => this.#clearTimer(timer, "clearTimer"),
      log(text) {
        world.trace.write({ t: world.kernel.nowUs, k: "note", n, text: readString(text, "log") });
      },
    };
  }

  #send(
    to: number | readonly number[],
    message: ProtocolMessage,
    options: unknown,
    call?: Omit<Envelope, "reliable">,
  ): void {
    const { world } = this.#run;
    const out = this.#effects("send");
    const kind: unknown = (message as ProtocolMessage | null)?.kind;
    if (typeof kind !== "string" || kind === "") {
      const problem = `a message is an object such as { kind: "ping" }, not ${show(message)}`;
      throw new ScenarioError("send", problem);
    }
    const json = exactJson(message, "send");
    const o = readObject(options ?? {}, "send", ["reliable", "bytes"]);
    const reliable = readBoolean(o["reliable"] ?? false, "send.reliable");
    const size = readInteger(o["bytes"] ?? wireLength(json), "send.bytes", 1, maxMessageBytes);
    const bytes = new Payload(size, json, call && { ...call, reliable });
    // Filters keep the order of messages on the sync plane.
    const plane = reliable ? "sync" : "gossip";
    for (const one of Array.isArray(to) ? to : [to]) {
      const peer = readNodeNumber(one, "send", world.nodes.length);
      if (peer === this.#node.n) this.#after(0, out, (later) => this.#receive(peer, bytes, later));
      else {
        const address = world.addressOf(peer);
        this.#perform("send", (now) => {
          now.push({
            type: "send",
            to: address,
            plane,
            reliable,
            kind: kind as MessageKind,
            bytes,
          });
          this.#stepped("send", kind, peer);
        });
      }
    }
  }

  #setTimer(name: string, ms: number, data: unknown): void {
    this.#clearTimer(name, "setTimer");
    const delayMs = readNumber(ms, "setTimer", 0, longestTimerMs, "a number of milliseconds");
    const sort = name.replace(/[\da-f-]{16,}|\d+/g, "#");
    const token = this.#timer(sort, delayMs, this.#effects("setTimer"), (out) => {
      this.#tokens.delete(name);
      this.#call("timer", out, () => {
        if (this.#handlers.timer === undefined) throw missing(`the timer ${show(name)} is due`);
        return this.#handlers.timer(name, data);
      });
    });
    this.#tokens.set(name, token);
  }

  #clearTimer(name: string, path: string): void {
    this.#effects(path);
    if (typeof name !== "string") {
      throw new ScenarioError(path, `the first argument is the timer's name, not ${show(name)}`);
    }
    this.#due.delete(this.#tokens.get(name) ?? -1);
    this.#tokens.delete(name);
  }

  /** Calls `resume`, which settles a promise, after `ms`. Returns the timer's token. */
  #wake(path: string, ms: unknown, resume: () => void): number {
    const delayMs = readNumber(ms, path, 0, longestTimerMs, "a number of milliseconds");
    const out = this.#effects(path);
    this.#turns.awaits();
    const name = path === "call" ? "timeout of node.call" : `node.${path}`;
    return this.#timer(name, delayMs, out, (later) => this.#call(path, later, resume));
  }

  /** A request to a service. It takes effect even if this process ends while it is on its way. */
  #roundTrip(
    path: string,
    thereUs: number,
    backUs: number,
    apply: () => unknown,
  ): Promise<unknown> {
    const { world } = this.#run;
    const node = this.#node;
    const { boot } = node;
    this.#effects(path);
    this.#turns.awaits();
    return new Promise((resolve) => {
      const arrive = (): void => {
        const [result, token] = [apply(), this.#nextToken++];
        this.#due.set(token, (out) => this.#call(path, out, () => resolve(result)));
        world.kernel.schedule(world.kernel.nowUs + backUs, evTimer, node.n, token, boot, null);
      };
      this.#perform(path, () => {
        world.after(thereUs, arrive);
        this.#stepped("write", path);
      });
    });
  }

  #timer(name: string, delayMs: number, out: Effect[], due: (out: Effect[]) => void): number {
    const fired = this.#run.timers?.set(name, delayMs);
    return this.#after(delayMs, out, (later) => {
      fired?.();
      due(later);
    });
  }

  #after(delayMs: number, out: Effect[], due: (out: Effect[]) => void): number {
    const token = this.#nextToken++;
    const dueMs = this.#sources.monotonicMs + delayMs;
    const fire = (later: Effect[]): void => {
      // A timer is never early by its node's clock, which may have slowed down since.
      const leftMs = dueMs - this.#sources.monotonicMs;
      if (leftMs < 1e-6) return due(later);
      this.#due.set(token, fire);
      later.push({ type: "timer", token, delayMs: leftMs });
    };
    this.#due.set(token, fire);
    out.push({ type: "timer", token, delayMs });
    return token;
  }
}
