/** Runs `core/turn` beside simulated replicas, whose clients write one table and migrate it again and again. */
import type { Address } from "../../../../core/base/ids.ts";
import type { Now } from "../../../../core/node/event.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import type { TurnWish } from "../../../../core/turn/asker.ts";
import { obstacleTo } from "../../../../core/turn/majority.ts";
import { type HeldTurn, leaseMs, type TurnEffect } from "../../../../core/turn/port.ts";
import { ReplicaView } from "../../../../core/turn/replica-view.ts";
import { Turn, turnTickMs } from "../../../../core/turn/turn.ts";
import { decodeHost, encodeHost } from "../../../../core/wire/host-messages.ts";
import type { Head, Rolls } from "../../../../core/wire/turn-messages.ts";
import { Fleet, isReady, type Script } from "../../../../sim/fleet/fleet.ts";
import type { Check } from "../../../../sim/host/check.ts";
import type { SimNode } from "../../../../sim/host/node.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { createRun } from "../../../../sim/run/run.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";

/** What a node loses when it dies. */
interface Process {
  readonly node: SimNode;
  readonly view: ReplicaView;
  readonly turn: Turn;
  readonly startedMs: number;
  fence: { readonly holder: Address | null; readonly names: readonly string[] };
  /** Called once, with the next `held`. */
  held: ((turn: HeldTurn) => void) | null;
  written: Head;
}

const seedsRows = { converts: false, writes: true };

export class MigratingFleet implements Check {
  readonly problems: string[] = [];
  readonly migrations: (HeldTurn & { readonly node: number; readonly atMs: number })[] = [];
  /** The migrations that were allowed to write rows. Each must have seen all earlier ones. */
  readonly allowed: Head[] = [];
  /** Called when such a migration begins to commit. */
  committing: (node: SimNode) => void = () => {};
  readonly run;
  readonly #fleet;
  readonly #rng;
  readonly #processes = new Map<SimNode, Process>();
  readonly #saved = new Map<SimNode, Rolls>();
  readonly #untilMs: number;
  #writes = 0;

  /** @param untilMs when the clients stop */
  constructor(scenario: object, seed: string, untilMs: number) {
    const whole = defineScenario({ nodes: 5, durationMs: 600_000, start: "warm", ...scenario });
    // Only nodes with a module have a life cycle.
    this.run = createRun(whole, { seed, checks: [], use: {} });
    const { world } = this.run;
    this.#rng = createRng(seed);
    this.#untilMs = untilMs;
    this.#fleet = new Fleet(world);
    world.services = this.#fleet;
    world.checks = [...world.checks, this];
    for (const node of world.nodes) this.#fleet.run(this.#host(node));
  }

  /** The names of the nodes that still want, hold or grant the turn. */
  get busy(): string[] {
    return [...this.#processes.values()]
      .filter(({ turn, fence }) => turn.isActive || fence.names.length > 0)
      .map(({ node }) => node.name);
  }

  dying(node: SimNode): void {
    this.#processes.delete(node);
  }

  committed(node: SimNode, [chunk]: readonly Chunk[]): void {
    const process = this.#processes.get(node);
    if (process !== undefined) process.written = { actor: chunk!.actor, version: chunk!.version };
  }

  *#host(node: SimNode): Script {
    for (; ; yield turnTickMs) {
      if (node.runState !== "running" || !node.live) continue;
      const process = this.#processes.get(node) ?? this.#start(node);
      this.#step(process, (now) => {
        process.turn.membersChanged(now);
        return process.turn.tick(now);
      });
      if (this.#fleet.nowMs < this.#untilMs && this.#rng.below(4) === 0)
        this.#write(process, () => process.fence.names.length === 0);
    }
  }

  #start(node: SimNode): Process {
    const view = new ReplicaView(node.replica!, node.waits!.lifeCycle);
    const process: Process = {
      node,
      view,
      turn: new Turn(view, this.#rng, this.#saved.get(node)),
      startedMs: this.#fleet.nowMs,
      fence: { holder: null, names: [] },
      held: null,
      written: { actor: node.actor, version: 0 },
    };
    this.#processes.set(node, process);
    this.#fleet.run(this.#client(process));
    return process;
  }

  #write({ node }: Process, isAllowed: () => boolean, done = () => {}): void {
    const row = { k: `k${this.#writes++}`, v: "" };
    node.submit({ type: "work", ops: () => (isAllowed() ? [["upsert", "kv", row]] : []), done });
  }

  *#client(process: Process): Script {
    while (this.#isAlive(process) && this.#fleet.nowMs < this.#untilMs) {
      yield this.#rng.below(4000);
      if (!isReady(process.node)) continue;
      yield* this.#hold(process, { names: [] });
      yield* this.#hold(process, { names: ["kv"] });
      // Now and then a migration outlasts a lease.
      yield this.#rng.below(this.#rng.below(20) === 0 ? 2 * leaseMs : 300);
      const state = { isOver: false };
      const commit = (turn: HeldTurn): void =>
        this.#commit(process, turn, () => (state.isOver = true));
      yield* this.#hold(process, { names: ["kv"], commits: true }, commit);
      while (this.#isAlive(process) && !state.isOver) yield turnTickMs;
      const { written } = process;
      yield* this.#hold(process, { names: [], after: [written] }, (turn) => {
        for (const { view, node } of this.#present(process, turn))
          this.#demand(view.holds(written), `${node.name} lifts its fence without the migration`);
      });
      this.#step(process, (now) => process.turn.release(now));
    }
  }

  *#hold(
    process: Process,
    wish: Omit<TurnWish, "after"> & Partial<TurnWish>,
    held: (turn: HeldTurn) => void = () => {},
  ): Script {
    while (this.#isAlive(process) && process.node.runState !== "running") yield turnTickMs;
    process.held = held;
    this.#step(process, (now) =>
      process.turn.hold(now, { after: this.#migrationsAt(process), ...wish }),
    );
    while (this.#isAlive(process) && process.held !== null) yield 10;
  }

  #commit(process: Process, turn: HeldTurn, done: () => void): void {
    const { view, node: own } = process;
    for (const { node, fence, written } of this.#present(process, turn)) {
      const isFenced = fence.holder === view.self && fence.names.includes("kv");
      this.#demand(isFenced, `${own.name} migrates without a fence on ${node.name}`);
      this.#demand(view.holds(written), `${own.name} migrates without a write of ${node.name}`);
    }
    this.migrations.push({ ...turn, node: own.n, atMs: this.#fleet.nowMs });
    const isAllowed = obstacleTo(seedsRows, turn, "none") === null;
    if (!isAllowed) return done();
    const isCurrent = this.allowed.every((head) => view.holds(head));
    this.#demand(isCurrent, `${own.name} may migrate, and lacks an earlier migration`);
    this.committing(own);
    const committed = (): void => {
      this.allowed.push(process.written);
      done();
    };
    this.#write(process, () => true, committed);
  }

  /** The last of the migrations that the node holds. */
  #migrationsAt({ view }: Process): Head[] {
    return this.allowed.filter((head) => view.holds(head)).slice(-8);
  }

  /** The other nodes that are not named as absent. One that has just restarted has forgotten its grant (TU04). */
  #present(own: Process, { absent }: HeldTurn): Process[] {
    return [...this.#processes.values()].filter(
      ({ node, startedMs }) =>
        node !== own.node &&
        !absent.some(({ address }) => address === node.address) &&
        this.#fleet.nowMs - startedMs > leaseMs,
    );
  }

  #demand(isMet: boolean, problem: string): void {
    if (!isMet) this.problems.push(`${Math.round(this.#fleet.nowMs)} ms: ${problem}`);
  }

  #isAlive(process: Process): boolean {
    return this.#processes.get(process.node) === process;
  }

  #step(process: Process, input: (now: Now) => TurnEffect[]): void {
    if (!this.#isAlive(process)) return;
    const { nowMs } = this.#fleet;
    const now = { monoMs: nowMs + process.node.clock.originMs, wallMs: nowMs };
    for (const effect of input(now)) this.#carryOut(process, effect);
  }

  #carryOut(process: Process, effect: TurnEffect): void {
    const { node, turn, held } = process;
    if (effect.type === "held") {
      process.held = null;
      held?.(effect.turn);
    } else if (effect.type === "fence") {
      process.fence = effect;
      const answer = (now: Now) =>
        turn.fenced(now, effect.token, {
          shared: process.written,
          regional: null,
          migrations: this.#migrationsAt(process),
        });
      node.submit({ type: "work", ops: () => [], done: () => this.#step(process, answer) });
    } else if (effect.type === "save") {
      this.#saved.set(node, turn.rolls);
      this.#step(process, (now) => turn.saved(now, effect, this.#migrationsAt(process)));
    } else if (effect.type === "send") {
      const sent = decodeHost(encodeHost({ kind: "turn", message: effect.message }));
      this.#fleet.send(node, effect.to, "turn", (receiver) => {
        const peer = this.#processes.get(receiver);
        if (peer !== undefined && sent?.kind === "turn")
          this.#step(peer, (now) => peer.turn.message(now, node.address, sent.message));
      });
    }
  }
}
