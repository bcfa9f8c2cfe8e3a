/** Begins faults at the steps of nodes: those that a `trigger` waits for, and those that a `swarm` nemesis chooses. */
import { commitUs } from "../host/costs.ts";
import type { SimNode } from "../host/node.ts";
import type { Packet } from "../network/packet.ts";
import { type Fault, messageActions, type Trigger } from "../scenario/scenario.ts";
import type { NodeStep, SimWorld } from "../world/world.ts";
import { faultsOf, strikeText } from "./actions.ts";

/** Decides whether to strike at a step. `inForce` counts the strikes that have not ended. */
export type Watcher = (step: NodeStep, inForce: number) => Trigger | null;

/** A trigger that has fired. */
interface Strike {
  readonly trigger: Trigger;
  readonly step: NodeStep;
  /** The faults that it has begun; null until then. */
  ids: readonly number[] | null;
}

interface FaultsPort {
  inject(fault: Fault): number | null;
  lift(id: number): void;
  struck(): void;
  /** False if a crash would end a fault that stays. */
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
  readonly #world: SimWorld;
  readonly #faults: FaultsPort;
  readonly #watchers = new Map<number, Watcher>();
  readonly #strikes = new Set<Strike>();

  constructor(world: SimWorld, faults: FaultsPort) {
    this.#world = world;
    this.#faults = faults;
  }

  arm(id: number, watcher: Watcher): void {
    this.#watchers.set(id, watcher);
    this.#world.stepped ??= (step) => this.#stepped(step);
  }

  disarm(id: number): void {
    this.#watchers.delete(id);
  }

  /** Call when the faults end, before they are lifted. */
  stop(): void {
    this.#world.stepped = null;
    // A node that has been stopped in mid-handler cannot go on, so its crash must take place.
    for (const strike of this.#strikes) if (isSudden(strike.trigger)) this.#begin(strike);
    this.#strikes.clear();
  }

  /** Call when a message is due. Returns false if it is to arrive now. */
  takes(packet: Packet): boolean {
    const world = this.#world;
    if (world.stepped === null) return false;
    const { from, to, kind } = packet;
    if (packet.corrupt || world.bootOf(to) < 0 || world.network.cutFor(packet) !== null)
      return false;
    this.#stepped({ n: to, on: "receive", name: kind, peer: from });
    for (const { trigger, step, ids } of this.#strikes) {
      const { action, forMs, spare } = trigger;
      if (ids === null || step.n !== to || step.name !== kind || spare?.includes(from)) continue;
      if (action === "drop") {
        world.network.lose(packet, "filter");
        return true;
      }
      // A connection delivers once and in order.
      if (packet.reliable || !messageActions.includes(action)) continue;
      const leftUs = world.scenario.durationMs * 1000 - world.kernel.nowUs;
      world.after(Math.min(forMs * 1000, leftUs), () => world.network.arrive(packet));
      return action === "delay";
    }
    return false;
  }

  #stepped(step: NodeStep): void {
    for (const watcher of this.#watchers.values()) {
      const trigger = watcher(step, this.#strikes.size);
      if (trigger !== null) this.#fire({ trigger, step, ids: null });
    }
  }

  #fire(strike: Strike): void {
    const { trigger, step } = strike;
    const node = this.#world.nodes[step.n] as SimNode;
    let afterUs = (trigger.afterMs ?? 0) * 1000;
    this.#strikes.add(strike);
    if (isSudden(trigger) && this.#faults.mayCrash(step.n)) {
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
    if (strike.ids.length === 0 && !messageActions.includes(trigger.action)) {
      this.#strikes.delete(strike);
      return;
    }
    const lag = this.#lag(strike) ? "; its clock slows" : "";
    const text = strikeText(trigger, step, faults, world) + lag;
    world.trace.write({ t: world.kernel.nowUs, k: "note", n: step.n, client: "trigger", text });
    this.#faults.struck();
    world.after(trigger.forMs * 1000, () => this.#end(strike));
  }

  #lag({ trigger, step }: Strike): boolean {
    const { nodes, scenario, kernel } = this.#world;
    const bound = (scenario.clocks.timerDriftPpmMax ?? 0) / 1e6;
    // Patina's pending timers do not follow a change of rate.
    if (trigger.lags !== true || bound === 0 || nodes.some(({ store }) => store !== null))
      return false;
    for (const { n, clock } of nodes) {
      if (!trigger.spare?.includes(n))
        clock.setRate(n === step.n ? 1 - bound : 1 + bound, kernel.nowUs);
    }
    return true;
  }

  #end(strike: Strike): void {
    if (!this.#strikes.delete(strike)) return;
    for (const id of strike.ids ?? []) this.#faults.lift(id);
    this.#world.disturbed();
  }
}

/** Whether the node crashes before its next step. */
function isSudden({ action, afterMs = 0 }: Trigger): boolean {
  return afterMs === 0 && (action === "crash" || action === "blackout");
}
