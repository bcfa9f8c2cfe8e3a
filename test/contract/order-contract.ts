/** The gate in front of a store: what waits, and what ends the wait. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { nothingPurged } from "../../core/node/purge-state.ts";
import { runStore } from "../../core/node/run-store.ts";
import type { Chunk, Op, Want } from "../../core/node/store.ts";
import { bracket } from "../../core/order/brackets.ts";
import {
  alice,
  bob,
  carol,
  change,
  commit,
  deliver,
  fullState,
  kv,
  kvChange,
  link,
  rows,
  timestamp,
  t0,
  version,
} from "./actors.ts";
import { opener } from "./opened.ts";
import type { StoreUnderTest } from "./store-contract.ts";

const wideKv = kv.replace("n INTEGER", "n INTEGER, extra TEXT");
const insert = (key: string) => kvChange(key, 1, { v: key, n: 0 });
/** Bob's version `n`, with one chunk for each row. */
const inserts = (n: number, ...keys: string[]) =>
  version(bob, n, timestamp(n), keys.map(insert), 1);
const update = version(carol, 1, timestamp(50), [kvChange("a", 1, { n: 7 })]);

export function orderContract(tested: StoreUnderTest): void {
  describe("order", () => {
    const open = opener(tested);

    test("OR01: a version behind a gap is neither shown nor held, and delays no other actor", () => {
      const store = open();
      expect(deliver(store, inserts(2, "b")).versions).toEqual([
        { type: "buffered", actor: bob, version: 2, have: 1, of: 1 },
      ]);
      expect(store.holdings()).toEqual([]);
      expect(store.gate.waiting()).toEqual([
        { actor: bob, versions: 1, sinceMs: t0, cause: "version", what: "version 1" },
      ]);
      deliver(store, version(carol, 1, timestamp(9), [insert("c")]));
      expect(rows(store)).toEqual([["c", "c", 0]]);
      expect(deliver(store, inserts(1, "a"))).toMatchObject({
        late: [{ type: "applied", version: 2 }],
        unstaged: [{ actor: bob, held: [[1, 2]], hasMore: false }],
      });
      expect(rows(store)).toHaveLength(3);
      expect(store.gate.staged()).toEqual([]);
    });

    test("OR01, OR03: in any order of chunks, a store shows a state that the actor had outside its migrations", () => {
      const op = fc.tuple(
        fc.constantFrom("upsert", "update", "delete"),
        fc.constantFrom("a", "b", "c"),
      );
      const transaction = fc.array(op, { minLength: 1, maxLength: 3 });
      const steps = fc.array(fc.array(transaction, { minLength: 1, maxLength: 2 }), {
        maxLength: 8,
      });
      const property = fc.property(steps, fc.infiniteStream(fc.nat(1000)), (all, draws) => {
        const draw = (below: number) => (draws.next().value as number) % below;
        const actor = open(bob);
        const store = open();
        const chunks: Chunk[] = [];
        const states = [fullState(actor)];
        const addBracket = () => {
          chunks.push(bracket(bob, (chunks.at(-1)?.version ?? 0) + 1, t0));
          actor.receive(t0, chunks.slice(-1), []);
        };
        for (const transactions of all) {
          if (transactions.length > 1) addBracket();
          for (const ops of transactions) {
            const n = chunks.length;
            // Long enough for a chunk of its own.
            const v = draw(3) === 0 ? "v".repeat(33_000) : "";
            const toOp = ([verb, k]: (typeof ops)[number]): Op => {
              if (verb === "update") return [verb, "kv", { k }, { n }];
              return verb === "delete" ? [verb, "kv", { k }] : [verb, "kv", { k, v, n }];
            };
            chunks.push(...commit(actor, t0, ...ops.map(toOp)));
          }
          if (transactions.length > 1) addBracket();
          states.push(fullState(actor));
        }
        const left = [...chunks, ...chunks.filter(() => draw(4) === 0)];
        while (left.length > 0) {
          deliver(store, left.splice(draw(left.length), 1 + draw(3)));
          expect(states).toContainEqual(fullState(store));
        }
        expect(store.holdings()).toEqual(actor.holdings());
        expect(store.gate.staged()).toEqual([]);
      });
      fc.assert(property, { numRuns: 25 });
    });

    test("OR02: an update waits for another actor's insert, also in a row's second generation", () => {
      const store = open();
      deliver(store, update);
      expect(rows(store)).toEqual([]);
      expect(store.gate.waiting()).toMatchObject([{ what: "the insert of a row of kv" }]);
      deliver(store, inserts(1, "a"));
      deliver(store, version(carol, 2, timestamp(70), [kvChange("a", 3, { n: 8 })]));
      expect(rows(store)).toEqual([["a", "a", 7]]);
      deliver(store, version(bob, 2, timestamp(60), [kvChange("a", 3, { v: "again", n: 0 })]));
      expect(rows(store)).toEqual([["a", "again", 8]]);
    });

    test("OR02: a tombstone that all members may purge does not stand in for the insert", () => {
      const store = open();
      commit(store, t0, ["insert", "kv", { k: "a" }]);
      commit(store, t0, ["delete", "kv", { k: "a" }]);
      const stable = [{ actor: alice, from: 1, to: 2 }];
      store.keepCollection({ ...nothingPurged, era: 5, stable });
      deliver(store, update);
      expect(rows(store)).toEqual([]);
      deliver(store, inserts(1, "a"));
      expect(rows(store)).toEqual([["a", "a", 7]]);
    });

    test("OR02: an increment waits for its row although it names every column", () => {
      const schema = [
        "CREATE TABLE stock (id INTEGER PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0)",
      ];
      const store = open(alice, schema);
      const seller = open(carol, schema);
      const stocked = commit(open(bob, schema), t0, ["insert", "stock", { id: 1, n: 100 }]);
      deliver(seller, stocked);
      deliver(store, commit(seller, t0, ["update", "stock", { id: 1 }, { n: 99 }]));
      expect(rows(store, "stock")).toEqual([]);
      deliver(store, stocked);
      expect(rows(store, "stock")).toEqual([[1, 99]]);
    });

    test("OR04: versions behind markers, and inserts under an older schema, are applied once a peer vouches for them", () => {
      const store = open(alice, [wideKv]);
      deliver(store, [...inserts(1, "a"), ...inserts(3, "b", "c")]);
      expect(rows(store)).toEqual([]);
      const all = [{ actor: bob, from: 1, to: 3 }];
      deliver(store, [], { overwritten: all, vouched: all });
      expect(rows(store)).toHaveLength(3);
      expect(store.holdings()).toEqual([{ actor: bob, head: 3, gaps: [], partial: [] }]);
    });

    test("OR05: a quarantined version holds back its actor's writes to the same tables and its rows' updates, and nothing else", () => {
      const store = open();
      deliver(store, inserts(1, "old"));
      deliver(
        store,
        version(bob, 2, timestamp(2), [kvChange("a", 1, { v: "a", n: 0, extra: "x" })]),
      );
      expect(store.gate.waiting()).toMatchObject([{ what: "column extra of kv" }]);
      deliver(store, [], { vouched: [{ actor: bob, from: 2, to: 2 }] });
      deliver(store, version(bob, 3, timestamp(3), [kvChange("old", 2)]));
      deliver(store, version(bob, 4, timestamp(4), [change("link", [1, "health"], 1)]));
      deliver(store, update, { vouched: [{ actor: carol, from: 1, to: 1 }] });
      expect(rows(store)).toEqual([["old", "old", 0]]);
      expect(rows(store, "link")).toEqual([[1, "health"]]);
      expect(store.gate.staged()).toEqual([]);
      store.migrate(t0, [wideKv, link]);
      expect(rows(store)).toEqual([["a", "a", 7, "x"]]);
    });

    test("OR02, OR05: while a table and then its column arrive, no row appears without its insert", () => {
      const property = fc.property(fc.noBias(fc.infiniteStream(fc.nat(1000))), (draws) => {
        const draw = (below: number) => (draws.next().value as number) % below;
        const [one, two] = [open(bob, [wideKv]), open(carol, [wideKv])];
        const history = Array.from({ length: 8 }, (_, i) => {
          const [actor, other] = draw(2) === 0 ? [one, two] : [two, one];
          const k = draw(2) === 0 ? "a" : "b";
          const changes: Op[] = [
            ["update", "kv", { k }, { n: i }],
            ["update", "kv", { k }, { extra: `${i}` }],
            ["delete", "kv", { k }],
          ];
          const exists = rows(actor).some(([key]) => key === k);
          const op: Op = exists ? (changes[draw(3)] as Op) : ["insert", "kv", { k, v: "written" }];
          const chunks = commit(actor, t0, op);
          deliver(other, chunks);
          return chunks;
        }).flat();
        const store = open(alice, [link]);
        const late = draw(history.length);
        const tableAt = draw(history.length * 2);
        const vouch = (chunks: readonly Chunk[]) => {
          const vouched = chunks.map(({ actor, version: n }) => ({ actor, from: n, to: n }));
          deliver(store, [], { vouched });
        };
        const expectInserted = () => {
          for (const [, v] of rows(store)) expect(v).toBe("written");
        };
        for (const [i, chunk] of history.entries()) {
          if (i === tableAt) store.migrate(t0, [link, kv]);
          if (i !== late) deliver(store, [chunk]);
          // No peer can vouch for a version that is still on its way, or for those after it.
          vouch(history.slice(0, Math.min(i + 1, late)));
        }
        for (const table of [kv, wideKv]) {
          store.migrate(t0, [link, table]);
          expectInserted();
        }
        deliver(store, history.slice(late, late + 1));
        expectInserted();
        vouch(history);
        expect(rows(store)).toEqual(rows(one));
      });
      fc.assert(property, { numRuns: 25 });
    });

    test("OR06: abandoned versions leave the stage, and can still be applied if they come again in order", () => {
      const store = open();
      deliver(store, inserts(2, "b", "c"));
      const { unstaged } = deliver(store, [], { abandoned: [bob] });
      expect(unstaged).toEqual([{ actor: bob, held: [], hasMore: false }]);
      deliver(store, inserts(1, "a"));
      expect(rows(store)).toHaveLength(1);
      deliver(store, inserts(2, "b", "c"));
      expect(rows(store)).toHaveLength(3);
    });

    test("OR07: a store that already has a gap applies nothing more behind it until it is filled", () => {
      const store = open();
      store.receive(t0, inserts(2, "b"), []);
      deliver(store, inserts(3, "c"));
      expect(rows(store)).toHaveLength(1);
      deliver(store, inserts(1, "a"));
      expect(rows(store)).toHaveLength(3);
    });

    test("BK24: an invalid version is rejected when its turn comes, and later ones do not pass it", () => {
      const store = open();
      const invalid = inserts(2, "b").map((chunk) => ({ ...chunk, payload: Uint8Array.of(9, 9) }));
      deliver(store, [...invalid, ...inserts(3, "c")]);
      expect(deliver(store, inserts(1, "a")).late).toMatchObject([{ type: "rejected" }]);
      expect(rows(store)).toHaveLength(1);
    });

    test.each([1, 400, 100_000])(
      "SY04: answers of %i bytes bring the oldest versions first",
      (maxBytes) => {
        const store = open();
        const chunks = Array.from({ length: 40 }, (_, i) =>
          inserts(i + 1, "k".repeat(i + 1)),
        ).flat();
        deliver(store, chunks);
        const served: Chunk[] = [];
        for (let wants: readonly Want[] = [{ actor: bob, from: 1, to: 40 }]; wants.length > 0; ) {
          const answer = runStore(store, t0, { type: "serve", wants, maxBytes });
          if (answer.type !== "serve") throw new Error(answer.type);
          served.push(...answer.chunks);
          wants = answer.rest;
        }
        expect(served).toEqual(chunks);
      },
    );
  });
}
