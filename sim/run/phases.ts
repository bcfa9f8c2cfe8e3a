/**
 * The phases of a run. First, workload and faults run under the safety checks. Then all faults are lifted, and the
 * cluster must converge and go quiet.
 */
import {
  anyLevel,
  idleLevels,
  markTraffic,
  type TrafficMark,
  whyNotIdle,
} from "../check/quiescence.ts";
import { leaveWithinUs } from "../faults/faults.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { SimWorld } from "../world/world.ts";
import { isCalm } from "./calm.ts";
import type { RunParts } from "./run-parts.ts";
import { sidesOf } from "./sides.ts";

export type Phase = "faults" | "healing" | "quiet" | "done";

/** How often to check whether the cluster has settled. */
const pollUs = 50_000;
/** The length of a quiet window. The cluster must stay quiet for two in a row. */
const quietWindowUs = { lan: 5_000_000, wan: 15_000_000, fast: 5_000_000 } as const;

export class Phases {
  phase: Phase = "faults";
  readonly #parts: RunParts;
  readonly #world: SimWorld;
  readonly #kernel: Kernel;
  readonly #finish: (calm: boolean) => void;
  #deadlineUs = Infinity;
  #mark: TrafficMark | null = null;
  #quietWindows = 0;
  #notQuietReason = "";
  #awaitsLateFaults = false;
  #nextPollUs = 0;

  /** @param finish ends the run, and is told whether the cluster has settled */
  constructor(parts: RunParts, finish: (calm: boolean) => void) {
    this.#parts = parts;
    this.#world = parts.world;
    this.#kernel = parts.world.kernel;
    this.#finish = finish;
  }

  /** When `advance` must be called next. */
  get dueUs(): number {
    const { durationMs, profile } = this.#world.scenario;
    if (this.phase === "faults") return Math.ceil(durationMs * 1000);
    if (this.phase === "healing") return this.#nextPollUs;
    return (this.#mark?.atUs ?? 0) + quietWindowUs[profile];
  }

  advance(): void {
    if (this.phase === "healing") this.#poll();
    else if (this.phase === "quiet") this.#checkQuiet();
    else if (this.phase === "faults" && this.#kernel.nowUs >= this.dueUs) this.#heal();
  }

  /** Runs while healing. Lifts late faults, extends the deadline while clients still work, and then tests for convergence. */
  #poll(): void {
    const { world, module, fleet, whole } = this.#parts;
    const { nowUs } = this.#kernel;
    this.#nextPollUs = nowUs + pollUs;
    if (this.#awaitsLateFaults) {
      this.#awaitsLateFaults = nowUs < (world.scenario.lateUntilMs ?? 0) * 1000;
      if (!this.#awaitsLateFaults) this.#liftFaults();
    } else if (
      module?.hasActiveScripts === true ||
      world.awaited.size > 0 ||
      (fleet ?? whole)?.isOver === false
    ) {
      this.#deadlineUs = nowUs + world.scenario.expect.convergeWithinMs * 1000;
    } else if (module?.settling != null) {
      if (module.settling.isOver(this.#deadlineUs)) this.#finish(true);
    } else if (whole !== null) {
      if (whole.isSettled || nowUs >= this.#deadlineUs) this.#finish(whole.isSettled);
    } else if (isCalm(world)) this.#watchQuiet();
    else if (nowUs >= this.#deadlineUs) this.#finish(false);
  }

  #heal(): void {
    this.#parts.drivers.stop();
    this.#parts.module?.stop();
    this.#liftFaults();
    this.phase = "healing";
    this.#nextPollUs = this.#kernel.nowUs + pollUs;
    this.#awaitsLateFaults =
      (this.#world.scenario.lateUntilMs ?? 0) > this.#world.scenario.durationMs;
  }

  #liftFaults(): void {
    this.#world.deployAll();
    this.#parts.faults.liftAll();
    const staying = this.#parts.faults.active.map(({ fault }) => fault);
    if (staying.length === 0) this.#world.network.cuts.assertNone();
    this.#world.sides = sidesOf(this.#world, staying);
    this.#deadlineUs = this.#kernel.nowUs + this.#world.scenario.expect.convergeWithinMs * 1000;
    for (const node of this.#world.nodes) {
      if (node.leaving) node.after(leaveWithinUs, () => node.leaving && this.#world.stop(node));
    }
  }

  /** Begins the first quiet window, a period in which traffic is measured to check that it has fallen to its idle level. */
  #watchQuiet(): void {
    this.phase = "quiet";
    this.#mark = markTraffic(this.#kernel.nowUs, this.#world.traffic);
  }

  /** Ends a quiet window. The run ends after two in a row with idle traffic and a settled cluster, or soon after the deadline. */
  #checkQuiet(): void {
    const mark = this.#mark as TrafficMark;
    const after = markTraffic(this.#kernel.nowUs, this.#world.traffic);
    const live = this.#world.nodes.filter((node) => node.live).length;
    const isOwn = Boolean(
      this.#world.scenario.settings ??
        this.#world.spreading ??
        this.#world.detector ??
        this.#world.sides,
    );
    const why = whyNotIdle(
      mark,
      after,
      live,
      isOwn ? anyLevel : idleLevels[this.#world.scenario.profile],
    );
    this.#mark = after;
    if (why === null && isCalm(this.#world)) {
      this.#quietWindows = this.#awaitsCatalog() ? 0 : this.#quietWindows + 1;
      if (this.#quietWindows >= 2) this.#finish(true);
      return;
    }
    this.#quietWindows = 0;
    this.#notQuietReason = why ?? "members or data are not what they were";
    const { profile } = this.#world.scenario;
    if (this.#kernel.nowUs < this.#deadlineUs + 2 * quietWindowUs[profile]) return;
    const wanted = this.#parts.options.checks;
    if (wanted === undefined || wanted.includes("quiescence")) {
      this.#world.report(
        "quiescence",
        null,
        `traffic does not fall to its idle level: ${this.#notQuietReason}`,
      );
    }
    this.#finish(isCalm(this.#world));
  }

  /**
   * Whether the catalog has yet to start on some node. It starts when its node is ready, which takes a minute if
   * versions were lost with a peer (RD01).
   */
  #awaitsCatalog(): boolean {
    if (this.#world.scenario.catalog === undefined || this.#kernel.nowUs >= this.#deadlineUs)
      return false;
    return this.#world.nodes.some(({ live, waits }) => live && waits?.isReady !== true);
  }
}
