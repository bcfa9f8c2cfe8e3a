/** Applying left-out writes that several nodes list. */
import { expect, onTestFinished, test, vi } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import type { Chunk } from "../../../../../../core/node/store.ts";
import { abandonedWrites } from "../../../../../../core/order/abandoned.ts";
import type { LeftOutOptions } from "../../../../../../runtime/engine/service/operator-command.ts";
import { addLeftOut } from "../../../../../../runtime/engine/store/database/left-out-table.ts";
import { EngineTables } from "../../../../../../runtime/engine/store/merge/table-view.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { ask } from "../../store/stores.ts";
import { FileNode } from "../rebuild/returning-nodes.ts";

const schema = "CREATE TABLE t (k INT PRIMARY KEY, v TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0)";
const strict = { recreated: false, overwrite: false, absent: false };

function open(letter: string, path = ":memory:"): NodeStore {
  const node = new NodeStore(
    { path, actor: actorId(letter.repeat(32)), schema: [schema] },
    () => {},
  );
  onTestFinished(() => node.sqlite.close());
  return node;
}

function send(
  from: { versions: readonly { chunks: readonly Chunk[] }[] },
  ...to: NodeStore[]
): void {
  const chunks = from.versions.flatMap((version) => version.chunks);
  for (const { sqlite } of to) sqlite.receive(Date.now(), chunks, []);
}

/** Two members that have row 1, and a third whose later writes they list. */
function cluster() {
  const [a, b, lost] = ["a", "b", "c"].map((name) => open(name)) as [
    NodeStore,
    NodeStore,
    NodeStore,
  ];
  let nowMs = Date.now() - 5000;
  const write = ({ sqlite }: NodeStore, sql: string): readonly Chunk[] => {
    const outcome = sqlite.commitSql((nowMs += 10), [sql]);
    if (outcome.type === "failed") throw new Error(outcome.error);
    return outcome.chunks;
  };
  send({ versions: [{ chunks: write(a, "INSERT INTO t VALUES (1, 'first', 0)") }] }, b, lost);
  const leaveOut = (...statements: string[]): void => {
    const chunks = statements.flatMap((sql) => write(lost, sql));
    for (const { engine } of [a.sqlite, b.sqlite]) {
      const entries = chunks.flatMap((one) =>
        abandonedWrites(new EngineTables(engine), one, nowMs),
      );
      addLeftOut(engine.statements, entries);
    }
  };
  return { a, b, write, leaveOut };
}

const listed = ({ sqlite }: NodeStore) =>
  ask(sqlite, "SELECT id FROM patina_left_out").flat() as number[];
const rows = ({ sqlite }: NodeStore, table = "t") =>
  ask(sqlite, `SELECT * FROM ${table} ORDER BY 1`);
const applyAll = (node: NodeStore, options: Partial<LeftOutOptions> = {}) =>
  node.applyLeftOut(listed(node), { ...strict, ...options });
const change = (node: NodeStore, text: string) =>
  node.changeSchema([{ name: "schema.sql", text }], { destructive: true });

test("CT29: what one node has applied, another neither applies nor keeps in its list", () => {
  const { a, b, leaveOut } = cluster();
  leaveOut(
    "INSERT INTO t VALUES (2, 'new', 0)",
    "UPDATE t SET v = 'newer' WHERE k = 2",
    "UPDATE t SET n = n + 3 WHERE k = 1",
    "UPDATE t SET n = n + 4 WHERE k = 1",
  );
  send(a.applyLeftOut([1, 3], strict), b);
  const second = applyAll(b);
  send(second, a);
  a.carry();
  expect(second.news).toEqual([]);
  for (const node of [a, b]) {
    expect(rows(node)).toEqual([
      [1, "first", 7],
      [2, "newer", 0],
    ]);
    // The records are no schema of the cluster, which would override the files.
    expect([listed(node), node.sqlite.cluster.rows(), node.sqlite.check()]).toEqual([[], [], []]);
  }
});

test("CT29: a write that was applied before a crash is recorded afterwards", () => {
  const { a, b, leaveOut } = cluster();
  leaveOut("UPDATE t SET n = n + 3");
  vi.spyOn(a.sqlite.schemaChanges.own, "writeApplied").mockImplementationOnce(() => {
    throw new Error("crash");
  });
  expect(() => applyAll(a)).toThrow("crash");
  a.carry();
  const { chunks } = a.sqlite.serve([{ actor: a.sqlite.actor, from: 2, to: 3 }], Infinity);
  send({ versions: [{ chunks }] }, b);
  applyAll(b);
  expect(rows(b)).toEqual([[1, "first", 3]]);
});

test("CT29: two rebuilt nodes that list 12 and 15 of the same increments add 15", async () => {
  const [centre, one, two] = [0, 1, 2].map(() => new FileNode([schema])) as [
    FileNode,
    FileNode,
    FileNode,
  ];
  centre.write("INSERT INTO t VALUES (1, 'first', 0), (2, 'gone', 0)");
  // After a change of the key, a rebuild writes all again, and lists the increments.
  const spare = "CREATE TABLE spare (a INT NOT NULL, b INT NOT NULL, PRIMARY KEY (a))";
  centre.alter([schema, spare]);
  for (const node of [one, two]) node.pull(centre);
  two.write("UPDATE t SET n = n + 12 WHERE k = 1");
  one.pull(two);
  two.write("UPDATE t SET n = n + 3 WHERE k = 1");
  for (const node of [one, two]) node.alter([schema, spare.replace("(a)", "(a, b)")]);
  centre.write("DELETE FROM t WHERE k = 2");
  centre.collect();
  const nodes: NodeStore[] = [];
  for (const node of [one, two]) {
    await node.rebuildFrom(centre);
    node.store.close();
    nodes.push(open("d", node.path));
  }
  const [a, b] = nodes as [NodeStore, NodeStore];
  const sql = `SELECT "values" FROM patina_left_out WHERE action = 'add'`;
  const amounts = nodes.map(({ sqlite }) => ask(sqlite, sql));
  expect(amounts.flat(2)).toEqual(['{"n":12}', '{"n":15}']);
  send(applyAll(a), b);
  applyAll(b);
  expect(rows(b)).toEqual([[1, "first", 15]]);
});

test.each([
  ["UPDATE t SET v = 'old'", "UPDATE t SET v = 'later'", "t.v was written later", [[1, "old", 0]]],
  ["DELETE FROM t", "UPDATE t SET v = 'later'", "the row was written later", []],
  ["REPLACE INTO t VALUES (1, 'old', 0)", "DELETE FROM t", "was deleted", [[1, "old", 0]]],
  ["UPDATE t SET n = n + 1", "UPDATE t SET n = counter_reset(5)", "t.n was", [[1, "first", 6]]],
])("CT30: %s is applied after %s only if that is allowed", (earlier, later, why, result) => {
  const { a, write, leaveOut } = cluster();
  leaveOut(earlier);
  write(a, later);
  const before = rows(a);
  expect(applyAll(a).news).toEqual([expect.stringMatching(`${why}.* --allow-overwrite$`)]);
  expect(rows(a)).toEqual(before);
  expect([applyAll(a, { overwrite: true }).news, rows(a)]).toEqual([[], result]);
});

test("CT30: a later write to another column is no obstacle, and renames are followed", () => {
  const { a, write, leaveOut } = cluster();
  leaveOut("UPDATE t SET v = 'left out'");
  write(a, "UPDATE t SET n = n + 1");
  change(
    a,
    schema.replace("t (", "u /* patina: was t */ (").replace("v ", "w /* patina: was v */ "),
  );
  expect([applyAll(a).news, rows(a, "u")]).toEqual([[], [[1, "left out", 1]]]);
});

test.each([
  ["table t", "CREATE TABLE other (k INT PRIMARY KEY)", true],
  ["table t", "CREATE TABLE other (k INT PRIMARY KEY)", false],
  ["column t.v", schema.replace("v TEXT, ", ""), true],
])(
  "CT30: %s that is recreated after the entry was listed (%s, ids known: %s)",
  (what, between, isKnown) => {
    const { a, leaveOut } = cluster();
    leaveOut("INSERT INTO t VALUES (2, 'left out', 0)");
    if (!isKnown) a.sqlite.engine.db.exec("DELETE FROM patina_left_out_source");
    for (const text of [between, schema]) change(a, text);
    expect(applyAll(a).news).toEqual([
      expect.stringMatching(`${what} was dropped.* --allow-recreated$`),
    ]);
    expect(applyAll(a, { recreated: true }).news).toEqual([]);
    expect(ask(a.sqlite, "SELECT v FROM t WHERE k = 2")).toEqual([["left out"]]);
  },
);

test("CT29: entries without ids, as earlier releases stored them, are applied once too", () => {
  const { a, b, leaveOut } = cluster();
  leaveOut("UPDATE t SET v = 'left out', n = n + 3");
  for (const { sqlite } of [a, b]) sqlite.engine.db.exec("DELETE FROM patina_left_out_source");
  send(applyAll(a), b);
  expect([applyAll(b).news, rows(b)]).toEqual([[], [[1, "left out", 3]]]);
});
