/**
 * Runs one node of a user's protocol outside the simulator. It wraps the simulator's `Process` as a function from inputs to
 * outputs, by implementing `sim/protocol/port.ts`. A real node drives it, and so does the replay of that node's recording.
 */
import { isDeepStrictEqual } from "node:util";
import { type Address, address } from "../../../core/base/ids.ts";
import type { Rng } from "../../../core/base/rng.ts";
import type { Effect, Event } from "../../../core/node/event.ts";
import { Kernel } from "../../../sim/kernel/kernel.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { Payload } from "../../../sim/network/packet.ts";
import type { ClusterPort, MachinePort } from "../../../sim/protocol/port.ts";
import { Process, type ProtocolRun } from "../../../sim/protocol/process.ts";
import { Unserved } from "../../../sim/protocol/replies.ts";
import { Topologies } from "../../../sim/protocol/topology.ts";
import { UserCode } from "../../../sim/protocol/user-code.ts";
import { exactJson } from "../../../sim/scenario/json-values.ts";
import type { NodeSpec } from "../../../sim/scenario/scenario.ts";
import type { Message, Order, PeerCuts, Report } from "./reports.ts";
import { withoutSimulated } from "./simulated-only.ts";
import { copyOfState } from "./state-copy.ts";

/** What a node handles in one step. */
export type Input =
  | Extract<Order, { type: "start" | "request" }>
  | { readonly type: "message"; readonly from: number; readonly message: Message }
  | { readonly type: "timer"; readonly token: number }
  | { readonly type: "unreachable"; readonly to: number };

/** The clocks and random numbers of one step. */
export interface Readings {
  monotonicUs(): number;
  wallMs(): number;
  /** At least 0 and less than 1. */
  random(): number;
}

/** What a node has done in one step. */
export interface Output {
  readonly reports: Report[];
  readonly timers: { readonly token: number; readonly delayMs: number }[];
  readonly writes: (readonly [key: string, value: string | undefined])[];
  /** The JSON of the protocol's `state()`, if that has changed. */
  state?: string;
  /** The name of the timer that has fired. */
  fired?: string;
}

export interface MachineOptions {
  readonly n: number;
  /** Identifies this start of the node's process. It is unique in the cluster, and is part of each message's id. */
  readonly boot: number;
  readonly seed: string;
  readonly scenario: ClusterPort["scenario"];
  readonly disk: MachinePort["ownDisk"] & { sync(): void };
}

/** A placeholder. Only `node.nowMs` and `node.kv` would use the kernel, and real nodes refuse them. */
const idleKernel = new Kernel();
/** A placeholder. A `Process` reads its clocks through the port instead. */
const noTime = { monoMs: 0, wallMs: 0 };

/** @param count how many messages the process has sent before */
export function messageId(boot: number, count: number): string {
  return `${boot.toString(36)}/${count}`;
}

export class NodeMachine {
  cuts: PeerCuts = [];
  readonly #options: MachineOptions;
  readonly #process: Process;
  #readings!: Readings;
  #output!: Output;
  #sent = 0;

  constructor(make: ProtocolRun["make"], options: MachineOptions) {
    this.#options = options;
    const rng: Rng = {
      fork: () => rng,
      unit: () => this.#readings.random(),
      below: (bound) => Math.floor(rng.unit() * bound),
      uint32: () => rng.below(2 ** 32),
    };
    const world = this.#cluster();
    // Gives the same random topologies as a simulated run with this seed.
    const graphs = createRng(options.seed).fork("module").fork("topology");
    let reported: unknown;
    const run: ProtocolRun = {
      world,
      code: new UserCode(world, rng),
      topologies: new Topologies(world.nodes.length, graphs),
      timers: { set: (name) => () => void (this.#output.fired = name) },
      ...withoutSimulated(make),
      handled: (_n, isNew) => {
        const state = copyOfState(this.#process.state);
        if (isNew || !isDeepStrictEqual(state, reported)) this.#report({ type: "state", state });
        reported = state;
      },
    };
    this.#process = new Process(run, this.#machine(), rng);
  }

  /** False for a timer that has fired or was cleared. */
  hasTimer(token: number): boolean {
    return this.#process.hasTimer(token);
  }

  step(input: Input, readings: Readings): Output {
    this.#readings = readings;
    this.#output = { reports: [], timers: [], writes: [] };
    const effects: Effect[] = [];
    if (input.type === "message") {
      const { from: peer, message } = input;
      const { n } = this.#options;
      this.#report({ type: "step", step: { n, on: "receive", name: message.kind, peer } });
    }
    if (input.type === "request") this.#request(input, effects);
    else this.#process.handle(noTime, eventOf(input), effects);
    for (const effect of effects) {
      if (effect.type === "timer") this.#output.timers.push(effect);
      else if (effect.type === "send") this.#send(effect);
    }
    return this.#output;
  }

  #report(report: Report): void {
    this.#output.reports.push(report);
  }

  #request({ id, data, readOnly }: Extract<Input, { type: "request" }>, effects: Effect[]): void {
    const reply = (value: unknown): void =>
      this.#report({
        type: "reply",
        id,
        reply: value instanceof Unserved ? value : exactJson(value, "reply"),
      });
    this.#process.request({ data, readOnly, reply }, effects);
  }

  #send({ to: peer, kind, reliable, bytes }: Extract<Effect, { type: "send" }>): void {
    const { n, boot } = this.#options;
    const { length: size, json, envelope } = bytes as Payload;
    const message = { id: messageId(boot, this.#sent++), kind, reliable, size, json, envelope };
    const to = Number(peer);
    const [there, back] = this.cuts[to] ?? [null, null];
    this.#report({ type: "sent", from: n, to, message, cut: there ?? (reliable ? back : null) });
  }

  #cluster(): ClusterPort {
    const { scenario } = this.#options;
    return {
      kernel: idleKernel,
      after() {},
      scenario,
      nodes: scenario.nodes,
      broken: false,
      numberOf: Number,
      addressOf,
      stepped: (step) => this.#report({ type: "step", step }),
      disturbed: () => this.#report({ type: "disturbed" }),
      report: (_check, _node, text) => this.#report({ type: "failed", text }),
      trace: {
        local: (_t, _n, json) => void (this.#output.state = json),
        write: (event) => {
          if (event.k === "note") this.#report({ type: "note", text: event.text });
        },
      },
    };
  }

  #machine(): MachinePort {
    const { n, boot, scenario, disk } = this.#options;
    return {
      ...(scenario.nodes[n] as NodeSpec),
      n,
      boot,
      clock: {
        read: () => this.#readings.wallMs(),
        monotonicMs: () => this.#readings.monotonicUs() / 1000,
      },
      ownDisk: {
        get: (key) => disk.get(key),
        keys: () => disk.keys(),
        issue: () => disk.issue(),
        write: (key, value) => {
          this.#output.writes.push([key, value]);
          disk.write(key, value);
        },
      },
      // A real sync blocks the handler itself, so nothing has to wait for it.
      outbox: { isWaiting: false, add: (out, action) => action(out) },
      sync: () => {
        disk.sync();
        this.#report({ type: "step", step: { n, on: "sync", name: "" } });
      },
    };
  }
}

function addressOf(n: number): Address {
  return address(String(n));
}

function eventOf(input: Exclude<Input, { type: "request" }>): Event {
  if (input.type === "timer") return input;
  if (input.type === "start") return { type: "start", seeds: input.bootstrap.map(addressOf) };
  if (input.type === "unreachable")
    return { type: "unreachable", to: addressOf(input.to), plane: "sync" };
  const bytes = new Payload(0, input.message.json, input.message.envelope);
  return { type: "message", from: addressOf(input.from), plane: "gossip", bytes };
}
