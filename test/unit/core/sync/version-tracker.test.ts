import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { actorId } from "../../../../core/base/ids.ts";
import type { ActorHoldings } from "../../../../core/node/store.ts";
import { maxVersion } from "../../../../core/sync/actor-versions.ts";
import { maxActors } from "../../../../core/sync/actor-limit.ts";
import { VersionTracker, maxPartials } from "../../../../core/sync/version-tracker.ts";

const alice = actorId("a1".repeat(16));
const bob = actorId("b2".repeat(16));

function hashOf(tracker: VersionTracker): string {
  return `${tracker.hash.hi}/${tracker.hash.lo}`;
}

describe("the books", () => {
  test("BK01: a version tracker opened from holdings reports the same holdings", () => {
    const holdings: ActorHoldings[] = [
      {
        actor: alice,
        head: 20,
        gaps: [
          [3, 4],
          [11, 11],
        ],
        partial: [
          { version: 7, count: 4, have: [[1, 2]] },
          { version: 20, count: 2, have: [[0, 0]] },
        ],
      },
      { actor: bob, head: 2, gaps: [], partial: [] },
    ];
    const tracker = new VersionTracker(holdings);
    expect(tracker.holdings()).toEqual(holdings);
    expect(tracker.partialCount).toBe(2);
    expect(tracker.heldVersions).toBe(15 + 2);
  });

  test("BK01: the held set never shrinks, and adding a version again changes nothing", () => {
    const tracker = new VersionTracker([]);
    expect(tracker.hold(alice, 1, 5)).toBe(5);
    const hash = hashOf(tracker);
    expect(tracker.hold(alice, 2, 4)).toBe(0);
    expect(hashOf(tracker)).toBe(hash);
    expect(tracker.hold(alice, 4, 8)).toBe(3);
    expect(tracker.get(alice)?.head).toBe(8);
  });

  test("BK02: an empty version tracker has the empty hash, and each version changes it", () => {
    const tracker = new VersionTracker([]);
    expect(tracker.hash).toEqual({ hi: 0, lo: 0 });
    const seen = new Set([hashOf(tracker)]);
    for (let v = 1; v <= 50; v++) {
      tracker.hold(v % 2 === 0 ? alice : bob, v, v);
      expect(seen.has(hashOf(tracker))).toBe(false);
      seen.add(hashOf(tracker));
    }
  });

  test("BK03: bucket hashes fold into fewer, and in the end into the hash of all", () => {
    const tracker = new VersionTracker([]);
    for (let i = 0; i < 100; i++) {
      tracker.hold(actorId(i.toString(16).padStart(32, "0")), 1, 1 + i);
    }
    expect([...tracker.bucketHashes(0)]).toEqual([tracker.hash.hi, tracker.hash.lo]);
    const fine = tracker.bucketHashes(6);
    const coarse = tracker.bucketHashes(2);
    for (let b = 0; b < 4; b++) {
      let hi = 0;
      for (let i = b; i < 64; i += 4) hi ^= fine[2 * i] as number;
      expect(coarse[2 * b]).toBe(hi);
    }
  });

  test("BK03: only the bucket of an actor changes with it", () => {
    const tracker = new VersionTracker([]);
    tracker.hold(alice, 1, 3);
    const before = tracker.bucketHashes(6);
    tracker.hold(bob, 1, 1);
    const after = tracker.bucketHashes(6);
    const at = tracker.bucketOf(
      tracker.open(bob) as NonNullable<ReturnType<VersionTracker["open"]>>,
      6,
    );
    for (let i = 0; i < 64; i++) {
      expect(after[2 * i] === before[2 * i] && after[2 * i + 1] === before[2 * i + 1]).toBe(
        i !== at,
      );
    }
  });

  test("BK04: a recent hash is recognised, and an unknown one is not", () => {
    const tracker = new VersionTracker([]);
    const past: { hi: number; lo: number }[] = [{ ...tracker.hash }];
    for (let v = 1; v <= 100; v++) {
      tracker.hold(alice, v, v);
      past.push({ ...tracker.hash });
    }
    for (const hash of past) expect(tracker.hasHeld(hash)).toBe(true);
    expect(tracker.hasHeld({ hi: 1, lo: 2 })).toBe(false);
    const other = new VersionTracker([]);
    other.hold(alice, 1, 200);
    expect(tracker.hasHeld(other.hash)).toBe(false);
    expect(other.hasHeld(tracker.hash)).toBe(false);
  });

  test("BK05: a chunk is new, known, or contradicts what is known of its version", () => {
    const tracker = new VersionTracker([]);
    expect(tracker.verdict(alice, 1, 0, 1)).toBe("new");
    tracker.setPending(alice, 1, 0, 1);
    expect(tracker.verdict(alice, 1, 0, 1)).toBe("known");
    tracker.hold(alice, 1, 1);
    expect(tracker.verdict(alice, 1, 0, 1)).toBe("known");
    tracker.setPending(alice, 2, 1, 3);
    expect(tracker.verdict(alice, 2, 1, 3)).toBe("known");
    expect(tracker.verdict(alice, 2, 0, 3)).toBe("new");
    expect(tracker.verdict(alice, 2, 0, 4)).toBe("conflict");
    tracker.holdChunk(alice, 2, 1, 3);
    expect(tracker.verdict(alice, 2, 1, 3)).toBe("known");
  });

  test("BK06: a mark that is taken back leaves the chunk missing", () => {
    const tracker = new VersionTracker([]);
    tracker.setPending(alice, 3, 0, 1);
    tracker.setPending(alice, 4, 2, 9);
    expect(tracker.get(alice)?.wanting(1, 4)).toEqual([
      [1, 2],
      [4, 4],
    ]);
    tracker.clearPending(alice, 3, 0, 1);
    tracker.clearPending(alice, 4, 2, 9);
    expect(tracker.get(alice)?.wanting(1, 4)).toEqual([[1, 4]]);
    expect(tracker.partialCount).toBe(0);
    expect(tracker.hash).toEqual({ hi: 0, lo: 0 });
  });

  test("BK07: a version absurdly far ahead is one more range", () => {
    const tracker = new VersionTracker([]);
    tracker.hold(alice, maxVersion, maxVersion);
    tracker.hold(alice, 1, 1);
    expect(tracker.get(alice)?.wanting(1, maxVersion)).toEqual([[2, maxVersion - 1]]);
    expect(tracker.holdings()).toEqual([
      { actor: alice, head: maxVersion, gaps: [[2, maxVersion - 1]], partial: [] },
    ]);
  });

  test("BK08: a version in parts is whole with its last chunk, and its parts leave the hash", () => {
    const tracker = new VersionTracker([]);
    for (const index of [2, 0, 1]) tracker.holdChunk(alice, 1, index, 4);
    expect(tracker.holdings()).toEqual([
      { actor: alice, head: 1, gaps: [], partial: [{ version: 1, count: 4, have: [[0, 2]] }] },
    ]);
    tracker.holdChunk(alice, 1, 3, 4);
    const whole = new VersionTracker([]);
    whole.hold(alice, 1, 1);
    expect(hashOf(tracker)).toBe(hashOf(whole));
    expect(tracker.holdings()).toEqual(whole.holdings());
    expect(tracker.partialCount).toBe(0);
  });

  test("BK08: parts count in the hash, so that two halves of a version are found to differ", () => {
    const [one, two] = [new VersionTracker([]), new VersionTracker([])];
    one.holdChunk(alice, 1, 0, 2);
    two.holdChunk(alice, 1, 1, 2);
    expect(hashOf(one)).not.toBe(hashOf(two));
    expect(hashOf(one)).not.toBe("0/0");
  });

  test("BK09: a version that could not be read is not wanted until it is forgiven", () => {
    const tracker = new VersionTracker([]);
    tracker.hold(alice, 3, 3);
    tracker.holdChunk(alice, 2, 0, 2);
    tracker.refuse(alice, 2);
    expect(tracker.partialCount).toBe(0);
    expect(tracker.get(alice)?.wanting(1, 3)).toEqual([[1, 1]]);
    expect(tracker.get(alice)?.lacking(1, 3)).toEqual([[1, 2]]);
    expect(tracker.forgiveAll()).toBe(true);
    expect(tracker.get(alice)?.wanting(1, 3)).toEqual([[1, 2]]);
    expect(tracker.forgiveAll()).toBe(false);
  });

  test("BK12: no more actors and partial versions than their bounds", () => {
    const tracker = new VersionTracker([]);
    for (let v = 1; v <= maxPartials; v++) {
      expect(tracker.setPending(alice, v, 0, 2)).toBe(true);
    }
    expect(tracker.setPending(alice, maxPartials + 1, 0, 2)).toBe(false);
    expect(tracker.setPending(alice, 1, 1, 2)).toBe(true);
    expect(tracker.setPending(alice, maxPartials + 2, 0, 1)).toBe(true);
    for (let i = 1; i < maxActors; i++) tracker.open(actorId(i.toString(16).padStart(32, "0")));
    expect(tracker.actorCount).toBe(maxActors);
    expect(tracker.setPending(bob, 1, 0, 1)).toBe(false);
    expect(tracker.setPending(alice, 1, 1, 2)).toBe(true);
    // What the store already holds is recorded all the same.
    expect(tracker.hold(bob, 1, 1)).toBe(1);
  });
});

/** The same books as plain sets. */
class Model {
  readonly whole = new Set<string>();
  readonly parts = new Map<string, Set<number>>();
  readonly counts: Map<string, number>;

  constructor(counts: Map<string, number>) {
    this.counts = counts;
  }

  hold(actor: string, version: number): void {
    this.whole.add(`${actor}/${version}`);
    this.parts.delete(`${actor}/${version}`);
  }

  chunk(actor: string, version: number, index: number): void {
    const key = `${actor}/${version}`;
    if (this.whole.has(key)) return;
    const parts = this.parts.get(key) ?? new Set();
    parts.add(index);
    this.parts.set(key, parts);
    if (parts.size === this.counts.get(key)) this.hold(actor, version);
  }
}

const actors = [alice, bob, actorId("c3".repeat(16))];
const versions = 12;

const step = fc.oneof(
  fc.record({
    type: fc.constant("hold" as const),
    actor: fc.nat(2),
    from: fc.integer({ min: 1, max: versions }),
    length: fc.nat(4),
  }),
  fc.record({
    type: fc.constant("chunk" as const),
    actor: fc.nat(2),
    version: fc.integer({ min: 1, max: versions }),
    index: fc.nat(3),
  }),
);

/** Version v of every actor comes in 1 + v mod 4 chunks. */
function countOf(version: number): number {
  return 1 + (version % 4);
}

describe("the books against plain sets", () => {
  test("BK01, BK02: any history gives the holdings of the model, and a hash that depends on them alone", () => {
    const hashes = new Map<string, string>();
    fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const tracker = new VersionTracker([]);
        const counts = new Map<string, number>();
        for (const actor of actors) {
          for (let v = 1; v <= versions; v++) counts.set(`${actor}/${v}`, countOf(v));
        }
        const model = new Model(counts);
        for (const s of steps) {
          const actor = actors[s.actor] as (typeof actors)[number];
          if (s.type === "hold") {
            tracker.hold(actor, s.from, s.from + s.length);
            for (let v = s.from; v <= s.from + s.length; v++) model.hold(actor, v);
          } else {
            const index = s.index % countOf(s.version);
            tracker.holdChunk(actor, s.version, index, countOf(s.version));
            model.chunk(actor, s.version, index);
          }
        }
        expect(describeTracker(tracker)).toEqual(describeModel(model));
        const text = JSON.stringify(describeModel(model));
        const hash = hashOf(tracker);
        expect(hashes.get(text) ?? hash).toBe(hash);
        hashes.set(text, hash);
        // Made anew from what it tells, it is the same.
        const again = new VersionTracker(tracker.holdings());
        expect(again.holdings()).toEqual(tracker.holdings());
        expect(hashOf(again)).toBe(hash);
        expect([...again.bucketHashes(6)]).toEqual([...tracker.bucketHashes(6)]);
      }),
      { numRuns: 400 },
    );
    expect(new Set(hashes.values()).size).toBe(hashes.size);
  });
});

function describeTracker(tracker: VersionTracker): string[] {
  const told: string[] = [];
  for (const { actor, head, gaps, partial } of tracker.holdings()) {
    for (let v = 1; v <= head; v++) {
      const part = partial.find(({ version }) => version === v);
      if (part !== undefined) told.push(`${actor}/${v} ${JSON.stringify(expand(part.have))}`);
      else if (!gaps.some(([from, to]) => v >= from && v <= to)) told.push(`${actor}/${v}`);
    }
  }
  return told.sort();
}

function describeModel(model: Model): string[] {
  const parts = [...model.parts].map(
    ([key, set]) => `${key} ${JSON.stringify([...set].sort((a, b) => a - b))}`,
  );
  return [...model.whole, ...parts].sort();
}

function expand(ranges: readonly (readonly [number, number])[]): number[] {
  return ranges.flatMap(([from, to]) => Array.from({ length: to - from + 1 }, (_, i) => from + i));
}
