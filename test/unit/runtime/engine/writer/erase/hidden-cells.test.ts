/** A purge overwrites the cells that a row with several generations does not show. */
import { expect, onTestFinished, test, vi } from "vitest";
import { nodeId } from "../../../../../../core/base/ids.ts";
import { installPolicies } from "../../../../../../core/crdt/custom-policy.ts";
import { generationsOf } from "../../../../../../core/crdt/slots.ts";
import type { PurgeState } from "../../../../../../core/node/purge-state.ts";
import type { Chunk } from "../../../../../../core/node/store.ts";
import { HiddenCells } from "../../../../../../runtime/engine/writer/erase/hidden-cells.ts";
import { readRows } from "../../../../../../runtime/engine/store/migration/copy-writer.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import type { TablePlan } from "../../../../../../runtime/engine/store/tables/table-plan.ts";
import { createRng, pick } from "../../../../../../sim/kernel/rng.ts";
import { ask, beginEra, fullState, storeMaker, sync, t0 } from "../../store/stores.ts";

const open = storeMaker();
const depth = Number(process.env["PATINA_TEST_DEPTH"] ?? 1);
const plain = "CREATE TABLE t (k TEXT PRIMARY KEY NOT NULL, v TEXT)";

function cluster(schema: string): [SqliteStore, SqliteStore, SqliteStore] {
  const one = (letter: string) => open(letter, [schema], { node: nodeId(letter.repeat(32)) });
  return [one("a"), one("b"), one("c")];
}

function meet(stores: readonly SqliteStore[]): void {
  for (const from of stores) for (const to of stores) if (from !== to) sync(from, to);
}

function run(store: SqliteStore, wallMs: number, text: string): void {
  expect(store.commitSql(wallMs, [text]).type).toBe("committed");
}

function round(stores: readonly SqliteStore[], more: Partial<PurgeState> = {}): void {
  meet(stores);
  beginEra(...stores);
  for (const store of stores) {
    store.keepCollection({ ...store.collection, ...more });
    while (store.forgetDead(50));
  }
}

/** @returns how many chunks the store wrote, and what it keeps or waits for */
function erase(store: SqliteStore, hidden = new HiddenCells(store), steps = hidden.erase()) {
  let written = 0;
  for (let step = steps.next(); step.done !== true; step = steps.next()) {
    if (step.value !== null) return { written, waits: step.value };
    const outcome = hidden.isDue ? hidden.write(t0) : null;
    if (outcome?.type === "committed") written += outcome.chunks.length;
  }
  return { written, kept: hidden.kept };
}

function generationsIn(store: SqliteStore, k: string) {
  const [row] = readRows(store.engine, store.engine.plans.get("t") as TablePlan, [[k]]);
  return row === undefined ? [] : generationsOf(row);
}

const valuesIn = (store: SqliteStore) => generationsIn(store, "k").map(({ values }) => values[0]);

/** Three generations of one row, of which an update has cleared the last. */
function cleared(): [SqliteStore, SqliteStore, SqliteStore] {
  const stores = cluster(plain);
  stores.forEach((store, i) => run(store, t0 + 10 * i, `INSERT INTO t VALUES ('k', 'old ${i}')`));
  meet(stores);
  run(stores[0], t0 + 100, "UPDATE t SET v = NULL");
  return stores;
}

test("CR41: one version replaces the hidden cells, and nobody can tell from the row", () => {
  const stores = cleared();
  const [a, b] = stores;
  round(stores);
  const origins = b.origins("t", ["k"]);
  const changes: unknown[] = [];
  b.onChanges((tables) => changes.push(...tables));
  expect(erase(a)).toEqual({ written: 1, kept: [] });
  meet(stores);
  expect(valuesIn(b)).toEqual([null, null, null]);
  expect(b.origins("t", ["k"])).toEqual(origins);
  expect(changes).toEqual([]);
  round(stores);
  expect(erase(a).written).toBe(0);
  expect(a.engine.severalGenerations.get("t")?.size).toBe(0);
});

test.each([
  ["k INTEGER, v TEXT, PRIMARY KEY (k))", "9007199254740993"],
  ["k REAL NOT NULL, v TEXT, PRIMARY KEY (k))", "2"],
  ["k BLOB NOT NULL, v TEXT, PRIMARY KEY (k)) WITHOUT ROWID", "x'00ff'"],
  ["k TEXT NOT NULL, v TEXT, j INTEGER NOT NULL DEFAULT 1, PRIMARY KEY (j, k))", "'k'"],
])("CR41: the row is found again by its key: (%s", (definition, key) => {
  const stores = cluster(`CREATE TABLE t (${definition}`);
  for (const store of stores) run(store, t0, `INSERT INTO t (k, v) VALUES (${key}, 'same')`);
  for (const [i, v] of ["first", "second"].entries()) {
    meet(stores);
    run(stores[0], t0 + 100 * (i + 1), `UPDATE t SET v = '${v}'`);
    round(stores);
    for (const store of stores) expect(erase(store)).toEqual({ written: 1, kept: [] });
  }
});

test("CT46: a member waits for the first one, and writes if that stays silent", () => {
  let seconds = 0;
  const spy = vi.spyOn(process, "hrtime").mockImplementation(() => [seconds, 0]);
  onTestFinished(() => spy.mockRestore());
  const stores = cleared();
  round(stores, {
    members: stores.map((one) => ({ address: one.actor as never, nodeId: one.nodeId })),
  });
  const [b, c] = stores.slice(1).map((store) => {
    const hidden = new HiddenCells(store);
    const steps = hidden.erase();
    return () => erase(store, hidden, steps);
  });
  const waiting = { written: 0, waits: expect.stringContaining("waits for another member") };
  expect([b?.(), c?.()]).toEqual([waiting, waiting]);
  seconds = 5;
  expect([b?.(), c?.()]).toEqual([{ written: 1, kept: [] }, waiting]);
  meet(stores);
  expect(c?.()).toEqual({ written: 0, kept: [] });
});

test("CT46: a row that is written all the time holds nothing up, and is erased all the same", () => {
  const stores = cleared();
  const [a] = stores;
  round(stores);
  const hidden = new HiddenCells(a);
  let steps = 0;
  run(a, t0 + 200, "UPDATE t SET v = 'new'");
  for (const waits of hidden.erase()) {
    expect([waits, ++steps < 5]).toEqual([null, true]);
    if (hidden.isDue) hidden.write(t0);
    run(a, t0 + 200 + steps, `UPDATE t SET v = 'new ${steps}'`);
  }
  expect(JSON.stringify(valuesIn(a))).not.toContain("old");
});

test("CT46: the cells stay for an absent member, and go in a round that lacks nobody", () => {
  const stores = cleared();
  round(stores, { hasAbsentees: true });
  expect(erase(stores[0])).toEqual({
    written: 0,
    kept: [expect.stringContaining("1 concurrently inserted row of t")],
  });
  expect(valuesIn(stores[0])).toEqual(["old 0", "old 1", null]);
  round(stores);
  expect(erase(stores[0])).toEqual({ written: 1, kept: [] });
});

test("CR41: a cell stays if only a timestamp that clients can still get would replace it", () => {
  const stores = cluster(plain);
  const aheadMs = Date.now() + 86_400_000;
  stores.forEach((store, i) => run(store, aheadMs, `INSERT INTO t VALUES ('k', 'old ${i}')`));
  round(stores);
  expect(erase(stores[0])).toEqual({
    written: 0,
    kept: [expect.stringMatching(/delete the rows$/)],
  });
});

const mixed = `CREATE TABLE t (k TEXT PRIMARY KEY NOT NULL, v TEXT, u INTEGER UNIQUE, hi INTEGER MAX, lo INTEGER MIN,
  letters TEXT /* patina: merge letters */, n INTEGER COUNTER NOT NULL DEFAULT 0)`;

test.each(Array.from({ length: 4 * depth }, (_, i) => i))(
  "CR41: rows end as without the overwrites, whatever writes race with them (seed %i)",
  (seed) => {
    const join = (a: string, b: string): string => [...new Set(a + b)].sort().join("");
    installPolicies({ letters: { join, version: "1" } });
    const rng = createRng(`hidden ${seed}`);
    const stores = cluster(mixed);
    // It gets only what clients write.
    const witness = open("d", [mixed]);
    const given: (readonly Chunk[])[] = [];
    let wallMs = t0;
    const write = (store: SqliteStore): void => {
      const [k, n] = [`'${rng.below(4)}'`, rng.below(50)];
      const row = `(${k}, 'v${n}', ${n % 9}, ${n}, ${n}, '${pick(rng, "abcdefg".split(""))}', ${n})`;
      const set = pick(rng, [
        `v = 'w${n}'`,
        `u = ${n % 9}`,
        `hi = ${n}`,
        `lo = ${n}`,
        "letters = 'z'",
        "n = n + 1",
      ]);
      const update = `UPDATE t SET ${set} WHERE k = ${k}`;
      const rare = pick(rng, [`DELETE FROM t WHERE k = ${k}`, update]);
      const text = pick(rng, [
        `INSERT INTO t VALUES ${row}`,
        `INSERT INTO t VALUES ${row}`,
        update,
        rare,
      ]);
      // Many timestamps are equal, or in one millisecond.
      const outcome = store.commitSql((wallMs += pick(rng, [0, 0, 0, 1, 5])), [text]);
      if (outcome.type === "committed") given.push(outcome.chunks);
    };
    let written = 0;
    for (let era = 0; era < 8; era++) {
      for (let i = 0; i < 15; i++) write(pick(rng, stores));
      round(stores);
      wallMs += 2;
      for (let i = 0; i < 3; i++) write(pick(rng, stores));
      for (const store of stores.slice(rng.below(3))) written += erase(store).written;
    }
    round(stores);
    erase(stores[0]);
    round(stores);
    expect(written).toBeGreaterThan(0);
    for (const chunks of given) witness.receive(wallMs, chunks, []);
    const all =
      "SELECT * FROM t UNION ALL SELECT k, v, u, hi, lo, letters, n FROM patina_aside_t ORDER BY k";
    for (const store of stores) {
      expect(erase(store)).toEqual({ written: 0, kept: [] });
      expect(store.check()).toEqual([]);
      expect(fullState(store)).toEqual(fullState(stores[0]));
      expect(store.engine.db.prepare(all).raw().all()).toEqual(
        witness.engine.db.prepare(all).raw().all(),
      );
      expect(ask(store, "SELECT k FROM t ORDER BY k")).toEqual(
        ask(witness, "SELECT k FROM t ORDER BY k"),
      );
      for (const k of "0123")
        expect(
          new Set(generationsIn(store, k).map(({ values }) => JSON.stringify(values.slice(0, -1))))
            .size,
        ).toBeLessThan(2);
    }
  },
);
