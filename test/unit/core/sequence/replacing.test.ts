/** Allocators in a fleet whose hosts are all replaced several times, with delayed messages and delayed news of members. */
import { expect, test } from "vitest";
import { type Address, actorId, address } from "../../../../core/base/ids.ts";
import { IntervalSet } from "../../../../core/base/interval-set.ts";
import { type Rng, shuffle } from "../../../../core/base/rng.ts";
import { Allocator, type AllocatorInput } from "../../../../core/sequence/allocator.ts";
import { Ranges, type SavedRanges } from "../../../../core/sequence/ranges.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

const bootstrapNodes = Number(process.env["SEQUENCE_SEEDS"] ?? 20);
const max = 2 ** 40;
const tickMs = 50;

interface Host {
  readonly self: Address;
  readonly ranges: Ranges;
  state: "up" | "leaving" | "left" | "down" | "forgotten";
  /** Hosts on different sides have dropped each other from their member lists. */
  side: number;
  allocator?: Allocator | undefined;
  inbox: AllocatorInput["heard"][number][];
}

class Fleet {
  readonly hosts: Host[] = [];
  readonly #rng: Rng;
  #from = 1;
  #nowMs = 0;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  inState(...states: Host["state"][]): Host[] {
    return this.hosts.filter(({ state }) => states.includes(state));
  }

  add(backup?: SavedRanges): void {
    const n = String(this.hosts.length + 1);
    const ranges = new Ranges(actorId(n.padStart(32, "0")), backup);
    this.hosts.push({
      self: address(`${this.#rng.below(10)}-${n}`),
      ranges,
      state: "up",
      side: 0,
      inbox: [],
    });
  }

  set(hosts: readonly Host[], change: Partial<Host>): void {
    for (const host of hosts) Object.assign(host, change);
    while (this.inState("leaving").length > 0) this.run(tickMs);
  }

  run(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; this.#nowMs += tickMs)
      for (const host of this.inState("up", "leaving"))
        if (this.#rng.below(4) > 0) this.#step(host);
  }

  /** Moves the sequence beyond all claimed numbers. @returns whether every running host gets some there */
  claims(withinMs: number): boolean {
    this.#from += 10_000_000;
    const hasNumbers = ({ ranges }: Host) => ranges.take(this.#from, max, 1) !== null;
    for (let ms = 0; ms < withinMs; ms += 500) {
      this.run(500);
      if (this.inState("up").every(hasNumbers)) return true;
    }
    return false;
  }

  #step(host: Host): void {
    const near = this.hosts.filter((one) => one !== host && one.side === host.side);
    const list = (...states: Host["state"][]) =>
      near.flatMap(({ state, self }) => (states.includes(state) ? self : []));
    const members = {
      up: list("up", "leaving"),
      down: list("down"),
      left: list("left"),
      forgotten: list("forgotten"),
    };
    const view = {
      self: host.self,
      bootstrapNodes: 0,
      hasJoined: true,
      isLeaving: host.state === "leaving",
      ...members,
    };
    host.allocator ??= new Allocator(host.ranges, this.#rng, view);
    const need = { from: this.#from, max, count: 1 };
    const { sends, hasLeft } = host.allocator.step(
      this.#nowMs,
      { view, heard: host.inbox.splice(0) },
      [[this.#from, max]],
    );
    if (host.allocator.isAlone && host.ranges.countOwned(this.#from, max) === 0)
      host.ranges.gain(host.ranges.free(need, 1) as [number, number]);
    for (const [to, message] of sends)
      if (members.up.includes(to))
        near.find(({ self }) => self === to)?.inbox.push([host.self, message]);
    if (hasLeft) Object.assign(host, { state: "left", allocator: undefined });
  }
}

test("SQ01, SQ08, SQ09: a fleet whose hosts are replaced again and again claims unique numbers", {
  timeout: bootstrapNodes * 15_000,
}, () => {
  for (let seed = 1; seed <= bootstrapNodes; seed++) {
    const rng = createRng(String(seed));
    const fleet = new Fleet(rng);
    const size = 1 + (seed % 5);
    for (let i = 0; i < size; i++) fleet.add();
    expect(fleet.claims(30_000)).toBe(true);
    while (fleet.hosts.length < 6 * size) {
      const old = fleet.inState("up").slice(0, 1 + rng.below(size));
      const backups = fleet.hosts.map(({ ranges }) => ranges.toSave());
      for (const _ of old) fleet.add(backups[rng.below(4 * backups.length)]);
      shuffle(old, rng);
      const way = rng.below(4);
      fleet.run(rng.below(500));
      if (way === 0) for (const host of old) fleet.set([host], { state: "leaving" });
      else if (way === 1) {
        // Some node must know of the claimed numbers before their owners are lost.
        fleet.run(2000);
        fleet.set(old, { state: "down" });
        fleet.run(rng.below(1000));
        fleet.set(old, { state: "forgotten" });
      } else fleet.set(old, { state: "leaving" });
      if (way === 2) {
        // Those that left start again, at first cut off from their successors.
        fleet.set(old, { state: "up", side: 1 });
        fleet.claims(3000);
        fleet.set(old, { side: 0 });
        fleet.run(rng.below(1000));
        fleet.set(old, { state: "leaving" });
      }
    }
    expect(fleet.claims(30_000), `seed ${seed}`).toBe(true);
    const owned = new IntervalSet();
    for (const numbers of fleet.hosts.flatMap(({ ranges }) => [ranges.used, ranges.spare])) {
      expect(owned.meets(numbers), `seed ${seed}`).toBe(false);
      owned.addAll(numbers);
    }
  }
});
