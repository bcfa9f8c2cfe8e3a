/** Hosts the simulator's `Process` on a real machine: this is the other side of `sim/protocol/port.ts`. */
import { randomInt } from "node:crypto";
import type { Address } from "../../../core/base/ids.ts";
import type { Effect, Event } from "../../../core/node/event.ts";
import { evCall } from "../../../sim/kernel/event-kinds.ts";
import { Kernel } from "../../../sim/kernel/kernel.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { unreachableAfterUs } from "../../../sim/network/network.ts";
import { Payload } from "../../../sim/network/packet.ts";
import { ambient } from "../../../sim/protocol/ambient.ts";
import type { ClusterPort, MachinePort } from "../../../sim/protocol/port.ts";
import { Process, type ProtocolRun } from "../../../sim/protocol/process.ts";
import { Unserved } from "../../../sim/protocol/replies.ts";
import { Topologies } from "../../../sim/protocol/topology.ts";
import { describeError, UserCode } from "../../../sim/protocol/user-code.ts";
import { exactJson } from "../../../sim/scenario/json-values.ts";
import type { NodeSpec } from "../../../sim/scenario/scenario.ts";
import { machineMs } from "../../base/process/clock.ts";
import { SystemRng } from "../../base/process/random.ts";
import { Alarm } from "./alarm.ts";
import { FileDisk } from "./file-disk.ts";
import { type NetworkOptions, PeerNetwork } from "./peer-network.ts";
import type { Listener, Message, Order, PeerCuts, Report } from "./reports.ts";
import { withoutSimulated } from "./simulated-only.ts";

export interface RealNodeOptions extends NetworkOptions {
  readonly scenario: ClusterPort["scenario"];
  readonly file: string;
}

export class RealNode {
  readonly #options: RealNodeOptions;
  readonly #listener: Listener;
  readonly #disk: FileDisk;
  readonly #process: Process;
  readonly #world: ClusterPort;
  /** Orders the node's work. Its time is `performance.now()`. */
  readonly #kernel = new Kernel();
  readonly #alarm = new Alarm(
    () => this.#work(),
    (error) => this.#fail(describeError(error)),
  );
  readonly #boot = randomInt(2 ** 47);
  readonly #out: Effect[] = [];
  readonly #reports: Report[] = [];
  /** The peers for which `unreachable` is about to be called. */
  readonly #lost = new Set<number>();
  /** Messages that have arrived before the start; null after it. */
  #early: (() => void)[] | null = [];
  #network: PeerNetwork | null = null;
  #cuts: PeerCuts = [];
  #sent = 0;

  /** @throws if the disk cannot be used */
  constructor(make: ProtocolRun["make"], options: RealNodeOptions, listener: Listener) {
    const { n, peers, file, seed } = options;
    const rng = new SystemRng();
    ambient.isReal = true;
    this.#options = options;
    this.#listener = listener;
    this.#disk = new FileDisk(file, `node ${n} of ${peers.length}`);
    this.#world = this.#cluster();
    const run: ProtocolRun = {
      world: this.#world,
      code: new UserCode(this.#world, rng),
      // The graphs of a simulated run with this seed.
      topologies: new Topologies(peers.length, createRng(seed).fork("module").fork("topology")),
      ...withoutSimulated(make),
      handled: (_n, isNew) => {
        if (isNew) this.#reports.push({ type: "state", state: this.#process.state });
      },
    };
    this.#process = new Process(run, this.#machine(), rng);
  }

  async listen(): Promise<void> {
    const warned = new Set<string>();
    this.#network = await PeerNetwork.open(this.#options, {
      message: (from, message) => this.#arrived(from, message),
      unreachable: (to) => this.#lose(to),
      warn: (text) => {
        if (warned.has(text) || warned.size > 100) return;
        warned.add(text);
        this.#listener(machineMs(), [{ type: "note", text }]);
      },
    });
    this.#network.greet();
  }

  order(order: Order): void {
    if (order.type === "cuts") this.#cuts = order.cuts;
    else if (order.type === "ping") this.#soon(() => this.#reports.push({ type: "pong" }));
    else if (order.type === "request") this.#soon(() => this.#request(order));
    else {
      const seeds = order.bootstrap.map((n) => this.#world.addressOf(n));
      this.#soon(() => this.#handle({ type: "start", seeds }));
      for (const receive of this.#early ?? []) this.#soon(receive);
      this.#early = null;
    }
  }

  async close(): Promise<void> {
    this.#alarm.stop();
    await this.#network?.close();
    this.#disk.close();
  }

  #cluster(): ClusterPort {
    const { peers, scenario } = this.#options;
    const reports = this.#reports;
    return {
      kernel: this.#kernel,
      scenario,
      nodes: peers,
      broken: false,
      after: (us, work) =>
        this.#kernel.schedule(performance.now() * 1000 + us, evCall, 0, 0, 0, work),
      numberOf: (address) => peers.indexOf(address),
      addressOf: (n) => peers[n] as Address,
      stepped: (step) => reports.push({ type: "step", step }),
      disturbed: () => reports.push({ type: "disturbed" }),
      report: (_check, _node, text) => reports.push({ type: "failed", text }),
      trace: {
        local() {},
        write(event) {
          if (event.k === "note") reports.push({ type: "note", text: event.text });
        },
      },
    };
  }

  #machine(): MachinePort {
    const { n, scenario } = this.#options;
    return {
      ...(scenario.nodes[n] as NodeSpec),
      n,
      boot: this.#boot,
      clock: { read: () => Date.now(), monotonicMs: () => performance.now() },
      ownDisk: this.#disk,
      // A real sync blocks the handler itself, so nothing has to wait for it.
      outbox: { isWaiting: false, add: (out, action) => action(out) },
      sync: () => {
        this.#disk.sync();
        this.#world.stepped?.({ n, on: "sync", name: "" });
      },
    };
  }

  #soon(work: () => void): void {
    this.#world.after(0, work);
    this.#alarm.ring();
  }

  #work(): number {
    const untilUs = performance.now() * 1000;
    while (!this.#world.broken && this.#kernel.take(untilUs)) {
      (this.#kernel.ref as () => void)();
      this.#carryOut();
    }
    return this.#world.broken ? Infinity : this.#kernel.nextUs / 1000 - performance.now();
  }

  #handle(event: Event): void {
    this.#process.handle({ monoMs: performance.now(), wallMs: Date.now() }, event, this.#out);
  }

  #request({ id, data, readOnly }: Extract<Order, { type: "request" }>): void {
    const reply = (value: unknown): void => {
      this.#reports.push({
        type: "reply",
        id,
        reply: value instanceof Unserved ? value : exactJson(value, "reply"),
      });
    };
    this.#process.request({ data, readOnly, reply }, this.#out);
  }

  #arrived(from: number, message: Message): void {
    const receive = (): void => {
      const bytes = new Payload(0, message.json, message.envelope);
      this.#listener(machineMs(), [{ type: "received", from, to: this.#options.n, message }]);
      this.#world.stepped?.({ n: this.#options.n, on: "receive", name: message.kind, peer: from });
      this.#handle({ type: "message", from: this.#world.addressOf(from), plane: "gossip", bytes });
    };
    if (this.#early === null) this.#soon(receive);
    else this.#early.push(receive);
  }

  /** Waits as the simulator does. A protocol that sends again at once would otherwise spin. */
  #lose(to: number): void {
    if (this.#lost.has(to)) return;
    this.#lost.add(to);
    this.#world.after(unreachableAfterUs, () => {
      this.#lost.delete(to);
      this.#handle({ type: "unreachable", to: this.#world.addressOf(to), plane: "sync" });
    });
    this.#alarm.ring();
  }

  #carryOut(): void {
    const leaving: (readonly [number, Message])[] = [];
    for (const effect of this.#out.splice(0)) {
      if (effect.type === "timer")
        this.#world.after(effect.delayMs * 1000, () =>
          this.#handle({ type: "timer", token: effect.token }),
        );
      if (effect.type !== "send") continue;
      const { kind, reliable } = effect;
      const { length: size, json, envelope } = effect.bytes as Payload;
      const message = {
        id: `${this.#boot.toString(36)}/${this.#sent++}`,
        kind,
        reliable,
        size,
        json,
        envelope,
      };
      const to = this.#world.numberOf(effect.to);
      const [there, back] = this.#cuts[to] ?? [null, null];
      const cut = there ?? (reliable ? back : null);
      this.#reports.push({ type: "sent", from: this.#options.n, to, message, cut });
      if (cut === null) leaving.push([to, message]);
      else if (reliable) this.#lose(to);
    }
    // Before the messages leave, so that a cause is reported before its effects.
    if (this.#reports.length > 0) this.#listener(machineMs(), this.#reports.splice(0));
    for (const [to, message] of leaving) this.#network?.send(to, message);
  }

  #fail(text: string): void {
    this.#world.broken = true;
    this.#listener(machineMs(), [{ type: "failed", text }]);
  }
}
