/** Injects faults at the protocol steps of nodes, such as a send: steps that a `trigger` waits for, or a `swarm` nemesis chooses. */
import { commitUs } from "../host/costs.ts";
import type { SimNode } from "../host/node.ts";
import type { Packet } from "../network/packet.ts";
import type { Fault, Trigger } from "../scenario/scenario.ts";
import type { NodeStep, SimWorld } from "../world/world.ts";
import { faultsOf, strikeText } from "./actions.ts";
import { type Fired, MessageFaults } from "./message-faults.ts";

/** Decides whether to strike at a step. `inForce` counts the strikes that have not ended. */
export type Watcher = (step: NodeStep, inForce: number) => Trigger | null;

interface Strike extends Fired {
  /** The faults that it has begun; null until then. */
  ids: readonly number[] | null;
}

interface FaultsPort {
  inject(fault: Fault): number | null;
  lift(id: number): void;
  struck(): void;
  /** False if a crash would end a permanent fault. */
  mayCrash(node: number): boolean;
}

export function watcherOf(trigger: Trigger): Watcher {
  const { on, name, skip = 0, times = 1, spare } = trigger;
  let seen = 0;
  return (step) => {
    if (step.on !== on || (name ?? step.name) !== step.name || spare?.includes(step.n)) return null;
    return ++seen > skip && seen <= skip + times ? trigger : null;
  };
}

export class Triggers {
  readonly messages: MessageFaults;
  readonly #world: SimWorld;
  readonly #faults: FaultsPort;
  readonly #watchers = new Map<number, Watcher>();
  readonly #strikes = new Set<Strike>();
  #observer: ((step: NodeStep) => void) | null = null;

  constructor(world: SimWorld, faults: FaultsPort) {
    this.#world = world;
    this.#faults = faults;
    this.messages = new MessageFaults(world);
  }

  arm(id: number, watcher: Watcher): void {
    this.#watchers.set(id, watcher);
    this.#world.stepped ??= (step) => this.#stepped(step);
  }

  /** Tells `observer` of every step while faults last. It also sees late messages, at which no trigger fires. */
  observe(observer: (step: NodeStep) => void): void {
    this.#observer = observer;
    this.#world.stepped ??= (step) => this.#stepped(step);
  }

  disarm(id: number): void {
    this.#watchers.delete(id);
  }

  /** Call when the faults end, before they are lifted. */
  stop(): void {
    this.#world.stepped = null;
    // A node that has been stopped in mid-handler cannot go on, so its crash must take place.
    for (const strike of this.#strikes) if (isSudden(strike)) this.#begin(strike);
    this.#strikes.clear();
    this.messages.stop();
  }

  /** Call when a message is due. Returns true if a fault holds, delays or drops it, and false if it is to arrive now. */
  takes(packet: Packet): boolean {
    const { messages } = this;
    if (this.#world.stepped === null && !messages.keepsCopies) return false;
    if (!messages.canArrive(packet)) return false;
    if (messages.holds(packet)) return true;
    this.#stepped({ n: packet.to, on: "receive", name: packet.kind, peer: packet.from });
    return messages.takes(packet);
  }

  #stepped(step: NodeStep): void {
    for (const watcher of this.#watchers.values()) {
      const trigger = watcher(step, this.#strikes.size);
      if (trigger !== null) this.#fire({ trigger, step, ids: null });
    }
    this.#observer?.(step);
  }

  #fire(strike: Strike): void {
    const { trigger, step } = strike;
    const node = this.#world.nodes[step.n] as SimNode;
    let afterUs = (trigger.afterMs ?? 0) * 1000;
    this.#strikes.add(strike);
    if (isSudden(strike) && this.#faults.mayCrash(step.n)) {
      node.doom();
      // A reply that the handler has already made takes this long to reach its client.
      afterUs = commitUs * node.slowFactor;
    }
    // The other steps occur within a handler, where no fault can begin.
    if (afterUs === 0 && step.on === "receive") this.#begin(strike);
    else this.#world.after(afterUs, () => this.#begin(strike));
  }

  #begin(strike: Strike): void {
    if (strike.ids !== null || !this.#strikes.has(strike)) return;
    const world = this.#world;
    const { trigger, step } = strike;
    if (trigger.heals === true) {
      for (const other of this.#strikes) if (other.ids !== null) this.#end(other);
    }
    const faults = faultsOf(trigger, step, world);
    strike.ids = faults.flatMap((fault) => this.#faults.inject(fault) ?? []);
    const late = this.messages.due(strike);
    if (!this.messages.begin(strike) && strike.ids.length + late.length === 0) {
      this.#strikes.delete(strike);
      return;
    }
    const lag = this.#lag(strike) ? "; its clock slows" : "";
    const text = strikeText(trigger, step, faults, late, world) + lag;
    world.trace.write({ t: world.kernel.nowUs, k: "note", n: step.n, client: "trigger", text });
    this.#faults.struck();
    if (late.length > 0) this.#end(strike);
    else world.after(trigger.forMs * 1000, () => this.#end(strike));
    for (const packet of late) {
      this.#observer?.({ n: packet.to, on: "receive", name: packet.kind, peer: packet.from });
      world.network.arrive(packet);
    }
  }

  #lag({ trigger, step }: Strike): boolean {
    const { nodes, scenario, kernel } = this.#world;
    const bound = (scenario.clocks.timerDriftPpmMax ?? 0) / 1e6;
    // Patina's pending timers do not follow a change of rate.
    if (trigger.lags !== true || bound === 0 || nodes.some(({ store }) => store !== null))
      return false;
    for (const { n, clock } of nodes) {
      if (!trigger.spare?.includes(n))
        clock.setRate(
          (trigger.nodes ?? [step.n]).includes(n) ? 1 - bound : 1 + bound,
          kernel.nowUs,
        );
    }
    return true;
  }

  #end(strike: Strike): void {
    if (!this.#strikes.delete(strike)) return;
    for (const id of strike.ids ?? []) this.#faults.lift(id);
    this.messages.end(strike);
    this.#world.disturbed();
  }
}

/** Whether the node crashes before its next step. */
function isSudden({ trigger, step }: Fired): boolean {
  const { action, afterMs = 0, nodes = [step.n] } = trigger;
  return afterMs === 0 && nodes.includes(step.n) && (action === "crash" || action === "blackout");
}
