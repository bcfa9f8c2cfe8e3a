/** Random transactions are reverted among concurrent writes, and the rows are compared with a model that never ran them. */
import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { deep } from "../depth.ts";
import { RevertCluster, type RevertNode } from "../support/revert-cluster.ts";

const schema = `
  CREATE TABLE apps (id INTEGER PRIMARY KEY, x TEXT, y TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0, name TEXT UNIQUE);
  CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, x TEXT, y TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0,
    app INTEGER NOT NULL REFERENCES apps ON DELETE CASCADE ON UPDATE CASCADE);
  CREATE TABLE totals (id INTEGER PRIMARY KEY, deleted INTEGER COUNTER NOT NULL DEFAULT 0);
  CREATE TRIGGER counting AFTER DELETE ON machines BEGIN UPDATE totals SET deleted = deleted + 1; END;`;
const founding = [
  "INSERT INTO totals (id) VALUES (1)",
  "INSERT INTO apps (id, n, name) VALUES (1, 10, 'one'), (2, 20, 'two')",
  "INSERT INTO machines (id, app, n) VALUES ('m1', 1, 100), ('m2', 2, 200)",
];
const places = [
  ["apps", "1"],
  ["apps", "2"],
  ["machines", "'m1'"],
  ["machines", "'m2'"],
] as const;

const node = fc.nat(2);
/** The node that writes, and how many versions it receives first. */
const timing = { node, receives: fc.constantFrom(0, 0, 1, 3, 100) };

function found(): RevertCluster {
  const cluster = new RevertCluster(schema);
  at(cluster, 0).write("founder", ...founding);
  return cluster;
}

const at = ({ nodes }: RevertCluster, n: number): RevertNode => nodes[n] as RevertNode;

function rowsOf(cluster: RevertCluster) {
  const [first, ...others] = cluster.nodes.map((one) => ({
    apps: one.rows("SELECT * FROM apps ORDER BY id"),
    machines: one.rows("SELECT * FROM machines ORDER BY id"),
    totals: one.rows("SELECT * FROM totals"),
    conflicts: one.rows("SELECT kind, key FROM patina_conflicts ORDER BY 1, 2"),
  }));
  for (const other of others) expect(other).toEqual(first);
  return first;
}

const write = fc.record({
  ...timing,
  isBad: fc.boolean(),
  kind: fc.constantFrom("x", "x", "y", "n", "n", "delete"),
  place: fc.nat(places.length - 1),
  // Few values, so that a later write often assigns the one that the cell has.
  value: fc.integer({ min: 1, max: 3 }),
});
type Write = typeof write extends fc.Arbitrary<infer T> ? T : never;

/** Runs the writes, and those that are not bad on the model too. @returns the ids of the bad ones */
function run(cluster: RevertCluster, model: RevertCluster, writes: readonly Write[]): string[] {
  return writes.flatMap(({ node: n, receives, isBad, kind, place, value }) => {
    const [table, id] = places[place] as (typeof places)[number];
    const set = kind === "n" ? `n = n + ${value}` : `${kind} = 'v${value}'`;
    const sql = `${kind === "delete" ? `DELETE FROM ${table}` : `UPDATE ${table} SET ${set}`} WHERE id = ${id}`;
    if (kind === "delete" && !isBad) return [];
    at(cluster, n).receive(receives);
    const written = at(cluster, n).tryWrite(isBad ? "bad" : "good", sql);
    if (written !== null && !isBad) at(model, 0).write("good", sql);
    return written !== null && isBad ? written.id : [];
  });
}

function foundModel(): RevertCluster {
  const model = new RevertCluster(schema, [""]);
  at(model, 0).write("founder", ...founding);
  return model;
}

test("UN03: the rows are as if the reverted transactions had never run, however many operators revert them", async () => {
  const writes = fc.array(write, { minLength: 4, maxLength: 25 });
  const property = fc.asyncProperty(writes, node, node, fc.boolean(), async (all, a, b, byName) => {
    using model = foundModel();
    using cluster = found();
    const bad = run(cluster, model, all);
    if (bad.length === 0) return;
    const what = byName ? bad : { token: "bad" };
    await Promise.all([at(cluster, a).revert(what), at(cluster, b).revert(what)]);
    expect(rowsOf(cluster)).toEqual(rowsOf(model));
    expect((await at(cluster, b).revert(what)).written).toEqual([]);
    expect(at(cluster, a).store.check()).toEqual([]);
  });
  await fc.assert(property, { numRuns: deep(9) });
});

test("UN02: writes on the other side of a partition survive a revert that has not seen them", async () => {
  const updates = write.filter(({ kind }) => kind !== "delete");
  const writes = fc.array(updates, { minLength: 3, maxLength: 12 });
  const property = fc.asyncProperty(writes, writes, fc.nat(1), async (first, apart, operator) => {
    using model = foundModel();
    using cluster = found();
    const inTurn = first.map((one) => ({
      ...one,
      receives: 100 as const,
      isBad: one.isBad && one.node < 2,
    }));
    const bad = run(cluster, model, inTurn);
    if (bad.length === 0) return;
    cluster.sync();
    cluster.cutOff = at(cluster, 2);
    run(
      cluster,
      model,
      apart.map((one) => ({ ...one, isBad: false })),
    );
    await at(cluster, operator).revert(bad);
    cluster.cutOff = null;
    cluster.sync();
    expect(rowsOf(cluster)).toEqual(rowsOf(model));
  });
  await fc.assert(property, { numRuns: deep(6) });
});

const id = fc.integer({ min: 1, max: 4 });
const anyStatement = fc.oneof(
  fc.tuple(id, id).map(([a, b]) => `INSERT INTO apps (id, n, name) VALUES (${a}, ${b}, 'n${b}')`),
  fc.tuple(id, id).map(([a, b]) => `REPLACE INTO apps (id, n, name) VALUES (${a}, ${b}, 'n${b}')`),
  fc.tuple(id, id).map(([a, b]) => `INSERT INTO machines (id, app) VALUES ('m${a}', ${b})`),
  id.map(
    (a) => `INSERT INTO apps (id, n) VALUES (${a}, 1) ON CONFLICT (id) DO UPDATE SET n = n + 1`,
  ),
  fc.tuple(id, id).map(([a, b]) => `UPDATE apps SET name = 'n${b}' WHERE id = ${a}`),
  fc.tuple(id, id).map(([a, b]) => `UPDATE apps SET id = ${b} WHERE id = ${a}`),
  fc.tuple(id, id).map(([a, b]) => `UPDATE machines SET app = ${b} WHERE id = 'm${a}'`),
  id.map((a) => `UPDATE apps SET x = 'x${a}', n = n + ${a}`),
  id.map((a) => `UPDATE machines SET n = counter_reset(${a})`),
  id.map((a) => `UPDATE machines SET n = n - ${a}`),
  id.map((a) => `DELETE FROM apps WHERE id >= ${a}`),
  id.map((a) => `DELETE FROM machines WHERE id = 'm${a}'`),
);
const anyWrite = fc.record({
  ...timing,
  sql: fc.array(anyStatement, { minLength: 1, maxLength: 2 }),
});
const anyWrites = fc.array(anyWrite, { minLength: 2, maxLength: 12 });

test("UN08: reverting the last transactions gives the rows before them, and reverting that gives the rows after them", async () => {
  const property = fc.asyncProperty(
    anyWrites,
    node,
    fc.boolean(),
    async (writes, n, isOneByOne) => {
      using cluster = found();
      const operator = at(cluster, n);
      const before = rowsOf(cluster);
      const ids = writes.flatMap((one) => {
        const written = at(cluster, one.node).tryWrite("bad", ...one.sql);
        cluster.sync();
        return written?.id ?? [];
      });
      if (ids.length === 0) return;
      const after = rowsOf(cluster);
      const reverts: (readonly string[])[] = [];
      // Each step names the later ones again: a revert leaves no trace in a row that it does not change.
      for (const some of isOneByOne ? ids.map((_, i) => ids.slice(-1 - i)) : [ids])
        reverts.unshift((await operator.revert(some)).written);
      expect(rowsOf(cluster)).toEqual(before);
      const written = reverts.flat();
      if (written.length === 0) return;
      const again = await operator.revert(written);
      expect(rowsOf(cluster)).toEqual(after);
      if (again.written.length > 0) await operator.revert(again.written);
      expect(rowsOf(cluster)).toEqual(before);
    },
  );
  await fc.assert(property, { numRuns: deep(9) });
});

test("UN10: undoing the last of several overlapping reverts gives the rows before it", async () => {
  const episodes = fc.array(fc.tuple(anyWrites, node), { minLength: 2, maxLength: 3 });
  const property = fc.asyncProperty(episodes, async (all) => {
    using cluster = found();
    let [before, written] = [rowsOf(cluster), [] as readonly string[]];
    for (const [writes, operator] of all) {
      for (const one of writes.slice(0, 4)) {
        at(cluster, one.node).tryWrite("bad", ...one.sql);
        cluster.sync();
      }
      before = rowsOf(cluster);
      ({ written } = await at(cluster, operator).revert({ token: "bad" }));
    }
    if (written.length > 0) await at(cluster, 0).revert(written);
    expect(rowsOf(cluster)).toEqual(before);
  });
  await fc.assert(property, { numRuns: deep(25) });
});

test("UN08: each of several accidents is reverted exactly, wherever the examined history begins", async () => {
  const pause = fc.constantFrom(0, 25_000, 40_000, 100_000);
  const writes = fc.array(fc.tuple(anyWrite, pause), { minLength: 1, maxLength: 4 });
  const episode = fc.record({ writes, isBad: fc.nat(3).map((n) => n > 0), operator: node });
  const property = fc.asyncProperty(
    fc.array(episode, { minLength: 2, maxLength: 4 }),
    async (all) => {
      using cluster = found();
      for (const { writes: own, isBad, operator } of all) {
        const before = rowsOf(cluster);
        const ids = own.flatMap(([one, pauseMs]) => {
          const written = at(cluster, one.node).tryWrite("any", ...one.sql);
          cluster.sync();
          vi.setSystemTime(Date.now() + pauseMs);
          return written?.id ?? [];
        });
        if (!isBad || ids.length === 0) continue;
        await at(cluster, operator).revert(ids);
        expect(rowsOf(cluster)).toEqual(before);
        vi.setSystemTime(Date.now() + 30_000);
      }
    },
  );
  await fc.assert(property, { numRuns: deep(9) });
});

test("UN04: whatever is reverted among concurrent writes, the nodes agree, and no constraint is newly broken", async () => {
  const choices = fc.array(fc.boolean(), { minLength: 12 });
  const property = fc.asyncProperty(anyWrites, choices, node, async (writes, isChosen, n) => {
    using cluster = found();
    const ids = writes.flatMap(({ node: by, receives, sql }, i) => {
      at(cluster, by).receive(receives);
      const written = at(cluster, by).tryWrite("any", ...sql);
      return written !== null && isChosen[i] === true ? written.id : [];
    });
    if (ids.length === 0) return;
    cluster.sync();
    const before = rowsOf(cluster);
    const plan = await at(cluster, n).revert(ids, { applies: false });
    expect(rowsOf(cluster)).toEqual(before);
    const done = await at(cluster, n).revert(ids);
    expect({ ...done, applied: false, written: [] }).toEqual(plan);
    const conflicts = rowsOf(cluster)?.conflicts;
    if (before?.conflicts.length === 0) expect(conflicts).toEqual([]);
    for (const { store } of cluster.nodes) expect(store.check()).toEqual([]);
  });
  await fc.assert(property, { numRuns: deep(7) });
});
