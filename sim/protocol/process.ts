/** One process of a module's protocol: turns the host's events into calls of its handlers, and their calls into effects. */
import type { Rng } from "../../core/base/rng.ts";
import { utf8Length } from "../../core/base/utf8.ts";
import type { Effect, Event, Now } from "../../core/node/event.ts";
import type { MessageKind } from "../../core/wire/kinds.ts";
import type { Program } from "../host/host.ts";
import { randomOf } from "./random.ts";
import type { UserCode } from "./user-code.ts";
import { Payload } from "../network/packet.ts";
import {
  at,
  readBoolean,
  readInteger,
  readNumber,
  readObject,
  readString,
  ScenarioError,
  show,
} from "../scenario/json-reader.ts";
import { readNodeNumber } from "../scenario/parse-workload.ts";
import type { SimWorld } from "../world/world.ts";
import type { Protocol, ProtocolMessage, ProtocolNode } from "./api.ts";
import { exactJson, isPlain, readableJson, traced } from "../scenario/json-values.ts";
import type { OwnNode } from "./node.ts";

/** What the processes of a run have in common. */
export interface ProtocolRun {
  readonly world: SimWorld;
  readonly code: UserCode;
  make(node: ProtocolNode): Protocol;
  /** Called after a handler of node `n` has run. */
  handled(n: number, hasNewState: boolean): void;
}

/** A client's request. `data` and the reply are JSON. */
export interface OwnRequest {
  readonly data: string;
  readonly readOnly: boolean;
  readonly reply: (value: string) => void;
}

const handlerNames = ["start", "message", "timer", "request", "unreachable", "leave", "state"];
const maxMessageBytes = 16 * 1024 * 1024;
const longestTimerMs = 365 * 86_400_000;

export class Process implements Program {
  /** The last result of the protocol's `state()`; undefined if it has no such handler. */
  state: unknown;
  started = false;
  readonly #run: ProtocolRun;
  readonly #node: OwnNode;
  readonly #rng: Rng;
  #handlers: Protocol = {};
  #stateJson = "";
  /** The effects of the handler that is running; null between handlers. */
  #out: Effect[] | null = null;
  /** Pending timers and messages to the node itself, by token. */
  readonly #due = new Map<number, (out: Effect[]) => void>();
  readonly #tokens = new Map<string, number>();
  #nextToken = 0;

  constructor(run: ProtocolRun, node: OwnNode, rng: Rng) {
    this.#run = run;
    this.#node = node;
    this.#rng = rng;
  }

  handle(_now: Now, event: Event, out: Effect[]): void {
    const { world } = this.#run;
    switch (event.type) {
      case "start":
        this.#call("start", out, () => {
          this.#handlers = readHandlers(this.#run.make(this.#api()));
          this.#handlers.start?.();
        });
        return;
      case "message":
        this.#receive(world.numberOf(event.from), (event.bytes as Payload).json, out);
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
        out.push({ type: "notify", notice: { type: "left" } });
        return;
      default:
    }
  }

  request({ data, readOnly, reply }: OwnRequest, out: Effect[]): void {
    const before = this.#stateJson;
    this.#call("request", out, () => {
      if (this.#handlers.request === undefined) throw missing("a client has sent a request");
      this.#handlers.request(JSON.parse(data), (value = null) => {
        this.#effects("reply");
        reply(exactJson(value, "reply"));
      });
    });
    // A write that is passed on to another node changes nothing here yet.
    const hasEffect = this.#stateJson !== before || out.length > 0;
    if (hasEffect && !readOnly) this.#run.world.disturbed();
  }

  #receive(from: number, json: string, out: Effect[]): void {
    this.#call("message", out, () => {
      if (this.#handlers.message === undefined) throw missing("a message has arrived");
      this.#handlers.message(from, JSON.parse(json));
    });
  }

  #call(handler: string, out: Effect[], work: () => void): void {
    const { code, world } = this.#run;
    const { n, name } = this.#node;
    this.#out = out;
    code.attempt(`protocol.${handler} on ${name}`, work);
    this.#out = null;
    const json = code.attempt(`protocol.state on ${name}`, () => {
      if (this.#handlers.state === undefined) return "";
      this.state = this.#handlers.state() ?? null;
      return readableJson(this.state);
    });
    if (json === undefined) return;
    const isNew = json !== this.#stateJson || !this.started;
    this.#stateJson = json;
    this.started = true;
    if (isNew && json !== "") {
      world.trace.write({ t: world.kernel.nowUs, k: "local", n, state: traced(json) });
    }
    this.#run.handled(n, isNew);
  }

  /** @throws ScenarioError unless a handler of this process is running */
  #effects(path: string): Effect[] {
    if (this.#out !== null) return this.#out;
    throw new ScenarioError(path, `only a handler that runs on ${this.#node.name} may call it`);
  }

  #api(): ProtocolNode {
    const { world } = this.#run;
    const node = this.#node;
    const { n, name, region, ownDisk: disk } = node;
    const write = (path: string, key: string, json?: string): void => {
      this.#effects(path);
      disk.write(readString(key, path), json);
    };
    // Built on demand: otherwise ten thousand nodes would each hold ten thousand numbers.
    let peers: readonly number[] | undefined;
    return {
      n,
      name,
      region,
      params: world.scenario.params,
      rng: randomOf(this.#rng),
      get peers() {
        peers ??= Object.freeze([...world.scenario.nodes.keys()].filter((other) => other !== n));
        return peers;
      },
      get nowMs() {
        return world.kernel.nowUs / 1000;
      },
      get wallMs() {
        return node.clock.read(world.kernel.nowUs);
      },
      disk: {
        get(key) {
          const json = disk.get(readString(key, "disk.get"));
          return json === undefined ? undefined : JSON.parse(json);
        },
        set: (key, value) => write("disk.set", key, exactJson(value, "disk.set")),
        delete: (key) => write("disk.delete", key),
        keys: () => disk.keys(),
        sync: () => {
          this.#effects("disk.sync");
          node.sync();
        },
      },
      send: (to, message, options) => this.#send(to, message, options),
      setTimer: (timer, ms, data) => this.#setTimer(timer, ms, data),
      clearTimer: (timer) => this.#clearTimer(timer, "clearTimer"),
      log(text) {
        world.trace.write({ t: world.kernel.nowUs, k: "note", n, text: readString(text, "log") });
      },
    };
  }

  #send(to: number | readonly number[], message: ProtocolMessage, options: unknown): void {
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
    const size = readInteger(o["bytes"] ?? utf8Length(json), "send.bytes", 1, maxMessageBytes);
    const bytes = new Payload(size, json);
    // Filters keep the order of messages on the sync plane.
    const plane = reliable ? "sync" : "gossip";
    for (const one of Array.isArray(to) ? to : [to]) {
      const peer = readNodeNumber(one, "send", world.nodes.length);
      if (peer === this.#node.n) this.#after(0, out, (later) => this.#receive(peer, json, later));
      else {
        const address = world.addressOf(peer);
        out.push({ type: "send", to: address, plane, reliable, kind: kind as MessageKind, bytes });
      }
    }
  }

  #setTimer(name: string, ms: number, data: unknown): void {
    this.#clearTimer(name, "setTimer");
    const delayMs = readNumber(ms, "setTimer", 0, longestTimerMs, "a number of milliseconds");
    const token = this.#after(delayMs, this.#effects("setTimer"), (out) => {
      this.#tokens.delete(name);
      this.#call("timer", out, () => {
        if (this.#handlers.timer === undefined) throw missing(`the timer ${show(name)} is due`);
        this.#handlers.timer(name, data);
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

  #after(delayMs: number, out: Effect[], due: (out: Effect[]) => void): number {
    const token = this.#nextToken++;
    this.#due.set(token, due);
    out.push({ type: "timer", token, delayMs });
    return token;
  }
}

function missing(when: string): ScenarioError {
  return new ScenarioError("", `is missing, and ${when}`);
}

function readHandlers(given: unknown): Protocol {
  if (typeof given !== "object" || given === null) {
    const problem = `must return handlers such as { start, message, timer }, not ${show(given)}`;
    throw new ScenarioError("protocol", problem);
  }
  // Only a plain object is checked for unknown keys: a class instance may have fields of its own.
  if (isPlain(given)) readObject(given, "protocol", handlerNames);
  for (const name of handlerNames) {
    const handler = (given as Record<string, unknown>)[name];
    if (handler === undefined) continue;
    if (typeof handler !== "function") {
      throw new ScenarioError(at("protocol", name), `must be a function, not ${show(handler)}`);
    }
    if (/Async|Generator/.test(handler.constructor.name)) {
      const problem = "must not be async or a generator: to wait, set a timer";
      throw new ScenarioError(at("protocol", name), problem);
    }
  }
  return given;
}
