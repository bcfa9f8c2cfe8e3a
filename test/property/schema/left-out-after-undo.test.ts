/** One node writes while it is away. Another drops the table or some columns, and the drop is undone. */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { NodeStore } from "../../../runtime/engine/writer/process/node-store.ts";
import { installSnapshot } from "../../../runtime/engine/writer/rebuild/install-snapshot.ts";
import { deep } from "../../depth.ts";
import { testFolder } from "../../support/folders.ts";
import { undoNext } from "../../support/undo-next.ts";
import { ask, collect, sql, sync } from "../../unit/runtime/engine/store/stores.ts";

const counter = "INTEGER COUNTER NOT NULL DEFAULT 0";
const whole = `CREATE TABLE t (k INTEGER PRIMARY KEY, v TEXT, n ${counter}, m ${counter});`;
const drops = { table: "", columns: `CREATE TABLE t (k INTEGER PRIMARY KEY, m ${counter});` };
const kinds = ["table", "columns"] as const;

const opened = new Set<NodeStore>();

function open(letter: string, path = ":memory:"): NodeStore {
  const actor = actorId(letter.repeat(32));
  const node = new NodeStore({ path, actor, schema: [], synchronous: "off" }, () => {});
  opened.add(node);
  onTestFinished(() => close(node));
  return node;
}

function close(node: NodeStore): void {
  if (opened.delete(node)) node.sqlite.close();
}

function change(node: NodeStore, text: string): void {
  const sources = [{ name: "s.sql", text: `CREATE TABLE z (id INTEGER PRIMARY KEY);${text}` }];
  node.changeSchema(sources, { destructive: true });
}

function meet(a: NodeStore, b: NodeStore): void {
  do {
    sync(a.sqlite, b.sqlite, Date.now());
    sync(b.sqlite, a.sqlite, Date.now());
  } while (a.carry().length + b.carry().length > 0);
}

/** The cluster has counted 4 of the absent node's increments. */
function cluster(path?: string) {
  const [stayer, away] = [open("a"), open("c", path)];
  change(stayer, whole);
  sql(stayer.sqlite, "INSERT INTO t VALUES (1, 'a', 6, 0), (2, 'a', 0, 0)");
  meet(stayer, away);
  sql(away.sqlite, "UPDATE t SET n = n + 4, m = m + 4 WHERE k = 1");
  meet(stayer, away);
  return { stayer, away };
}

const rows = ({ sqlite }: NodeStore) => ask(sqlite, "SELECT k, v, n, m FROM t ORDER BY k");
const listed = ({ sqlite }: NodeStore) =>
  ask(sqlite, `SELECT action || ' ' || "values" || ' ' || reason FROM patina_left_out`).flat();
const undo = (node: NodeStore) => undoNext(node, { destructive: true });
const addToN = (amount: number) => `UPDATE t SET n = n + ${amount} WHERE k = 1`;

function applyAll(node: NodeStore, options = {}): readonly string[] {
  const ids = ask(node.sqlite, "SELECT id FROM patina_left_out").flat() as number[];
  return node.applyLeftOut(ids, { recreated: false, overwrite: false, absent: false, ...options })
    .news;
}

const [key, amount] = [fc.integer({ min: 1, max: 3 }), fc.integer({ min: 1, max: 9 })];
const write = fc
  .tuple(key, amount)
  .chain(([k, by]) =>
    fc.constantFrom(
      `UPDATE t SET n = n + ${by} WHERE k = ${k}`,
      `UPDATE t SET n = n - ${by}, m = m + ${by}, v = 'v${by}' WHERE k = ${k}`,
      `UPDATE t SET n = counter_reset(${by}) WHERE k = ${k}`,
      `INSERT INTO t VALUES (${k}, 'new', ${by}, 0) ON CONFLICT DO UPDATE SET n = n + ${by}`,
      `INSERT OR IGNORE INTO t (k) VALUES (${k})`,
    ),
  );

test.each(
  kinds.flatMap((kind) => ["before", "after", "rebuilt"].map((how) => [kind, how] as const)),
)(
  "CT31: the undo and the list together give each write once (%s, returns: %s)",
  async (kind, how) => {
    const folder = testFolder();
    await fc.assert(
      fc.asyncProperty(fc.array(write, { minLength: 1, maxLength: 6 }), async (writes) => {
        const path = join(mkdtempSync(join(folder, "run-")), "away.db");
        const { stayer, away: first } = cluster(path);
        let away = first;
        change(stayer, drops[kind]);
        for (const one of writes) sql(away.sqlite, one);
        const expected = rows(away);
        if (how === "before") meet(stayer, away);
        undo(stayer);
        if (how === "rebuilt") {
          collect(stayer.sqlite);
          close(away);
          stayer.sqlite.file.backupTo(`${path}.snapshot`);
          await installSnapshot(path, `${path}.snapshot`, null);
          away = open("c", path);
        }
        meet(stayer, away);
        for (const entry of listed(away)) expect(entry).toMatch(/^add .* schema changed$/);
        // Later increments are neither an obstacle nor a substitute.
        for (const { sqlite } of [stayer, away]) sql(sqlite, "UPDATE t SET n = n + 100");
        meet(stayer, away);
        expect(applyAll(away)).toEqual([]);
        meet(stayer, away);
        sql(stayer.sqlite, "UPDATE t SET n = n - 200");
        expect([rows(stayer), listed(away)]).toEqual([expected, []]);
        for (const node of [stayer, away]) close(node);
      }),
      { numRuns: deep(8) },
    );
  },
);

test.each([
  [3, [], 18],
  [0, ['add {"n":8} not converted'], 15],
])("CT31: increments that the undoing node had are not added again (%i)", (seen, entries, n) => {
  const { stayer, away } = cluster();
  const third = open("b");
  meet(stayer, third);
  change(stayer, drops.table);
  sql(away.sqlite, addToN(5));
  if (seen > 0) sql(away.sqlite, addToN(seen));
  meet(away, third);
  if (seen === 0) sql(away.sqlite, addToN(3));
  meet(stayer, third);
  undoNext(third, { destructive: true, incomplete: true });
  meet(third, away);
  expect(listed(away)).toEqual(entries);
  applyAll(away, { overwrite: true, recreated: true });
  expect(rows(away)[0]).toEqual([1, "a", n, 4]);
});

test("CT31: a recreated counter gets the increments, and a counter that was kept gets nothing", () => {
  const { stayer, away } = cluster();
  for (const text of [drops.columns, whole]) change(stayer, text);
  sql(away.sqlite, addToN(5), "UPDATE t SET n = n + 3, m = m + 1, v = 'late' WHERE k = 1");
  sql(stayer.sqlite, "UPDATE t SET n = n + 100, m = m + 100");
  meet(stayer, away);
  expect(listed(away)).toEqual(['write {"v":"late"} schema changed', 'add {"n":8} schema changed']);
  expect(applyAll(away)).toEqual(
    ["v", "n"].map((name) => expect.stringContaining(`column t.${name} was dropped`)),
  );
  expect(applyAll(away, { recreated: true, overwrite: true })).toEqual([]);
  expect(rows(away)[0]).toEqual([1, "late", 108, 105]);
});

test("CT31: what the undo could not restore stays in the list, and the refusal says why", () => {
  const { stayer, away } = cluster();
  change(stayer, drops.table);
  sql(away.sqlite, "UPDATE t SET v = 'late'");
  undo(stayer);
  sql(stayer.sqlite, "UPDATE t SET v = 'newest' WHERE k = 1", "DELETE FROM t WHERE k = 2");
  meet(stayer, away);
  const noRow = expect.stringMatching(/no such row in t, .* insert the row and apply/);
  expect(applyAll(away)).toEqual([expect.stringMatching(/t\.v .* --allow-overwrite$/), noRow]);
  expect(applyAll(away, { overwrite: true })).toEqual([noRow]);
  sql(away.sqlite, "INSERT INTO t (k) VALUES (2)");
  expect(applyAll(away, { overwrite: true })).toEqual([]);
  expect(rows(away).map(([, v]) => v)).toEqual(["late", "late"]);
});

test("CT31: an entry of an earlier release does not set a counter to a running total", () => {
  const { stayer, away } = cluster();
  change(stayer, drops.columns);
  undo(stayer);
  meet(stayer, away);
  for (const values of ['{"n":9}', '{"v":"late"}']) {
    const insert = `INSERT INTO patina_left_out VALUES (NULL, 't', '{"k":1}', 'write', ?, NULL, 'schema changed', NULL)`;
    away.sqlite.engine.db.prepare(insert).run(values);
  }
  expect(applyAll(away)).toEqual([
    expect.stringContaining("t.n may be an increment"),
    expect.stringContaining("column t.v was dropped"),
  ]);
});
