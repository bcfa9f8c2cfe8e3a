/**
 * Runs the state machines for the life cycle and for clients' waits on a simulated node. Their messages share the
 * connections of the `sync` plane. Not used in a run without clients.
 */
import type { Address } from "../../core/base/ids.ts";
import type { Rng } from "../../core/base/rng.ts";
import type { Replica } from "../../core/node/replica.ts";
import type { BootstrapNodes } from "../../core/life-cycle/arrival.ts";
import { LifeCycle } from "../../core/life-cycle/life-cycle.ts";
import { noRolls } from "../../core/migration-lock/electors.ts";
import { Reach } from "../../core/migration-lock/reach.ts";
import type { WaitResult } from "../../core/wait/port.ts";
import { WaitDriver } from "../../core/wait/wait-driver.ts";
import type { WaitRequest } from "../../core/wait/waits.ts";
import { decodeHost, encodeHost } from "../../core/wire/host-messages.ts";
import { type Packet, planeIndex } from "../network/packet.ts";
import type { SimStore } from "../store/store-factory.ts";
import type { SimNode } from "./node.ts";
import type { World } from "./world-port.ts";

/** The delay before a full queue is tried again. */
const againUs = 10_000;
/** How often a node that is not ready steps its life cycle, as long as it handles events. */
const soonMs = 20;

export class NodeWaits {
  readonly #world: World;
  readonly #node: SimNode;
  readonly lifeCycle: LifeCycle;
  readonly #waits: WaitDriver;
  #hadCaughtUp = false;
  #steppedMs = 0;
  #timerMs = Infinity;
  #handedOver: ((unconfirmed: number) => void) | null = null;

  constructor(world: World, node: SimNode, rng: Rng) {
    const [replica, store] = [node.replica as Replica, node.store as SimStore];
    this.#world = world;
    this.#node = node;
    this.lifeCycle = new LifeCycle(this.#nowMs, {
      replica,
      isComplete: node.isComplete,
      isRestored: node.isRestored,
      sharedVersions: 0,
      rng: rng.fork("life"),
      isReseeded: false,
      activity: () => 0,
    });
    this.lifeCycle.isNewCluster = node.newCluster !== "unset";
    this.#waits = new WaitDriver({
      replica,
      join: this.lifeCycle,
      // These nodes, unlike whole nodes, do not use the migration lock, so all members count towards a majority.
      majority: new Reach(replica, () => noRolls),
      isQuarantined: (actor, from, to) =>
        store.quarantined > 0 &&
        store
          .waitingVersions()
          .some((one) => one.actor === actor && one.to >= from && one.from <= to),
      rng,
      nowMs: () => this.#nowMs,
      send: (to, message) => node.sender.sendOnStream(to, message.kind, encodeHost(message)),
      setTimer: (token, ms) => this.#soon(Math.ceil(ms * 1000), () => this.#waits.timer(token)),
      hurry: () => this.#soon(0, () => node.signal({ type: "hurry" })),
    });
  }

  get #nowMs(): number {
    return this.#node.clock.monotonicMs(this.#world.kernel.nowUs);
  }

  /** What `/readyz` would answer. */
  get isReady(): boolean {
    return this.lifeCycle.state.phase === "ready";
  }

  /**
   * Hands the node's writes over to its peers, which is the first step after SIGTERM. `done` gets the number of versions that no
   * staying member has confirmed.
   */
  handOver(done: (unconfirmed: number) => void): void {
    this.#handedOver = done;
    this.lifeCycle.leave(this.#nowMs);
    this.#step();
  }

  /** @param isWarm the node is assumed to have been running with the others */
  start(others: readonly Address[], remembered: readonly Address[], isWarm: boolean): void {
    this.lifeCycle.bootstrapNodes = {
      others,
      place: others.length === 0 ? "first" : (this.#node.place ?? this.#place),
    };
    this.lifeCycle.join.bootstrapNodes = [...others, ...remembered];
    if (isWarm) this.lifeCycle.join.end();
  }

  /** The scenario's bootstrap nodes, or else its initial nodes, share one bootstrap list. */
  get #place(): BootstrapNodes["place"] {
    const { seeds: bootstrapNodes, nodes = [] } = this.#world.scenario ?? {};
    const at = bootstrapNodes?.indexOf(this.#node.n) ?? this.#node.n;
    return at === 0 ? "first" : at > 0 && at < nodes.length ? "listed" : "unlisted";
  }

  /** Queues the start of a client's wait. `done` is called inside the node's handler. */
  wait(request: WaitRequest, done: (result: WaitResult) => void): void {
    this.#soon(0, () => {
      const checks = this.#world.checks.map((check) => check.waiting?.(this.#node, request));
      this.#waits.wait(request, (result) => {
        for (const check of checks) check?.(result);
        done(result);
      });
    });
  }

  /** @returns whether the packet was for the waits */
  takes({ plane, kind, from, bytes }: Packet): boolean {
    if (plane !== planeIndex.sync || (kind !== "askApplied" && kind !== "applied")) return false;
    const message = decodeHost(bytes);
    if (message?.kind !== kind) return false;
    this.#run(() => this.#waits.heard(this.#world.addressOf(from), message));
    return true;
  }

  /** Call after each event that the replica has handled. */
  handled(): void {
    const dueMs = Math.min(
      this.lifeCycle.dueMs,
      this.isReady ? Infinity : this.#steppedMs + soonMs,
    );
    if (this.#nowMs >= dueMs) this.#step();
    if (this.lifeCycle.join.readiness.hasCaughtUp && !this.#hadCaughtUp) {
      this.#hadCaughtUp = true;
      for (const check of this.#world.checks) check.caughtUp?.(this.#node);
    }
    if (this.#waits.machine.forVersions > 0) this.#run(() => this.#waits.moved(null));
  }

  #step(): void {
    const { lifeCycle } = this;
    const nowMs = (this.#steppedMs = this.#nowMs);
    for (const event of lifeCycle.step(nowMs)) this.#soon(0, () => this.#node.signal(event));
    this.#node.isComplete = lifeCycle.isComplete;
    if (lifeCycle.isComplete && this.#node.newCluster === "set") this.#node.newCluster = "unset";
    this.#node.isRestored &&= !lifeCycle.isComplete;
    const [done, result] = [this.#handedOver, lifeCycle.handedOver];
    if (done !== null && result !== null) {
      this.#handedOver = null;
      this.#node.after(0, () => done(result.unconfirmed));
    }
    // A ready node has events often enough.
    if (this.isReady || lifeCycle.dueMs >= this.#timerMs) return;
    const dueMs = (this.#timerMs = lifeCycle.dueMs);
    this.#soon(Math.ceil((dueMs - nowMs) * 1000) + 1, () => {
      if (this.#timerMs !== dueMs) return;
      this.#timerMs = Infinity;
      this.handled();
    });
  }

  #soon(afterUs: number, work: () => void): void {
    this.#node.queueAfter(afterUs, againUs, () => this.#run(work));
  }

  #run(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#world.broke(this.#node, error);
    }
  }
}
