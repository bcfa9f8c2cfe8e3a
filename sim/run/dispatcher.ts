/** Hands each event of the kernel to the part of the run that it is for. */
import { assert } from "../../core/base/assert.ts";
import type { Faults } from "../faults/faults.ts";
import type { SimNode } from "../host/node.ts";
import * as ev from "../kernel/event-kinds.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { ModuleRun } from "../module/module-run.ts";
import type { Packet } from "../network/packet.ts";
import type { Hostile } from "../world/hostile.ts";
import type { SimWorld } from "../world/world.ts";
import type { Drivers } from "./drivers.ts";
import type { Phases } from "./phases.ts";
import type { RunParts } from "./run-parts.ts";

/** How many times the checks sample in the first phase, and the minimum interval between samples. */
const samplesPerRun = 12;
const minSampleUs = 1_000_000;

export class Dispatcher {
  readonly #world: SimWorld;
  readonly #kernel: Kernel;
  readonly #faults: Faults;
  readonly #drivers: Drivers;
  readonly #module: ModuleRun | null;
  readonly #phases: Phases;

  constructor({ world, faults, drivers, module }: RunParts, phases: Phases) {
    this.#world = world;
    this.#kernel = world.kernel;
    this.#faults = faults;
    this.#drivers = drivers;
    this.#module = module;
    this.#phases = phases;
  }

  scheduleSample(): void {
    const gapUs = Math.max(minSampleUs, (this.#world.scenario.durationMs * 1000) / samplesPerRun);
    this.#kernel.schedule(this.#kernel.nowUs + gapUs, ev.evSample, 0, 0, 0, null);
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
      case ev.evTimer: {
        const node = world.nodes[a] as SimNode;
        if (node.boot === c && node.up) node.timerDue(b);
        break;
      }
      case ev.evFree: {
        const node = world.nodes[a] as SimNode;
        if (node.boot === c && node.up) node.free();
        break;
      }
      case ev.evUnreachable:
        world.network.giveUp(b, a, c);
        break;
      default:
        this.#dispatchRare(kernel.kind, a, b, c, ref);
    }
    world.stopLeavers();
  }

  #dispatchRare(kind: number, a: number, b: number, c: number, ref: unknown): void {
    const world = this.#world;
    const node = world.nodes[a];
    const same = node !== undefined && node.boot === c && node.up;
    switch (kind) {
      case ev.evRtt:
        if (same)
          node.signal({ type: "rtt", peer: world.addressOf(ref as number), rttMs: b / 1000 });
        break;
      case ev.evCheckpoint:
        if (same) node.checkpointDue();
        break;
      case ev.evState:
        if (same && node.statePending) world.summaries.tell(node);
        break;
      case ev.evWorkload:
        this.#drivers.workloadDue(a);
        break;
      case ev.evFault:
        this.#drivers.faultDue(a);
        break;
      case ev.evNemesis:
        this.#drivers.nemesisDue(a);
        break;
      case ev.evLift:
        this.#faults.lift(a);
        break;
      case ev.evLeaveOver:
        if (same && node.leaving) world.stop(node);
        break;
      case ev.evHostile:
        if (same) (ref as Hostile).strike();
        break;
      case ev.evCollect:
        this.#drivers.collectDue();
        break;
      case ev.evSnapshot:
        if (same) world.rebuilds.snapshotDue(node, world.nodes[b]);
        break;
      case ev.evCall:
        (ref as () => void)();
        break;
      case ev.evSample:
        for (const check of world.checks) check.sample?.();
        if (this.#phases.phase === "faults") this.scheduleSample();
        break;
      default:
        assert(false, `event kind ${kind} is known`);
    }
  }
}
