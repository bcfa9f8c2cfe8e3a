/** Every cause of a wait has an end. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { peekPush } from "../../../../core/wire/gossip-messages.ts";
import { MemoryStore } from "../../../../sim/store/memory-store.ts";
import { commit } from "../../../contract/actors.ts";
import { actorOf, Cluster, identityOf, schema, startMs } from "../node/cluster.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";

const keys = (cluster: Cluster, n: number) =>
  Array.from(cluster.node(n).store.rows("kv"), ([key]) => key);
const staged = (cluster: Cluster, n: number) => cluster.node(n).store.gate.staged();

/** The versions of an actor that is no member, each of which inserts one row. */
function strangers(count: number) {
  const store = new MemoryStore({ actor: actorOf(30), schema });
  return Array.from({ length: count }, (_, i) =>
    commit(store, startMs, ["insert", "kv", { k: `s${i + 1}` }]),
  );
}

test("OR04: a node that has missed overwritten versions shows its last whole state until it has the next", () => {
  const cluster = new Cluster({ nodes: 2 });
  cluster.put(0, "i0");
  cluster.run(100);
  cluster.cut([0], [1]);
  for (let i = 1; i <= 700; i++) {
    cluster.put(0, `i${i}`);
    cluster.commit(0, ["delete", "kv", { k: `i${i - 1}` }]);
  }
  cluster.run(20_000);
  cluster.node(0).store.checkpoint();
  const seen = new Set<string>();
  cluster.watch = () => void seen.add(JSON.stringify(keys(cluster, 1)));
  cluster.heal();
  cluster.run(20_000);
  expect([...seen]).toEqual(['["i0"]', '["i700"]']);
});

test("OR04: an insert under an older schema waits only for its actor's word", () => {
  const wide = schema.map((sql) => sql.replace("n INTEGER", "n INTEGER, extra TEXT"));
  const cluster = new Cluster({ nodes: 3, fill: (store, n) => n > 0 && store.migrate(0, wide) });
  cluster.run(1000);
  cluster.put(0, "a");
  cluster.run(100);
  expect([keys(cluster, 1), keys(cluster, 2)]).toEqual([["a"], ["a"]]);
});

test("OR06: once a lost actor is forgotten, all members give up the same versions, and purging goes on", () => {
  const survivors = [0, 1, 2];
  const receivers = fc.array(fc.subarray(survivors), { minLength: 2, maxLength: 6 });
  const property = fc.property(receivers, fc.boolean(), (reached, restarts) => {
    const cluster = new Cluster({ nodes: 4, seed: JSON.stringify(reached) });
    const abandoned: number[][] = survivors.map(() => []);
    cluster.watch = ({ n }, effect) => {
      if (effect.type !== "store" || effect.request.type !== "receive") return;
      for (const { from, to } of effect.request.abandoned?.length ? staged(cluster, n) : [])
        for (let version = from; version <= to; version++) abandoned[n]?.push(version);
    };
    cluster.run(1000);
    cluster.loses = ({ from, to, effect }) => {
      if (effect.kind !== "push") return from === 3 && effect.plane === "sync";
      return reached[(peekPush(effect.bytes)?.version ?? 0) - 1]?.includes(to) !== true;
    };
    for (const i of reached.keys()) cluster.put(3, `k${i}`);
    cluster.run(50);
    cluster.node(3).down = true;
    cluster.run(30_000);
    if (restarts) cluster.restart(1);
    cluster.run(10_000);
    expect(abandoned.flat()).toEqual([]);

    cluster.handle(0, { type: "retire", address: identityOf(3).address });
    cluster.run(8000);
    const applied = [...reached, []].findIndex((nodes) => nodes.length === 0);
    const stranded = reached.flatMap((nodes, i) => (i > applied && nodes.length > 0 ? i + 1 : []));
    expect(abandoned).toEqual([stranded, stranded, stranded]);
    for (const n of survivors) expect(keys(cluster, n)).toHaveLength(applied);
    cluster.handle(0, { type: "collect" });
    cluster.run(1000);
    expect(cluster.notices(0, "collected")).toMatchObject([{ why: null }]);
  });
  fc.assert(property, { numRuns: 20, examples: [[[[0], [], [1], [2]], true]] });
});

test.each([2, 3, 4, 5, 6, 7, 9, 10])(
  "OR06: each of %d members gives up, however many actors are lost",
  (survivors) => {
    for (const actors of [1, 2, 3]) {
      const cluster = new Cluster({ nodes: survivors + actors });
      const lost = Array.from({ length: actors }, (_, i) => survivors + i);
      cluster.run(1000);
      cluster.loses = ({ from, effect }) =>
        effect.kind === "push"
          ? peekPush(effect.bytes)?.version === 1
          : from >= survivors && effect.plane === "sync";
      for (const key of ["a", "b"]) {
        for (const n of lost) cluster.put(n, key);
        cluster.run(100);
      }
      for (const n of lost) cluster.node(n).down = true;
      cluster.run(30_000);
      expect(staged(cluster, 0)).toHaveLength(actors);
      // Without the digests of the others, a member depends on its own questions.
      cluster.loses = ({ to, effect }) => to === 0 && effect.kind === "syncDigest";
      for (const n of lost) cluster.handle(0, { type: "retire", address: identityOf(n).address });
      cluster.run(20_000);
      for (let n = 0; n < survivors; n++) expect(staged(cluster, n)).toEqual([]);
    }
  },
);

test("OR06: a version that arrived in part stops counting as a gap when its actor is forgotten", () => {
  const cluster = new Cluster({ nodes: 3 });
  cluster.run(1000);
  cluster.loses = ({ from, effect }) =>
    effect.kind === "push"
      ? peekPush(effect.bytes)?.index !== 0
      : from === 2 && effect.plane === "sync";
  const rows = Array.from({ length: 20 }, (_, i) => ({ k: `k${i}`, v: "x".repeat(4000) }));
  cluster.commit(2, ...rows.map((row) => ["insert", "kv", row] as const));
  cluster.run(50);
  cluster.node(2).down = true;
  cluster.run(30_000);
  const now = { monoMs: 32_000, wallMs: startMs + 32_000 };
  const gaps = () => cluster.node(0).replica.behind(now, identityOf(2).actor);
  expect(gaps()).toBe(1);
  cluster.handle(0, { type: "retire", address: identityOf(2).address });
  cluster.run(950);
  expect(gaps()).toBe(0);
});

test("OR06, RV03: staged versions of a revoked actor are dropped", () => {
  const cluster = new Cluster({ nodes: 2 });
  cluster.cut([0], [1]);
  cluster.put(0, "a");
  cluster.run(10);
  cluster.loses = ({ effect }) => effect.kind !== "push" && effect.plane !== "swim";
  cluster.put(0, "b");
  cluster.run(20);
  expect(staged(cluster, 1)).toHaveLength(1);
  const voided = { has: () => true, among: VersionSet.of.bind(VersionSet) };
  cluster.node(1).replica.guard({ admits: () => true, voided });
  cluster.run(1000);
  expect([staged(cluster, 1), keys(cluster, 1)]).toEqual([[], []]);
});

test("OR07: a gap that an earlier release has left, and that nobody can fill, is taken over", () => {
  const chunks = strangers(4).toSpliced(1, 1).flat();
  const cluster = new Cluster({
    nodes: 3,
    fill: (store, n) => n === 0 && store.receive(startMs, chunks, []),
  });
  cluster.run(1500);
  expect(keys(cluster, 1)).toEqual(["s1"]);
  cluster.run(5000);
  expect(keys(cluster, 1)).toEqual(["s1", "s3", "s4"]);
  expect(cluster.agrees).toBe(true);
});

test("OR07: a peer's gap is not taken over while its actor is alive", () => {
  const cluster = new Cluster({ nodes: 3 });
  // Versions are applied as they come, which leaves a gap such as a file of release 0.4.0 can have.
  cluster.node(1).store.gate.receive = (store, wallMs, { chunks, overwritten }) =>
    store.receive(wallMs, chunks, overwritten);
  cluster.loses = ({ from, effect }) =>
    from === 0 &&
    (effect.kind === "push" ? peekPush(effect.bytes)?.version === 1 : effect.plane === "sync");
  cluster.put(0, "a");
  cluster.put(0, "b");
  cluster.run(60_000);
  expect([keys(cluster, 1), keys(cluster, 2)]).toEqual([["b"], []]);
  cluster.heal();
  cluster.run(20_000);
  expect(keys(cluster, 2)).toEqual(["a", "b"]);
});
