/**
 * Stores that purge in any groups and return from any snapshot, beside one that merges what clients wrote and never purges.
 * No protocol runs, so far more returns overlap than in a simulation.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { type ActorId, actorId } from "../../core/base/ids.ts";
import type { LeftOut } from "../../core/node/left-out.ts";
import type { Chunk, Op, Store } from "../../core/node/store.ts";
import { carryOver } from "../../core/rejoin/carry-over.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import { isAbridged } from "../../core/wire/changes.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { rebuild } from "../../runtime/engine/writer/rebuild/build-store.ts";
import { MemoryStore } from "../../sim/store/memory-store.ts";
import { commit, deliver, t0 } from "../contract/actors.ts";
import { deep } from "../depth.ts";
import { stopNamingInserts } from "../support/unnamed-inserts.ts";

const schema = [
  "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v INTEGER)",
  "CREATE TABLE mix (k INTEGER PRIMARY KEY, v INTEGER, n INTEGER COUNTER NOT NULL DEFAULT 0, hi INTEGER MAX)",
];
const nodes = 4;

/** One kind of store, and how a node takes a snapshot of one. */
interface Kind {
  readonly open: (actor: ActorId) => Store;
  readonly snapshot: (of: Store, actor: ActorId) => Promise<Store> | Store;
}

const folder = mkdtempSync(join(tmpdir(), "patina-rejoin-"));
afterAll(() => rmSync(folder, { recursive: true }));

const memory: Kind = {
  open: (actor) => new MemoryStore({ actor, schema }),
  snapshot(of, actor) {
    const copy = (of as MemoryStore).copy(t0, schema);
    copy.adopt(actor);
    return copy;
  },
};

/** No version goes into a pack, so a purge drops the contents of all stable ones. */
const thresholds = { packBelowBytes: 0 };

const unsigned: Kind = {
  open: (actor) => new SqliteStore({ path: ":memory:", actor, schema, thresholds }),
  snapshot(of, actor) {
    const path = join(mkdtempSync(join(folder, "copy-")), "db");
    (of as SqliteStore).file.backupTo(path);
    return new SqliteStore({ path, actor, schema, thresholds, synchronous: "normal", lock: false });
  },
};

const sealer = { seal: () => new Uint8Array(1) };

/** A store that began as a snapshot keeps all contents, as any store does for versions in a pack. */
const packed: Kind = {
  open: unsigned.open,
  snapshot(of, actor) {
    const copy = unsigned.snapshot(of, actor) as SqliteStore;
    copy.setSealer(sealer);
    return copy;
  },
};

const signed: Kind = {
  open: (actor) => new SqliteStore({ path: ":memory:", actor, schema, sealer }),
  async snapshot(of, actor) {
    const copy = signed.open(actor) as SqliteStore;
    await rebuild(of as SqliteStore, copy, () => Promise.resolve(null));
    return copy;
  },
};

const node = fc.nat(nodes - 1);
const small = fc.integer({ min: 2, max: 9 });
const write: fc.Arbitrary<Op[]> = fc
  .oneof(
    fc.record({ k: fc.constantFrom("a", "b"), v: small }).map((row) => ["kv", row] as const),
    fc
      .record({ k: fc.constant(1), v: small, n: fc.nat(9), hi: small }, { requiredKeys: ["k"] })
      .map((row) => ["mix", row] as const),
  )
  .chain(([table, row]) => {
    const remove: Op = ["delete", table, { k: row.k }];
    const upsert: Op = ["upsert", table, row];
    return fc.constantFrom([upsert], [upsert], [remove], [remove], [remove, upsert]);
  });
const group = fc.uniqueArray(node, { minLength: 1, maxLength: 3 });
const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      type: fc.constant("write" as const),
      node,
      writes: fc.array(write, { minLength: 1, maxLength: 2 }),
      skewMs: fc.constantFrom(0, 0, -60_000, 60_000),
    }),
  },
  { weight: 3, arbitrary: fc.record({ type: fc.constant("sync" as const), group }) },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant("push" as const),
      from: node,
      to: node,
      pick: fc.nat(99),
    }),
  },
  { weight: 3, arbitrary: fc.record({ type: fc.constant("round" as const), group }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant("return" as const), group, to: node }) },
);
type Step = typeof step extends fc.Arbitrary<infer One> ? One : never;

const put = (at: number, op: Op): Step => ({ type: "write", node: at, writes: [[op]], skewMs: 0 });

function heldBy(store: Store): VersionSet {
  return VersionSet.heldIn(store.holdings());
}

/** Hands over a whole listing, as anti-entropy does. */
function pull(to: Store, from: Store): void {
  const vouched = heldBy(from).without(heldBy(to)).ranges();
  const { chunks, overwritten } = from.serve(vouched, Number.MAX_SAFE_INTEGER);
  deliver(to, chunks);
  deliver(to, [], { vouched, overwritten });
}

class Cluster {
  readonly stores: Store[];
  /** Gets all that clients write, and never purges. */
  readonly control = new MemoryStore({ actor: actorId("f".repeat(32)), schema });
  readonly leftOut: LeftOut[] = [];
  readonly #kind: Kind;
  #actors = 0;
  #steps = 0;

  constructor(kind: Kind) {
    this.#kind = kind;
    this.stores = Array.from({ length: nodes }, () => kind.open(this.#freshActor()));
  }

  #freshActor(): ActorId {
    return actorId((((++this.#actors * 37) % 199) + 16).toString(16).repeat(16));
  }

  /** Writes `old` without names. So could an earlier release. @param holders the nodes that get them */
  async upgrade(old: Op[], holders = [0, 1, 2, 3]): Promise<void> {
    const node = holders[0] as number;
    const resume = stopNamingInserts();
    await this.run({ type: "write", node, writes: [old], skewMs: 0 }).finally(resume);
    await this.run(put(node, ["insert", "kv", { k: "first" }]));
    await this.sync(holders);
  }

  #at(i: number): Store {
    return this.stores[i] as Store;
  }

  async run(one: Step): Promise<void> {
    const era = ++this.#steps;
    if (one.type === "write") {
      const outcome = this.#at(one.node).commit(t0 + 100 * era + one.skewMs, one.writes.flat());
      if (outcome.type === "committed") this.control.receive(t0, outcome.chunks, []);
    } else if (one.type === "push") this.#push(this.#at(one.from), this.#at(one.to), one.pick);
    else if (one.type === "return") await this.#return(one.group, this.#at(one.to));
    else await this.sync(one.group);
    if (one.type !== "round") return;
    for (const store of one.group.map((i) => this.#at(i))) {
      // Staged versions hold up a round until they are dropped (OR06).
      deliver(store, [], { discarded: store.gate.staged().map(({ actor }) => actor) });
      const stable = heldBy(store).ranges();
      store.keepCollection({
        era,
        stable,
        members: [],
        free: true,
        erases: true,
        agreed: null,
        // With absent members a store keeps its own versions whole, and fewer would be abridged.
        hasAbsentees: store instanceof MemoryStore,
      });
      while (store.forgetDead(100));
      store.checkpoint();
    }
  }

  /** One version on its own, as broadcast sends it. */
  #push(from: Store, to: Store, pick: number): void {
    if (from.collection.era !== to.collection.era) return;
    const { chunks } = from.serve(
      heldBy(from).without(heldBy(to)).ranges(),
      Number.MAX_SAFE_INTEGER,
    );
    if (chunks.length > 0) deliver(to, [chunks[pick % chunks.length] as Chunk]);
  }

  /** Those of the group that are behind `source` return at the same moment: none sees what the others bring. */
  async #return(members: readonly number[], source: Store): Promise<void> {
    for (const i of members) {
      const behind = this.#at(i);
      if (behind.collection.era >= source.collection.era) continue;
      const snapshot = await this.#kind.snapshot(source, this.#freshActor());
      this.leftOut.push(...carryOver(behind, snapshot, t0 + 100 * this.#steps).leftOut);
      behind.close();
      this.stores[i] = snapshot;
    }
  }

  async sync(members: readonly number[]): Promise<void> {
    const [latest] = members
      .map((i) => this.#at(i))
      .sort((a, b) => b.collection.era - a.collection.era);
    await this.#return(members, latest as Store);
    const stores = members.map((i) => this.#at(i));
    // The first pass may let a store apply a version that was pushed to it, after the others have asked it.
    for (let pass = 0; pass < 2; pass++)
      for (const from of stores) for (const to of stores) if (to !== from) pull(to, from);
    for (const store of stores) store.checkpoint();
  }
}

function rowsOf(store: Store): unknown {
  return ["kv", "mix"].map((table) => [...store.rows(table)]);
}

async function expectSameAsControl(
  kind: Kind,
  steps: readonly Step[],
  old: Op[] = [],
  holders?: number[],
): Promise<void> {
  const cluster = new Cluster(kind);
  try {
    await cluster.upgrade(old, holders);
    for (const one of steps) await cluster.run(one);
    await cluster.sync([0, 1, 2, 3]);
    // An update of an old row that the others have deleted is listed, in case the snapshot has only lost the row.
    expect(
      cluster.leftOut.filter(({ reason }) => old.length === 0 || !reason.endsWith("deleted")),
    ).toEqual([]);
    for (const store of cluster.stores) {
      expect(rowsOf(store)).toEqual(rowsOf(cluster.control));
      expect(store.summary().hash).toBe(cluster.control.summary().hash);
      expect(store instanceof SqliteStore ? store.check() : []).toEqual([]);
    }
  } finally {
    for (const store of cluster.stores) store.close();
  }
}

const kinds = [
  { name: "in memory", kind: memory, runs: 210 },
  { name: "in SQLite", kind: unsigned, runs: 5 },
  { name: "in SQLite, signed", kind: signed, runs: 5 },
];

test.each(kinds)(
  "CT22: stores $name end with the rows of one that never purges",
  async ({ kind, runs }) => {
    const steps = fc.array(step, { minLength: 1, maxLength: 40, size: "max" });
    await fc.assert(
      fc.asyncProperty(steps, (all) => expectSameAsControl(kind, all)),
      { numRuns: deep(runs) },
    );
  },
);

/** Three nodes each see a part of one key's generations, purge apart, return at once, and then meet in pairs. */
const away = fc.integer({ min: 1, max: nodes - 1 });
const meeting = (among: fc.Arbitrary<number>): fc.Arbitrary<Step> =>
  fc
    .uniqueArray(among, { minLength: 2, maxLength: 2 })
    .map((pair) => ({ type: "sync", group: pair }));
const writeOfKey = fc.tuple(away, small, fc.nat(2)).map(([at, v, form]): Step => {
  const remove: Op = ["delete", "kv", { k: "a" }];
  const upsert: Op = ["upsert", "kv", { k: "a", v }];
  return {
    type: "write",
    node: at,
    writes: [[[upsert], [remove], [remove, upsert]][form]!],
    skewMs: 0,
  };
});
const absence = fc
  .tuple(
    fc.array(fc.oneof(writeOfKey, writeOfKey, meeting(away)), { minLength: 3, maxLength: 10 }),
    fc.subarray([1, 2, 3]),
    fc.array(fc.oneof(meeting(away), meeting(node), writeOfKey), { minLength: 2, maxLength: 6 }),
  )
  .map(([apart, purging, after]): Step[] => [
    ...apart,
    ...[...purging, 0].map((one): Step => ({ type: "round", group: [one] })),
    { type: "return", group: [1, 2, 3], to: 0 },
    ...after,
  ]);

test.each(kinds)(
  "CT24, CT25: stores $name that return together agree on a key that they have reused",
  async ({ kind, runs }) => {
    const inserts = [1, 2, 3].map((at) => put(at, ["insert", "kv", { k: "a" }]));
    const start: Step[] = [...inserts, { type: "sync", group: [0, 1, 2, 3] }];
    const absences = fc.array(absence, { minLength: 1, maxLength: 3 });
    await fc.assert(
      fc.asyncProperty(absences, (all) => expectSameAsControl(kind, [...start, ...all.flat()])),
      { numRuns: deep(runs) },
    );
  },
);

test.each(kinds)(
  "CT49: stores $name that return together agree on rows without a name that the snapshot never had",
  async ({ kind, runs }) => {
    const old = ["a", "b"].map((k): Op => ["insert", "kv", { k, v: 1 }]);
    await fc.assert(
      fc.asyncProperty(absence, (steps) => expectSameAsControl(kind, steps, old, [1, 2, 3])),
      { numRuns: deep(runs) },
    );
  },
);

test.each(kinds.flatMap((one) => [false, true].map((isUpdated) => ({ ...one, isUpdated }))))(
  "CT49: a store $name does not bring back a row without a name (updated: $isUpdated)",
  ({ kind, isUpdated }) =>
    expectSameAsControl(
      kind,
      [
        put(1, ["delete", "kv", { k: "a" }]),
        ...(isUpdated ? [put(2, ["update", "kv", { k: "a" }, { v: 2 }])] : []),
        ...[1, 2, 0].map((one): Step => ({ type: "round", group: [one] })),
        { type: "return", group: [1, 2], to: 0 },
        { type: "sync", group: [0, 1] },
      ],
      ["a", "b"].map((k): Op => ["insert", "kv", { k, v: 1 }]),
      [1, 2],
    ),
);

test.each(kinds)(
  "CT22: stores $name do so for rows without a name, whichever nodes have them",
  async ({ kind, runs }) => {
    const old: Op[] = [
      ["insert", "kv", { k: "a" }],
      ["insert", "kv", { k: "b" }],
      ["insert", "mix", { k: 1 }],
    ];
    const steps = fc.array(step, { minLength: 1, maxLength: 40, size: "max" });
    const holders = fc.subarray([0, 1, 2, 3], { minLength: 1 });
    await fc.assert(
      fc.asyncProperty(steps, holders, (all, some) => expectSameAsControl(kind, all, old, some)),
      { numRuns: deep(runs) },
    );
  },
);

test.each(kinds)(
  "CT50: a store $name deletes a row again whose tombstone a node without the row has purged",
  ({ kind }) =>
    expectSameAsControl(
      kind,
      [
        put(2, ["delete", "mix", { k: 1 }]),
        { type: "push", from: 2, to: 3, pick: 68 },
        { type: "round", group: [3] },
        { type: "round", group: [0] },
      ],
      [["insert", "mix", { k: 1 }]],
      [0, 2],
    ),
);

test.each(kinds)(
  "CT24: a store $name that has purged apart brings its increments and its deletes",
  ({ kind }) =>
    expectSameAsControl(kind, [
      put(0, ["insert", "mix", { k: 1 }]),
      put(0, ["insert", "kv", { k: "a" }]),
      { type: "sync", group: [0, 1] },
      put(1, ["update", "mix", { k: 1 }, { n: 5 }]),
      put(1, ["delete", "kv", { k: "a" }]),
      { type: "round", group: [1] },
      put(0, ["update", "mix", { k: 1 }, { n: 3 }]),
      put(0, ["update", "kv", { k: "a" }, { v: 2 }]),
      { type: "round", group: [0] },
    ]),
);

test.each(kinds)(
  "CT25: a row stays deleted if a store $name returns with it beside the one that purged it",
  ({ kind }) =>
    expectSameAsControl(kind, [
      put(1, ["insert", "kv", { k: "a" }]),
      { type: "sync", group: [1, 2] },
      put(1, ["delete", "kv", { k: "a" }]),
      put(1, ["insert", "kv", { k: "b" }]),
      put(1, ["update", "kv", { k: "b" }, { v: 2 }]),
      { type: "round", group: [1] },
      { type: "round", group: [0, 3] },
      { type: "return", group: [1, 2], to: 0 },
      { type: "sync", group: [2, 3] },
    ]),
);

test("CT24: an abridged version is applied only with the whole state of the node that has it", async () => {
  const cluster = new Cluster(unsigned);
  const steps: Step[] = [
    // The member has the row, so the update has nothing else to wait for.
    put(0, ["insert", "mix", { k: 1 }]),
    { type: "sync", group: [0, 1] },
    put(0, ["update", "mix", { k: 1 }, { v: 1, hi: 1 }]),
    { type: "round", group: [0] },
    put(0, ["update", "mix", { k: 1 }, { v: 2 }]),
    { type: "round", group: [1] },
    { type: "return", group: [0], to: 1 },
  ];
  await cluster.upgrade([]);
  for (const one of steps) await cluster.run(one);
  const [returned, member] = cluster.stores as [Store, Store];
  const { chunks } = returned.serve(heldBy(returned).ranges(), Number.MAX_SAFE_INTEGER);
  const abridged = chunks.filter(({ payload }) => isAbridged(payload));
  expect(deliver(member, abridged).versions).toMatchObject([{ type: "buffered" }]);
  pull(member, returned);
  expect([...member.rows("mix")]).toEqual([[1, 2, 0, 1]]);
  for (const store of cluster.stores) store.close();
});

test("CT25: a census covers a version that an earlier return has abridged", () =>
  expectSameAsControl(packed, [
    {
      type: "write",
      node: 0,
      writes: [
        [
          ["insert", "kv", { k: "a" }],
          ["insert", "kv", { k: "b" }],
        ],
      ],
      skewMs: 0,
    },
    { type: "sync", group: [0, 1] },
    put(0, ["delete", "kv", { k: "a" }]),
    { type: "round", group: [0] },
    { type: "round", group: [2] },
    { type: "return", group: [0], to: 2 },
    { type: "round", group: [0] },
    { type: "round", group: [3] },
    { type: "return", group: [0, 1, 2], to: 3 },
    { type: "sync", group: [1, 3] },
  ]));

test.each(kinds)(
  "CT25: a store $name whose row a census has ended still tells others that the row replaced an earlier one",
  ({ kind }) =>
    expectSameAsControl(kind, [
      put(1, ["insert", "kv", { k: "a" }]),
      { type: "sync", group: [0, 1, 2, 3] },
      put(1, ["delete", "kv", { k: "a" }]),
      put(1, ["insert", "kv", { k: "a", v: 2 }]),
      { type: "sync", group: [1, 2] },
      put(2, ["delete", "kv", { k: "a" }]),
      { type: "round", group: [2] },
      { type: "round", group: [0, 3] },
      { type: "return", group: [1, 2], to: 0 },
      { type: "sync", group: [1, 2] },
      { type: "sync", group: [1, 3] },
    ]),
);

test("CT23: a snapshot that leaves out a row makes no member delete it", () => {
  const [member, away] = ["a", "b"].map((letter) => memory.open(actorId(letter.repeat(32)))) as [
    MemoryStore,
    Store,
  ];
  commit(member, t0, ["insert", "kv", { k: "a", v: 1 }]);
  pull(away, member);
  commit(away, t0 + 1, ["update", "kv", { k: "a" }, { v: 2 }]);
  member.keepCollection({
    era: 1,
    stable: heldBy(member).ranges(),
    members: [],
    free: true,
    agreed: null,
  });
  const falsified = member.copy(t0, schema, true);
  falsified.adopt(actorId("c".repeat(32)));
  expect(carryOver(away, falsified, t0 + 2).versions).toEqual([]);
  expect([...falsified.rows("kv")]).toEqual([]);
  pull(member, falsified);
  expect([...member.rows("kv")]).toEqual([["a", 2]]);
});
