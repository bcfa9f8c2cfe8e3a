/** Runs `core/locks` beside simulated replicas. Each node has one session, which takes locks, writes and releases them. */
import type { Address } from "../../../../core/base/ids.ts";
import { rivalsOf } from "../../../../core/locks/lock-table.ts";
import { Locks } from "../../../../core/locks/locks.ts";
import type { LockEffect, LockOutcome } from "../../../../core/locks/port.ts";
import type { Now } from "../../../../core/node/event.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import { noRolls } from "../../../../core/migration-lock/electors.ts";
import { Reach } from "../../../../core/migration-lock/reach.ts";
import { answerMs } from "../../../../core/migration-lock/patience.ts";
import { ReplicaView } from "../../../../core/migration-lock/replica-view.ts";
import { lockTickMs } from "../../../../core/migration-lock/migration-lock.ts";
import { decodeHost, encodeHost } from "../../../../core/wire/host-messages.ts";
import type { LockMessage } from "../../../../core/wire/lock-messages.ts";
import type { Head } from "../../../../core/wire/migration-messages.ts";
import { Fleet, isReady, type Script } from "../../../../sim/fleet/fleet.ts";
import type { Check } from "../../../../sim/host/check.ts";
import type { SimNode } from "../../../../sim/host/node.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { createRun } from "../../../../sim/run/run.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";

export interface Habits {
  /** When the sessions stop taking locks. */
  readonly untilMs: number;
  /** The locks of one transaction, in the order in which it takes them. */
  locks(below: (n: number) => number, node: number): readonly string[];
  holdMs(below: (n: number) => number): number;
  /** Whether it never uses the forms that give up. */
  readonly alwaysWaits?: boolean;
  /** Whether faults may keep running nodes apart. If not, no excuse counts. */
  readonly mayBeApart?: boolean;
}

/** What a node loses when it dies. */
interface Process {
  readonly node: SimNode;
  readonly view: ReplicaView;
  readonly locks: Locks;
  readonly requests: Map<number, Request>;
  written: Head;
}

/** A request, and what the network has seen of it. */
interface Request {
  readonly process: Process;
  readonly lock: string;
  outcome: LockOutcome["type"] | "lost" | null;
  grantedMs: number;
  /** The last question to each member. `agreedMs` is when the member sent an agreement that has arrived. */
  readonly asked: Map<Address, { question: number; firstMs: number; agreedMs: number | null }>;
}

interface Release {
  readonly lock: string;
  readonly process: Process;
  readonly written: Head;
  readonly atMs: number;
}

export class LockingFleet implements Check {
  readonly problems: string[] = [];
  /** How often each outcome has come. */
  readonly counts = { granted: 0, refused: 0, deadlock: 0, lost: 0 };
  readonly grantsByNode = new Map<number, number>();
  sent = 0;
  readonly run;
  readonly #fleet;
  readonly #rng;
  readonly #habits: Habits;
  readonly #processes = new Map<SimNode, Process>();
  readonly #releases: Release[] = [];
  #ids = 0;

  constructor(scenario: object, seed: string, habits: Habits) {
    const whole = defineScenario({ nodes: 5, durationMs: 600_000, start: "warm", ...scenario });
    // Only nodes with a module have a life cycle.
    this.run = createRun(whole, { seed, checks: [], use: {} });
    const { world } = this.run;
    this.#rng = createRng(seed);
    this.#habits = habits;
    this.#fleet = new Fleet(world);
    world.services = this.#fleet;
    world.checks = [...world.checks, this];
    for (const node of world.nodes) this.#fleet.run(this.#host(node));
  }

  /** The names of the nodes whose machines still have work. */
  get busy(): string[] {
    const processes = [...this.#processes.values()];
    return processes.filter(({ locks }) => locks.tickMs < Infinity).map(({ node }) => node.name);
  }

  get held(): Request[] {
    const all = [...this.#processes.values()].flatMap(({ requests }) => [...requests.values()]);
    return all.filter(({ outcome }) => outcome === "granted");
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
      this.#step(process, (now) => process.locks.tick(now));
    }
  }

  #start(node: SimNode): Process {
    const nowMs = this.#fleet.nowMs + node.clock.originMs;
    const view = new ReplicaView(node.replica!, node.waits!.lifeCycle);
    const majority = new Reach(node.replica!, () => noRolls);
    const locks = new Locks(view, majority, this.#rng, nowMs);
    const process = { node, view, locks, requests: new Map(), written: view.ownHeads().shared };
    this.#processes.set(node, process);
    this.#fleet.run(this.#session(process));
    return process;
  }

  *#session(process: Process): Script {
    const below = (n: number): number => this.#rng.below(n);
    while (this.#isAlive(process) && this.#fleet.nowMs < this.#habits.untilMs) {
      yield below(200);
      if (!isReady(process.node)) continue;
      let hasAll = true;
      for (const lock of this.#habits.locks(below, process.node.n))
        hasAll &&= yield* this.#take(process, lock);
      if (hasAll) yield* this.#work(process, this.#habits.holdMs(below));
      yield* this.#untilRunning(process);
      for (const id of process.requests.keys()) this.#release(process, id);
    }
  }

  *#take(process: Process, lock: string): Script<boolean> {
    yield* this.#untilRunning(process);
    const id = ++this.#ids;
    const request: Request = { process, lock, outcome: null, grantedMs: 0, asked: new Map() };
    const waits = this.#habits.alwaysWaits === true || this.#rng.below(4) > 0;
    const isImpatient = this.#habits.alwaysWaits !== true && this.#rng.below(8) === 0;
    const untilMs = isImpatient ? this.#fleet.nowMs + this.#rng.below(300) : Infinity;
    process.requests.set(id, request);
    this.#step(process, (now) =>
      process.locks.acquire(now, { id, owner: 1, locks: [lock], waits }),
    );
    while (this.#isAlive(process) && request.outcome === null && this.#fleet.nowMs < untilMs)
      yield 5;
    return request.outcome === "granted";
  }

  *#work(process: Process, holdMs: number): Script {
    const untilMs = this.#fleet.nowMs + holdMs;
    const isLost = () => process.requests.values().some(({ outcome }) => outcome === "lost");
    while (this.#fleet.nowMs < untilMs && !isLost()) yield Math.min(holdMs, lockTickMs);
    yield* this.#untilRunning(process);
    if (!this.#isAlive(process)) return;
    const state = { isDone: false };
    const row = { k: `k${++this.#ids}`, v: "" };
    const done = (): boolean => (state.isDone = true);
    process.node.submit({ type: "work", ops: () => [["upsert", "kv", row]], done });
    while (this.#isAlive(process) && !state.isDone) yield 1;
  }

  *#untilRunning(process: Process): Script {
    while (this.#isAlive(process) && process.node.runState !== "running") yield lockTickMs;
  }

  #release(process: Process, id: number): void {
    const { locks, requests, written } = process;
    const { lock, outcome } = requests.get(id)!;
    requests.delete(id);
    if (outcome === "granted" && this.#isAlive(process))
      this.#releases.push({ lock, process, written, atMs: this.#fleet.nowMs });
    this.#step(process, () => locks.release(id, [written]));
  }

  #judgeGrant(request: Request, now: Now): void {
    const { process, lock, asked } = request;
    const { node, view } = process;
    const rivals = rivalsOf(lock);
    const isStrict = this.#habits.mayBeApart !== true;
    const running = view.members(now).filter(({ state }) => state === "up" || state === "silent");
    const agreedMs = (other: Process): number | null =>
      running.some(({ address }) => address === other.view.self)
        ? (asked.get(other.view.self)?.agreedMs ?? null)
        : null;
    for (const { address, name } of running) {
      const { agreedMs: atMs = null, firstMs = Infinity } = asked.get(address) ?? {};
      const hasWaited = this.#fleet.nowMs - firstMs >= answerMs(true) - 1;
      this.#demand(atMs !== null || hasWaited, `${node.name} takes ${lock} without ${name}`);
    }
    for (const other of this.held) {
      if (other.process === process || !rivals.includes(other.lock)) continue;
      // The other may have agreed first, and then have gone on without this node.
      const wasLeftOut = other.asked.get(view.self)?.agreedMs == null;
      const atMs = agreedMs(other.process);
      const isExcused = atMs === null || (wasLeftOut && other.grantedMs >= atMs);
      const names = `${node.name} and ${other.process.node.name}`;
      this.#demand(!isStrict && isExcused, `${names} both hold ${lock}`);
    }
    for (const release of this.#releases) {
      if (!rivals.includes(release.lock) || view.holds(release.written)) continue;
      const isOwed = isStrict
        ? this.#isAlive(release.process)
        : release.atMs < (agreedMs(release.process) ?? -Infinity);
      const what = `a write of ${release.process.node.name}`;
      this.#demand(!isOwed, `${node.name} takes ${lock} without ${what}`);
    }
  }

  #demand(isMet: boolean, problem: string): void {
    if (!isMet) this.problems.push(`${Math.round(this.#fleet.nowMs)} ms: ${problem}`);
  }

  #isAlive(process: Process): boolean {
    return this.#processes.get(process.node) === process;
  }

  #step(process: Process, input: (now: Now) => LockEffect[]): void {
    if (!this.#isAlive(process)) return;
    const { nowMs } = this.#fleet;
    const now = { monoMs: nowMs + process.node.clock.originMs, wallMs: nowMs };
    for (const effect of input(now)) {
      if (effect.type === "send") {
        this.#send(process, effect.to, effect.message);
        continue;
      }
      if (effect.type === "stalled") continue;
      const request = process.requests.get(effect.id)!;
      const outcome = effect.type === "lost" ? "lost" : effect.outcome.type;
      this.counts[outcome]++;
      if (outcome === "granted") {
        this.#judgeGrant(request, now);
        request.grantedMs = nowMs;
        this.grantsByNode.set(process.node.n, (this.grantsByNode.get(process.node.n) ?? 0) + 1);
      }
      request.outcome = outcome;
    }
  }

  #send({ node, requests }: Process, to: Address, message: LockMessage): void {
    const sentMs = this.#fleet.nowMs;
    const own = message.kind === "ask" ? requests.get(message.request) : undefined;
    if (message.kind === "ask" && own?.outcome === null) {
      const { question } = message;
      if (own.asked.get(to)?.question !== question)
        own.asked.set(to, { question, firstMs: sentMs, agreedMs: null });
    }
    const sent = decodeHost(encodeHost({ kind: "locks", message }));
    this.sent++;
    this.#fleet.send(node, to, "locks", (receiver) => {
      const peer = this.#processes.get(receiver);
      if (peer === undefined || sent?.kind !== "locks") return;
      if (message.kind === "answer" && message.taken.length === 0) {
        const request = peer.requests.get(message.request);
        const asked = request?.outcome === null ? request.asked.get(node.address) : undefined;
        if (asked?.question === message.question) asked.agreedMs ??= sentMs;
      }
      this.#step(peer, (now) => peer.locks.message(now, node.address, sent.message));
    });
  }
}
