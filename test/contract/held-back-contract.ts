/** Updates stay behind the quarantined insert of their row, also if a wrong clock makes the timestamps mislead. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Chunk, Op, Store } from "../../core/node/store.ts";
import { alice, bob, carol, commit, deliver, dora, link, rows, t0 } from "./actors.ts";
import { opener } from "./opened.ts";
import type { StoreUnderTest } from "./store-contract.ts";

/** An insert if the row is missing. Otherwise an update of `v`, or of a column that is added for it. */
type Write = readonly [actor: 0 | 1 | 2, key: string, column: "v" | "added"];

/** The clock of this actor is an hour ahead. */
const ahead = 0;

const schemaWith = (...columns: string[]) => [
  `CREATE TABLE kv (${["k TEXT NOT NULL PRIMARY KEY", "v", ...columns].join(", ")})`,
  link,
];
const rangeOf = ({ actor, version }: Chunk) => ({ actor, from: version, to: version });
const valuesIn = (store: Store) => rows(store).map((row) => row.slice(0, 2));

export function heldBackContract(tested: StoreUnderTest): void {
  describe("held back", () => {
    const open = opener(tested);

    /** @param asCatchUp whether all versions wait for their actors' first, and are then merged at once (OR04) */
    function expectNoRowBeforeInsert(writes: readonly Write[], asCatchUp: boolean): void {
      const actors = [bob, carol, dora].map((actor) => open(actor, schemaWith("unknown")));
      const write = (actor: Store, wallMs: number, op: Op): readonly Chunk[] => {
        const chunks = commit(actor, wallMs, op);
        for (const other of actors) deliver(other, chunks);
        return chunks;
      };
      const firsts = actors.flatMap((one, a) => write(one, t0, ["insert", "link", { a, b: "" }]));
      const history = writes.flatMap(([n, k, column], i) => {
        const actor = actors[n] as Store;
        const wallMs = t0 + i + (n === ahead ? 3_600_000 : 0);
        if (!rows(actor).some(([key]) => key === k))
          return write(actor, wallMs, ["insert", "kv", { k, unknown: i }]);
        if (column === "added")
          for (const one of actors) one.migrate(t0, schemaWith("unknown", "added"));
        return write(actor, wallMs, ["update", "kv", { k }, { [column]: i }]);
      });

      // It quarantines every insert, for the column that it lacks.
      const store = open(alice, schemaWith("added"));
      if (asCatchUp)
        deliver(store, history, {
          vouched: history.map(rangeOf),
          overwritten: firsts.map(rangeOf),
        });
      else
        for (const one of [...firsts, ...history])
          deliver(store, [one], { vouched: [rangeOf(one)] });
      expect(rows(store)).toEqual([]);
      // Any change of the schema tries the quarantined versions again.
      store.migrate(t0, schemaWith("added", "unrelated"));
      expect(rows(store)).toEqual([]);
      store.migrate(t0, schemaWith("added", "unrelated", "unknown"));
      expect(valuesIn(store)).toEqual(valuesIn(actors[0] as Store));
    }

    describe.each([
      ["one by one", false],
      ["at once", true],
    ])("when versions arrive %s", (_, asCatchUp) => {
      test("OR05: an update stays behind an insert that follows a write with a far timestamp", () => {
        const far: Write[] = [
          [ahead, "a", "v"],
          [1, "a", "v"],
        ];
        expectNoRowBeforeInsert([...far, [1, "b", "v"], [2, "b", "v"]], asCatchUp);
      });

      test("OR05: an update stays behind an insert whose timestamp is later than its own", () => {
        expectNoRowBeforeInsert(
          [
            [ahead, "a", "v"],
            [1, "a", "added"],
          ],
          asCatchUp,
        );
      });
    });

    test("OR05: no named generation appears while its insert is quarantined, whatever the clocks say", () => {
      const write = fc.tuple(
        fc.constantFrom(0, 1, 2),
        fc.constantFrom("a", "b", "c"),
        fc.constantFrom("v", "added"),
      );
      const writes = fc.noBias(fc.array(write, { maxLength: 14, size: "max" }));
      fc.assert(fc.property(writes, fc.boolean(), expectNoRowBeforeInsert), { numRuns: 15 });
    });
  });
}
