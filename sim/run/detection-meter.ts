/** Measures a failure detector, by comparing what the simulated nodes believe about each other with what has happened to them. */
import type { MemberNotice, Notice } from "../../core/node/event.ts";
import { isHealthy } from "../check/false-deaths.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import { addTimes, type DetectionReport, noTimes } from "../measure/detection.ts";
import type { DiskFate } from "../scenario/scenario.ts";
import type { SimWorld } from "../world/world.ts";

type Stage = "suspected" | "declared" | "knownToAll";

interface Outage {
  readonly sinceUs: number;
  /** The nodes that have been up since the crash, and have not declared the member down. */
  readonly unaware: Set<SimNode>;
  readonly reached: Set<Stage>;
}

/** The suspicion of one incarnation of a living member. */
interface Accusation {
  readonly wasUnreachable: boolean;
  isDeclared: boolean;
}

export class DetectionMeter implements Check {
  readonly #world: SimWorld;
  readonly #outages = new Map<SimNode, Outage>();
  /** For each node, the members that it holds to be down. */
  readonly #heldDown = new Map<SimNode, Set<SimNode>>();
  readonly #accusations = new Map<string, Accusation>();
  readonly #times = { suspected: noTimes, declared: noTimes, knownToAll: noTimes };
  readonly #missedMs: number[] = [];
  readonly #deaths = { falseDeaths: 0, unreachableDeaths: 0 };

  constructor(world: SimWorld) {
    this.#world = world;
  }

  dying(node: SimNode, fate: DiskFate | "left", isRebuild = false): void {
    this.#heldDown.delete(node);
    for (const outage of this.#outages.values()) this.#stopWaiting(outage, node);
    if (fate === "left" || node.leaving || isRebuild) return;
    const unaware = this.#world.nodes.filter(
      (other) => other !== node && other.live && !this.#heldDown.get(other)?.has(node),
    );
    if (unaware.length === 0) return;
    const sinceUs = this.#world.kernel.nowUs;
    this.#outages.set(node, { sinceUs, unaware: new Set(unaware), reached: new Set() });
  }

  booted(node: SimNode): void {
    const outage = this.#outages.get(node);
    this.#outages.delete(node);
    if (outage?.reached.has("declared") === false) this.#missedMs.push(this.#lengthMs(outage));
  }

  noticed(observer: SimNode, notice: Notice): void {
    if (notice.type !== "member") return;
    const member =
      this.#world.nodes[this.#world.addresses.numberByNodeId(notice.about, notice.nodeId)];
    if (member === undefined || member === observer) return;
    const isDown = notice.state === "down";
    if (isDown)
      this.#heldDown.set(
        observer,
        (this.#heldDown.get(observer) ?? new Set<SimNode>()).add(member),
      );
    else this.#heldDown.get(observer)?.delete(member);
    if (!isDown && notice.state !== "suspect") return;

    const outage = this.#outages.get(member);
    if (outage === undefined) return this.#accused(observer, member, notice);
    this.#reach(outage, "suspected");
    if (!isDown) return;
    this.#reach(outage, "declared");
    this.#stopWaiting(outage, observer);
  }

  report(): DetectionReport {
    const { kernel, scenario, traffic } = this.#world;
    const open = [...this.#outages.values()].filter(({ reached }) => !reached.has("declared"));
    const missedMs = [...this.#missedMs, ...open.map((outage) => this.#lengthMs(outage))];
    return {
      crashes: this.#times.declared.count + missedMs.length,
      missed: missedMs.length,
      longestMissedMs: missedMs.reduce((a, b) => Math.max(a, b), 0),
      ...this.#times,
      falseSuspicions: [...this.#accusations.values()].filter((one) => !one.wasUnreachable).length,
      ...this.#deaths,
      bytes: traffic.planes.swim.bytes,
      nodeMs: Math.round(kernel.nowUs / 1000) * scenario.nodes.length,
    };
  }

  #accused(
    observer: SimNode,
    member: SimNode,
    { nodeId, epoch, incarnation, state }: MemberNotice,
  ): void {
    // A failure report about an earlier process is late, but not false.
    if (!member.live || member.nodeId !== nodeId || member.epoch !== epoch) return;
    const isUnreachable =
      !isHealthy(member) || !isHealthy(observer) || this.#world.apart(observer.n, member.n);
    const key = `${nodeId} ${epoch} ${incarnation}`;
    const accusation = this.#accusations.get(key) ?? {
      wasUnreachable: isUnreachable,
      isDeclared: false,
    };
    this.#accusations.set(key, accusation);
    if (state !== "down" || accusation.isDeclared) return;
    accusation.isDeclared = true;
    this.#deaths[
      accusation.wasUnreachable || isUnreachable ? "unreachableDeaths" : "falseDeaths"
    ]++;
  }

  #stopWaiting(outage: Outage, node: SimNode): void {
    outage.unaware.delete(node);
    if (outage.unaware.size === 0 && outage.reached.has("declared"))
      this.#reach(outage, "knownToAll");
  }

  #reach(outage: Outage, stage: Stage): void {
    if (outage.reached.has(stage)) return;
    outage.reached.add(stage);
    const ms = this.#lengthMs(outage);
    this.#times[stage] = addTimes(this.#times[stage], { count: 1, totalMs: ms, maxMs: ms });
  }

  #lengthMs({ sinceUs }: Outage): number {
    return Math.round((this.#world.kernel.nowUs - sinceUs) / 1000);
  }
}
