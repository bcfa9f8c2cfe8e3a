import { describe, expect, test } from "vitest";
import { type Address, address } from "../../../../core/base/ids.ts";
import { defaultKeeperConfig as config, hourMs } from "../../../../core/catalog/config.ts";
import { Keeper, type KeeperEvent } from "../../../../core/catalog/keeper.ts";
import { maxRepairs } from "../../../../core/catalog/owner.ts";
import {
  type Entry,
  type KeeperEffect,
  presenceOf,
  type Step,
} from "../../../../core/catalog/view.ts";
import type { MemberState } from "../../../../core/node/event.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

/** Keepers that share one catalog and one member list. Entries and removals are those of node `a`. */
class Bench {
  readonly members = new Map<Address, { name: string; state: MemberState }>();
  readonly holders = new Map<string, Address | null>();
  readonly away = new Map<string, number>();
  readonly withRows = new Set<string>();
  readonly withRemovals = new Set<string>();
  readonly entries = new Map<string, Entry>();
  readonly registered = new Set<string>();
  readonly removed = new Set<string>();
  readonly keepers = new Map<string, Keeper>();
  readonly writes: { atMs: number; steps: readonly Step[] }[] = [];
  nowMs = 0;
  /** How long others take to see a write. */
  lagMs = 0;
  fails = false;
  reads = 0;
  #due: { atMs: number; run: () => void }[] = [];

  constructor(up: readonly string[], down: readonly string[] = []) {
    for (const name of [...up, ...down]) {
      this.members.set(address(name), { name, state: down.includes(name) ? "down" : "alive" });
      this.holders.set(name, address(name));
    }
  }

  /** Replaces a keeper of that name, as a restart does. */
  start(name: string, nodes: Iterable<string> = this.holders.keys()): Keeper {
    const view = {
      memberAt: (at: Address) => this.members.get(at),
      holderOf: (node: string) => (this.reads++, this.holders.get(node)),
      hasRows: (node: string) => this.withRows.has(node),
      hasRemovals: (node: string) => this.withRemovals.has(node),
      awayMs: (node: string) => this.away.get(node),
      isNodeCurrent: () => this.holders.get(name) === name,
      entry: (key: string) => (this.reads++, this.entries.get(key) ?? none),
      isRegistered: (id: string) => this.registered.has(id),
      isRemoved: (id: string) => this.removed.has(id),
    };
    const rng = createRng(`${name}/${this.nowMs}`);
    const keeper = new Keeper({ name, address: address(name), config, view, rng });
    this.keepers.set(name, keeper);
    for (const node of nodes) this.#handle(name, keeper, { type: "node", node });
    return keeper;
  }

  tell(event: KeeperEvent): void {
    for (const [name, keeper] of this.keepers) this.#handle(name, keeper, event);
  }

  setEntry(key: string, own: string | null, row: string | null, isCurrent = own === row): void {
    this.entries.set(key, { own, row, isCurrent });
    if (own !== null) this.registered.add(own);
    this.tell({ type: "entry", key });
  }

  setMember(at: string, name: string, state: MemberState): void {
    this.members.set(address(at), { name, state });
    this.tell({ type: "member", address: address(at) });
  }

  setHolder(node: string, at: string): void {
    this.holders.set(node, address(at));
    this.tell({ type: "node", node });
  }

  /** @returns the steps that were written meanwhile */
  pass(ms: number): Step[] {
    const [untilMs, before] = [this.nowMs + ms, this.writes.length];
    for (;;) {
      this.#due.sort((a, b) => b.atMs - a.atMs);
      if ((this.#due.at(-1)?.atMs ?? Infinity) > untilMs) break;
      const next = this.#due.pop();
      this.nowMs = next?.atMs ?? 0;
      next?.run();
    }
    this.nowMs = untilMs;
    return this.writes.slice(before).flatMap(({ steps }) => steps);
  }

  #handle(name: string, keeper: Keeper, event: KeeperEvent): void {
    if (this.keepers.get(name) !== keeper) return;
    const out: KeeperEffect[] = [];
    keeper.handle(event, out);
    const after = (ms: number, run: () => void) => this.#due.push({ atMs: this.nowMs + ms, run });
    for (const effect of out) {
      if (effect.type === "timer")
        after(effect.delayMs, () =>
          this.#handle(name, keeper, { type: "timer", token: effect.token }),
        );
      if (effect.type !== "write") continue;
      this.writes.push({ atMs: this.nowMs, steps: effect.steps });
      after(this.lagMs, () => {
        if (!this.fails) for (const step of effect.steps) this.#apply(name, step);
        for (const step of effect.steps) if ("node" in step) this.tell({ ...step, type: "node" });
        this.#handle(name, keeper, { type: "written", id: effect.id, ok: !this.fails });
      });
    }
  }

  #apply(name: string, step: Step): void {
    if (step.type === "claim") {
      this.holders.set(name, address(name));
      this.away.delete(name);
    } else if (step.type === "publish" || step.type === "retract") {
      const { own } = this.entries.get(step.key) ?? none;
      this.entries.set(step.key, { own, row: own, isCurrent: true });
    } else if (step.type === "discard") this.registered.delete(step.registration);
    else if (step.type === "dismiss") this.removed.delete(step.registration);
    else if (step.type === "count") this.away.set(step.node, step.awayMs);
    else if (step.type === "reap") {
      if (this.holders.get(step.node) !== null) this.holders.delete(step.node);
      this.withRows.delete(step.node);
    } else {
      this.away.delete(step.node);
      if (step.removals) this.withRemovals.delete(step.node);
    }
  }
}

const none: Entry = { own: null, row: null, isCurrent: true };

function started(up: readonly string[], down: readonly string[] = []): Bench {
  const bench = new Bench(up, down);
  bench.start("a");
  return bench;
}

const reaps = (steps: readonly Step[]): string[] =>
  steps.flatMap((step) => (step.type === "reap" ? step.node : []));

test("CA01: a node is up while the member at its address has its name and is alive or suspect", () => {
  const states = ["alive", "suspect", "down", "left"] as const;
  const presences = states.map((state) => presenceOf("a", { name: "a", state }));
  expect(presences).toEqual(["up", "up", "down", "left"]);
  expect(presenceOf("a", { name: "b", state: "alive" })).toBe("down");
  expect(presenceOf("a", undefined)).toBe("down");
});

describe("the owner", () => {
  test("CA02: writes missing, outdated and mixed rows again, and deletes those of a former machine", () => {
    const bench = started(["a"]);
    bench.setEntry("missing", "r1", null);
    bench.setEntry("outdated", "r2", "r0");
    bench.setEntry("mixed", "r3", "r3", false);
    bench.setEntry("former", null, "r4");
    bench.setEntry("by-sql", null, "");
    bench.setEntry("right", "r5", "r5");
    expect(bench.pass(hourMs)).toEqual([
      { type: "publish", key: "missing" },
      { type: "publish", key: "outdated" },
      { type: "publish", key: "mixed" },
      { type: "retract", key: "former", registration: "r4" },
    ]);
  });

  test("CA02: tries a failed write again after a pause, and deletes its absence", () => {
    const bench = started(["a"]);
    bench.fails = true;
    bench.away.set("a", 5);
    bench.setEntry("web", "r1", null);
    bench.pass(2.5 * config.retryMs);
    expect(bench.writes).toHaveLength(3);
    bench.fails = false;
    expect(bench.pass(hourMs)).toEqual([{ type: "claim" }, { type: "publish", key: "web" }]);
  });

  test("CA03: forgets a removed registration at once, and deletes the removal later", () => {
    const bench = started(["a"]);
    bench.removed.add("r1");
    bench.setEntry("web", "r1", null);
    bench.tell({ type: "removal", registration: "r1" });
    expect(bench.pass(config.dismissAfterMs)).toEqual([{ type: "discard", registration: "r1" }]);
    expect(bench.pass(hourMs)).toEqual([{ type: "dismiss", registration: "r1" }]);
  });

  test("CA02: publishes a registration whose removal is deleted before it was forgotten", () => {
    const bench = started(["a"]);
    bench.removed.add("r1");
    bench.setEntry("web", "r1", null);
    bench.tell({ type: "removal", registration: "r1" });
    bench.removed.delete("r1");
    bench.tell({ type: "removal", registration: "r1" });
    expect(bench.pass(hourMs)).toEqual([{ type: "publish", key: "web" }]);
  });

  test("CA04: writes nothing while a living member has its name, and succeeds it when it is dead", () => {
    const bench = new Bench(["a"]);
    bench.setMember("twin", "a", "suspect");
    bench.setHolder("a", "twin");
    const keeper = bench.start("a");
    bench.setEntry("mine", "r1", null);
    expect(bench.pass(hourMs)).toEqual([]);
    expect(keeper).toMatchObject({ rival: "twin", hasName: false });
    bench.setMember("twin", "a", "down");
    expect(bench.pass(config.claimAfterMs - 1)).toEqual([]);
    expect(keeper).toMatchObject({ rival: null, hasName: false });
    expect(bench.pass(hourMs)).toEqual([{ type: "claim" }, { type: "publish", key: "mine" }]);
  });

  test("CA04: takes its name back ever more slowly from a machine that writes but seems dead", () => {
    const bench = started(["a"]);
    for (let second = 0; second < 3600; second++) {
      bench.setHolder("a", "unseen");
      bench.pass(1000);
    }
    expect(bench.writes).toHaveLength(10);
  });
});

describe("the reaper", () => {
  test("CA05: reaps a dead node on time although every keeper restarts every three hours", () => {
    const bench = new Bench(["a", "b"], ["dead"]);
    while (bench.holders.has("dead") && bench.nowMs < 300 * hourMs) {
      bench.start("a");
      bench.start("b");
      bench.pass(3 * hourMs);
    }
    expect(bench.nowMs).toBeGreaterThanOrEqual(config.reapAfterMs);
    expect(bench.nowMs).toBeLessThan(2 * config.reapAfterMs);
    expect([[...bench.holders.keys()], bench.away.size]).toEqual([["a", "b"], 0]);
  });

  test("CA05: reaps a node that has left sooner, and never one that has returned or is external", () => {
    const bench = new Bench(["a", "left"], ["back"]);
    bench.holders.set("external", null);
    bench.start("a");
    bench.setMember("left", "left", "left");
    expect(reaps(bench.pass(config.reapLeftAfterMs - 1))).toEqual([]);
    expect(reaps(bench.pass(config.reapLeftAfterMs / 4))).toEqual(["left"]);
    bench.setMember("back", "back", "alive");
    expect(bench.pass(1000 * hourMs)).toEqual([]);
  });

  test("CA05: reaps instances whose node has no row", () => {
    const bench = started(["a"]);
    bench.withRows.add("orphan");
    bench.tell({ type: "node", node: "orphan" });
    expect(reaps(bench.pass(config.reapAfterMs - 1))).toEqual([]);
    expect(reaps(bench.pass(2 * hourMs))).toEqual(["orphan"]);
  });

  test("CA06: of 800 nodes, one writes each step", () => {
    const names = Array.from({ length: 800 }, (_, i) => `n${i}`);
    const bench = new Bench(names, ["dead"]);
    bench.lagMs = 500;
    for (const name of names) bench.start(name, [name, "dead"]);
    expect(bench.pass(6 * hourMs).length).toBe(5);
  });

  test("CA06: a minority takes seven times as long, and a node that has just started waits a step", () => {
    const minority = started(["a"], ["b", "c"]);
    expect(reaps(minority.pass(7 * config.reapAfterMs - 1))).toEqual([]);
    expect(reaps(minority.pass(16 * hourMs)).sort()).toEqual(["b", "c"]);

    const fresh = new Bench(["a"], ["b"]);
    fresh.away.set("b", config.reapAfterMs);
    fresh.start("a");
    expect(fresh.pass(hourMs - 1)).toEqual([]);
    expect(reaps(fresh.pass(hourMs + 1))).toEqual(["b"]);
  });

  test("CA07: keeps a reaped node's removals for thirty days", () => {
    const bench = new Bench(["a"], ["dead"]);
    bench.withRemovals.add("dead");
    bench.start("a");
    expect(reaps(bench.pass(config.reapAfterMs + config.keepRemovalsMs - 1))).toEqual(["dead"]);
    expect(bench.withRemovals.size).toBe(1);
    bench.pass(2 * hourMs);
    expect([bench.withRemovals.size, bench.away.size]).toEqual([0, 0]);
    expect(bench.pass(1000 * hourMs)).toEqual([]);
  });
});

test("CA08: an event costs a few reads however large the catalog is, and repairs come in batches", () => {
  const bench = started(["a", ...Array.from({ length: 800 }, (_, i) => `n${i}`)]);
  for (let i = 0; i < 10_000; i++) bench.setEntry(`web${i}`, `r${i}`, null);
  bench.reads = 0;
  bench.setMember("n7", "n7", "down");
  bench.setEntry("one-more", "r", null);
  expect(bench.reads).toBeLessThan(10);
  expect(bench.pass(60_000)).toHaveLength(10_001);
  expect(Math.max(...bench.writes.map(({ steps }) => steps.length))).toBe(maxRepairs);
});
