import { expect, onTestFinished, test } from "vitest";
import { actorId, address } from "../../../../../../core/base/ids.ts";
import { NumberPool } from "../../../../../../runtime/engine/store/sequences/number-pool.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { sql, sync } from "../stores.ts";

function open(letter: string) {
  const actor = actorId(letter.repeat(32));
  const schema = ["CREATE TABLE t (id SERIAL PRIMARY KEY, v NOT NULL UNIQUE)"];
  const node = new NodeStore({ path: ":memory:", actor, schema }, () => {});
  onTestFinished(() => node.sqlite.close());
  const { db, numbers } = node.sqlite.engine;
  return { node, numbers, stored: () => new NumberPool(db, () => actor).ranges };
}

test("SQ01: a number stays used in the file although its transaction has rolled back", () => {
  const { node, stored } = open("a");
  const statements = [["INSERT INTO t (v) VALUES (1), (NULL)", []]] as const;
  const { results } = node.groups.run(0, 1, [{ statements, deadlineMs: null, key: null }]);
  expect(results[0]?.type).toBe("failed");
  expect([stored().used.has(1), stored().spare.has(1)]).toEqual([true, false]);
});

test("SQ06: a rebuilt file keeps the votes and the roster of the former one, but not its numbers", () => {
  const [former, rebuilt] = [open("a"), open("b")];
  former.numbers.ranges.gain([1, 100]);
  former.numbers.ranges.enrol([address("peer")]);
  rebuilt.numbers.inherit(former.numbers);
  expect(rebuilt.stored().toSave()).toMatchObject({
    granted: [[1, 100]],
    roster: ["peer"],
    spare: [],
  });
});

test("a peer's setval is not reported as a schema change, although rows stand aside", () => {
  const [a, b] = [open("a").node, open("b").node];
  for (const [i, { sqlite }] of [a, b].entries()) sql(sqlite, `INSERT INTO t VALUES (${i}, 0)`);
  sql(a.sqlite, "SELECT setval('t_id_seq', 5)");
  sync(a.sqlite, b.sqlite);
  expect(b.info().conflicts).toBe(1);
  expect(b.takeFollowed()?.news).toEqual([]);
});
