/** Hands each event from the kernel (the simulator's event queue) to the part of the run that handles it. */
import { assert } from "../../core/base/assert.ts";
import type { Faults } from "../faults/faults.ts";
import type { SimNode } from "../host/node.ts";
import * as ev from "../kernel/event-kinds.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { ModuleRun } from "../module/module-run.ts";
import type { Packet } from "../network/packet.ts";
import type { SimWorld } from "../world/world.ts";
import type { Phases } from "./phases.ts";
import type { RunParts } from "./run-parts.ts";

/** How many times the checks sample in the first phase, and the minimum interval between samples. */
const samplesPerRun = 12;
const minSampleUs = 1_000_000;

export class Dispatcher {
  readonly #world: SimWorld;
  readonly #kernel: Kernel;
  readonly #faults: Faults;
  readonly #module: ModuleRun | null;
  readonly #phases: Phases;

  constructor({ world, faults, module }: RunParts, phases: Phases) {
    this.#world = world;
    this.#kernel = world.kernel;
    this.#faults = faults;
    this.#module = module;
    this.#phases = phases;
  }

  scheduleSample(): void {
    const gapUs = Math.max(minSampleUs, (this.#world.scenario.durationMs * 1000) / samplesPerRun);
    this.#world.after(gapUs, () => {
      for (const check of this.#world.checks) check.sample?.();
      if (this.#phases.phase === "faults") this.scheduleSample();
    });
  }

  /** Handles the event that the kernel has just taken. */
  dispatch(): void {
    const kernel = this.#kernel;
    const world = this.#world;
    const { a, b, c, ref } = kernel;
    switch (kernel.kind) {
      case ev.evArrive:
        if (
          this.#module?.filters.takes(ref as Packet) !== true &&
          !this.#faults.triggers.takes(ref as Packet)
        )
          world.network.arrive(ref as Packet);
        break;
      case ev.evTimer:
        this.#running(a, c)?.timerDue(b);
        break;
      case ev.evFree:
        this.#running(a, c)?.free();
        break;
      case ev.evUnreachable:
        world.network.giveUp(b, a, c);
        break;
      case ev.evRtt: {
        const peer = world.addressOf(ref as number);
        this.#running(a, c)?.signal({ type: "rtt", peer, rttMs: b / 1000 });
        break;
      }
      case ev.evCheckpoint:
        this.#running(a, c)?.checkpointDue();
        break;
      case ev.evState: {
        const node = this.#running(a, c);
        if (node?.statePending === true) world.summaries.tell(node);
        break;
      }
      default:
        assert(kernel.kind === ev.evCall, "the kind of an event is known");
        (ref as () => void)();
    }
    world.stopLeavers();
  }

  /** Returns the node that an event is for, or null if it has crashed or restarted since the event was scheduled. */
  #running(n: number, boot: number): SimNode | null {
    const node = this.#world.nodes[n] as SimNode;
    return node.boot === boot && node.up ? node : null;
  }
}
