/** Runs `core/migration-lock` beside simulated replicas, whose clients write one table and migrate it again and again. */
import type { Address } from "../../../../core/base/ids.ts";
import type { Now } from "../../../../core/node/event.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import type { MigrationRequest } from "../../../../core/migration-lock/asker.ts";
import { obstacleTo } from "../../../../core/migration-lock/majority.ts";
import {
  type HeldMigrationLock,
  leaseMs,
  type MigrationEffect,
} from "../../../../core/migration-lock/port.ts";
import { ReplicaView } from "../../../../core/migration-lock/replica-view.ts";
import { MigrationLock, lockTickMs } from "../../../../core/migration-lock/migration-lock.ts";
import { decodeHost, encodeHost } from "../../../../core/wire/host-messages.ts";
import type { Head, Rolls } from "../../../../core/wire/migration-messages.ts";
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
  readonly migrationLock: MigrationLock;
  readonly startedMs: number;
  fence: { readonly holder: Address | null; readonly names: readonly string[] };
  /** Called once, with the next `held`. */
  held: ((migrationLock: HeldMigrationLock) => void) | null;
  written: Head;
}

const seedsRows = { converts: false, writes: true };

export class MigratingFleet implements Check {
  readonly problems: string[] = [];
  readonly migrations: (HeldMigrationLock & { readonly node: number; readonly atMs: number })[] =
    [];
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

  /** The names of the nodes that still want, hold or grant the migration lock. */
  get busy(): string[] {
    return [...this.#processes.values()]
      .filter(({ migrationLock, fence }) => migrationLock.isActive || fence.names.length > 0)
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
    for (; ; yield lockTickMs) {
      if (node.runState !== "running" || !node.live) continue;
      const process = this.#processes.get(node) ?? this.#start(node);
      this.#step(process, (now) => {
        process.migrationLock.membersChanged(now);
        return process.migrationLock.tick(now);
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
      migrationLock: new MigrationLock(view, this.#rng, this.#saved.get(node)),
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
      const commit = (migrationLock: HeldMigrationLock): void =>
        this.#commit(process, migrationLock, () => (state.isOver = true));
      yield* this.#hold(process, { names: ["kv"], commits: true }, commit);
      while (this.#isAlive(process) && !state.isOver) yield lockTickMs;
      const { written } = process;
      yield* this.#hold(process, { names: [], after: [written] }, (migrationLock) => {
        for (const { view, node } of this.#present(process, migrationLock))
          this.#demand(view.holds(written), `${node.name} lifts its fence without the migration`);
      });
      this.#step(process, (now) => process.migrationLock.release(now));
    }
  }

  *#hold(
    process: Process,
    wish: Omit<MigrationRequest, "after"> & Partial<MigrationRequest>,
    held: (migrationLock: HeldMigrationLock) => void = () => {},
  ): Script {
    while (this.#isAlive(process) && process.node.runState !== "running") yield lockTickMs;
    process.held = held;
    this.#step(process, (now) =>
      process.migrationLock.hold(now, { after: this.#migrationsAt(process), ...wish }),
    );
    while (this.#isAlive(process) && process.held !== null) yield 10;
  }

  #commit(process: Process, migrationLock: HeldMigrationLock, done: () => void): void {
    const { view, node: own } = process;
    for (const { node, fence, written } of this.#present(process, migrationLock)) {
      const isFenced = fence.holder === view.self && fence.names.includes("kv");
      this.#demand(isFenced, `${own.name} migrates without a fence on ${node.name}`);
      this.#demand(view.holds(written), `${own.name} migrates without a write of ${node.name}`);
    }
    this.migrations.push({ ...migrationLock, node: own.n, atMs: this.#fleet.nowMs });
    const isAllowed = obstacleTo(seedsRows, migrationLock, "none") === null;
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
  #present(own: Process, { absent }: HeldMigrationLock): Process[] {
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

  #step(process: Process, input: (now: Now) => MigrationEffect[]): void {
    if (!this.#isAlive(process)) return;
    const { nowMs } = this.#fleet;
    const now = { monoMs: nowMs + process.node.clock.originMs, wallMs: nowMs };
    for (const effect of input(now)) this.#carryOut(process, effect);
  }

  #carryOut(process: Process, effect: MigrationEffect): void {
    const { node, migrationLock, held } = process;
    if (effect.type === "held") {
      process.held = null;
      held?.(effect.migrationLock);
    } else if (effect.type === "fence") {
      process.fence = effect;
      const answer = (now: Now) =>
        migrationLock.fenced(now, effect.token, {
          shared: process.written,
          regional: null,
          migrations: this.#migrationsAt(process),
        });
      node.submit({ type: "work", ops: () => [], done: () => this.#step(process, answer) });
    } else if (effect.type === "save") {
      this.#saved.set(node, migrationLock.rolls);
      this.#step(process, (now) => migrationLock.saved(now, effect, this.#migrationsAt(process)));
    } else if (effect.type === "send") {
      const sent = decodeHost(encodeHost({ kind: "migration", message: effect.message }));
      this.#fleet.send(node, effect.to, "migration", (receiver) => {
        const peer = this.#processes.get(receiver);
        if (peer !== undefined && sent?.kind === "migration")
          this.#step(peer, (now) => peer.migrationLock.message(now, node.address, sent.message));
      });
    }
  }
}
