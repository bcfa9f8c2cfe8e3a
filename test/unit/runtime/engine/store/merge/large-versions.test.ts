import { expect, onTestFinished, test } from "vitest";
import { limitDeadBuffers } from "../../../../../../runtime/base/process/dead-buffers.ts";
import { RowBatch } from "../../../../../../runtime/engine/store/merge/row-batch.ts";
import { sql, storeMaker, t0 } from "../stores.ts";

const schema = ["CREATE TABLE kv (k INTEGER PRIMARY KEY, v)"];
const make = storeMaker();
const MiB = 2 ** 20;

test("BK41: 64 MiB of rows are inserted and deleted with less than half of that in buffers", () => {
  const [from, to] = [make("a", schema), make("b", schema)];
  const count = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 512)";
  limitDeadBuffers(6 * MiB);
  const flush = Reflect.get(RowBatch.prototype, "flush");
  let [least, grown] = [Infinity, 0];
  const measure = (): void => {
    const { arrayBuffers } = process.memoryUsage();
    least = Math.min(least, arrayBuffers);
    grown = Math.max(grown, arrayBuffers - least);
  };
  // Not a spy, which would keep every batch alive.
  RowBatch.prototype.flush = function (this: RowBatch) {
    measure();
    flush.call(this);
  };
  onTestFinished(() => {
    RowBatch.prototype.flush = flush;
    limitDeadBuffers(Infinity);
  });
  for (const write of [
    `${count} INSERT INTO kv SELECT i, zeroblob(131072) FROM s`,
    "DELETE FROM kv",
  ]) {
    const chunks = sql(from, write);
    least = Infinity;
    for (const chunk of chunks) {
      measure();
      to.receive(t0, [chunk], []);
    }
    expect(to.summary()).toEqual(from.summary());
    expect(grown / MiB).toBeLessThan(32);
  }
  expect(to.check()).toEqual([]);
});
