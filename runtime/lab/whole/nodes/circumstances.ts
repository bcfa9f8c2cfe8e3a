/** Tells the checkers of a run of whole nodes what they may expect of each node, given the faults that are in force. */
import type { Faults } from "../../../../sim/faults/faults.ts";
import type { CheckName } from "../../../../sim/host/check.ts";
import { sidesOf } from "../../../../sim/run/sides.ts";
import { isSickness } from "../../../../sim/scenario/host-faults.ts";
import type { Fault, FaultKind } from "../../../../sim/scenario/scenario.ts";
import type { Bridge } from "./bridge.ts";
import type { HostedNode } from "./hosted-node.ts";

export class Circumstances {
  readonly bridge: Bridge;
  readonly #faults: Faults;
  readonly #checks: readonly CheckName[] | undefined;

  /** @param checks those that may report; all by default */
  constructor(bridge: Bridge, faults: Faults, checks?: readonly CheckName[]) {
    this.bridge = bridge;
    this.#faults = faults;
    this.#checks = checks;
  }

  get nodes(): readonly HostedNode[] {
    return this.bridge.world.nodes as HostedNode[];
  }

  /** The nodes that have joined, and have not been removed. */
  get members(): HostedNode[] {
    return this.nodes.filter(({ isRemoved, host }) => !isRemoved && host.token !== null);
  }

  get inForce(): Fault[] {
    return this.#faults.active.map(({ fault }) => fault);
  }

  /** The groups of members that run, can store, and reach each other. */
  get sides(): HostedNode[][] {
    const sides = sidesOf(this.bridge.world, this.inForce) ?? [this.nodes];
    return (sides as HostedNode[][])
      .map((side) =>
        side.filter((node) => node.live && this.runs(node) && !this.lacksSecondMember(node)),
      )
      .filter((side) => side.length > 0);
  }

  /** Whether every member runs, and reaches every other. Some may be sick. */
  get areAllPresent(): boolean {
    const { cuts } = this.bridge.world.network;
    return !cuts.active && this.members.every((node) => this.runs(node) && node.live);
  }

  /** @param node any node by default */
  has(kind: FaultKind, node?: HostedNode): boolean {
    const faults = node === undefined ? this.inForce : this.#faultsOn(node);
    return faults.some((fault) => fault.kind === kind);
  }

  hasHad(kind: FaultKind): boolean {
    return this.#faults.begun[kind] !== undefined;
  }

  get hasHadFaults(): boolean {
    return Object.keys(this.#faults.begun).length > 0;
  }

  /** Whether the node is a member whose agent is meant to run now. */
  runs({ runState, leaving, isRemoved, host }: HostedNode): boolean {
    return runState === "running" && !leaving && !isRemoved && host.token !== null;
  }

  isSick(node: HostedNode): boolean {
    return this.#faultsOn(node).some(({ kind }) => isSickness(kind) || kind === "slow");
  }

  /** Whether this is the only fault that makes the node sick (running, but slow or unable to store). */
  hasOnly(kind: FaultKind, node: HostedNode): boolean {
    const sicknesses = this.#faultsOn(node).filter(
      (one) => isSickness(one.kind) || one.kind === "slow",
    );
    return sicknesses.length === 1 && sicknesses[0]?.kind === kind;
  }

  isHealthy(node: HostedNode): boolean {
    return this.runs(node) && !this.isSick(node);
  }

  reaches(a: HostedNode, b: HostedNode): boolean {
    return !this.bridge.world.apart(a.n, b.n);
  }

  /** Whether the node needs a snapshot, and the only members that could confirm one are sick or away (guarantee 6). */
  lacksSecondMember(node: HostedNode): boolean {
    if (!node.wasRebuilt || node.isReady) return false;
    const others = this.members.filter((other) => other !== node);
    const present = others.filter((other) => this.isHealthy(other) && this.reaches(node, other));
    return present.length < others.length && present.filter(({ isReady }) => isReady).length === 1;
  }

  /** Reports a violation, with the faults in force. Call it within `Bridge.inWorld`. @param kind the sort of failure */
  report(check: CheckName, kind: string, node: HostedNode | null, detail: string): void {
    if (check !== "no-crash" && this.#checks?.includes(check) === false) return;
    const faults = this.inForce.map((fault) => {
      const variant = "variant" in fault ? ` (${fault.variant})` : "";
      return fault.kind + variant + ("node" in fault ? ` on ${this.nodes[fault.node]?.name}` : "");
    });
    const text = faults.length === 0 ? detail : `${detail}; in force: ${faults.join(", ")}`;
    this.bridge.world.report(check, node?.n ?? null, text, { kind });
  }

  #faultsOn({ n }: HostedNode): Fault[] {
    return this.inForce.filter((fault) => "node" in fault && fault.node === n);
  }
}
