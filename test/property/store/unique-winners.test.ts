/** Which rows keep their unique values, compared with a model, however the versions are grouped into merges. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import type { Chunk } from "../../../core/node/store.ts";
import { asLongMerge } from "../../../runtime/engine/store/merge/long-merge.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { t0 } from "../../contract/actors.ts";
import { deep } from "../../depth.ts";
import { anyThresholds } from "../arbitraries.ts";

const actors = ["a", "b", "c", "d", "e"];
const value = fc.nat(3);
const writes = fc.array(
  fc.record({
    actor: fc.nat(actors.length - 1),
    slot: fc.nat(2),
    kind: fc.constantFrom("insert", "insert", "x", "y", "delete"),
    x: value,
    y: value,
    /** When the version arrives, and in which merge. */
    turn: fc.nat(20),
    merge: fc.nat(3),
  }),
  { minLength: 10, maxLength: 40 },
);
const indexes = fc.constantFrom(["x"], ["x + 0"], ["x", "y"], ["x + 0", "y"]);

type Write = (typeof writes extends fc.Arbitrary<infer T> ? T : never)[number];
type ModelRow = readonly [key: number, x: number, y: number];

function statementOf({ kind, x, y }: Write, key: number): string {
  if (kind === "insert") return `INSERT INTO t VALUES (${key}, ${x}, ${y})`;
  if (kind === "delete") return `DELETE FROM t WHERE k = ${key}`;
  return `UPDATE t SET ${kind} = ${x} WHERE k = ${key} AND ${kind} <> ${x}`;
}

/** @param ranked the rows in the order in which their unique columns were last written */
function winners(ranked: readonly ModelRow[], isYUnique: boolean): ModelRow[] {
  const kept: ModelRow[] = [];
  for (const row of ranked) {
    const isTaken = kept.some(([, x, y]) => x === row[1] || (isYUnique && y === row[2]));
    if (!isTaken) kept.push(row);
  }
  return kept.sort(([a], [b]) => a - b);
}

test("CR15: the earliest row keeps a unique value, in short merges and in long ones", () => {
  fc.assert(
    fc.property(writes, indexes, fc.boolean(), anyThresholds, (all, terms, isLong, thresholds) => {
      const schema = [
        "CREATE TABLE t (k INTEGER PRIMARY KEY, x INTEGER DEFAULT 0, y INTEGER DEFAULT 0)",
        ...terms.map((term, i) => `CREATE UNIQUE INDEX u${i} ON t (${term})`),
      ];
      const open = (letter: string) =>
        new SqliteStore({
          path: ":memory:",
          actor: actorId(letter.repeat(32)),
          schema,
          thresholds,
        });
      const [stores, reader] = [actors.map(open), open("f")];
      const isYUnique = terms.length > 1;
      const ranks = new Map<number, number>();
      const sent: (Write & { chunks: readonly Chunk[] })[] = [];
      try {
        for (const [at, write] of all.entries()) {
          // Each actor has keys of its own, so its table shows the final values of its rows.
          const key = 10 * write.actor + write.slot;
          const outcome = (stores[write.actor] as SqliteStore).transact(t0 + at, (transaction) => {
            transaction.run(statementOf(write, key), []);
          });
          if (outcome.type === "failed" || outcome.chunks.length === 0) continue;
          if (write.kind !== "y" || isYUnique) ranks.set(key, at);
          sent.push({ ...write, chunks: outcome.chunks });
        }
        sent.sort((a, b) => a.turn - b.turn);
        for (const group of Map.groupBy(sent, ({ merge }) => merge).values()) {
          const versions = group.map(({ chunks }) => chunks);
          const receive = (chunks: readonly Chunk[]) => reader.receive(t0 + all.length, chunks, []);
          if (isLong) asLongMerge(reader.engine, () => versions.map(receive));
          else receive(versions.flat());
        }
        const rows = stores.flatMap((store) => [...store.rows("t")] as unknown as ModelRow[]);
        rows.sort(([a], [b]) => (ranks.get(a) as number) - (ranks.get(b) as number));
        const shown = reader.engine.db.prepare("SELECT * FROM t ORDER BY k").raw().all();
        expect(shown).toEqual(winners(rows, isYUnique));
        expect(reader.check()).toEqual([]);
        // A reason would call a row invalid that has only lost a conflict.
        expect(reader.engine.db.prepare("SELECT * FROM patina_reason").all()).toEqual([]);
      } finally {
        for (const store of [...stores, reader]) store.close();
      }
    }),
    { numRuns: deep(11) },
  );
});
