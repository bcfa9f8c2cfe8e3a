/** Databases that are made anew from the versions of a snapshot, after deleted rows were purged. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { rebuild } from "../../../runtime/engine/writer/rebuild/build-store.ts";
import { findDifference } from "../../../runtime/engine/writer/rebuild/compare-stores.ts";
import { commit, fullState, sync, t0 } from "../../contract/actors.ts";
import { deep } from "../../depth.ts";
import { anyHistory, History, historySchema } from "../histories.ts";
import { anyThresholds } from "../arbitraries.ts";

const unchecked = (): Promise<null> => Promise.resolve(null);

test("CT10: the remaining versions and the stripped rows produce exactly the existing rows", async () => {
  const part = fc.tuple(anyHistory(3, 25), fc.nat({ max: 30 }));
  await fc.assert(
    fc.asyncProperty(
      fc.array(part, { minLength: 1, maxLength: 4 }),
      anyThresholds,
      fc.nat({ max: 4 }),
      anyHistory(3, 15),
      async (parts, thresholds, erasesFrom, later) => {
        const stores: SqliteStore[] = [];
        const make = (actor: string): SqliteStore => {
          const schema = historySchema;
          const store = new SqliteStore({
            path: ":memory:",
            thresholds,
            actor: actorId(actor),
            schema,
            versionsPerPack: 3,
          });
          store.setSealer({ seal: () => new Uint8Array(1) });
          stores.push(store);
          return store;
        };
        try {
          const nodes = ["1", "2", "3"].map((n) => make(n.repeat(32)));
          for (const [i, [steps, purged]] of parts.entries()) {
            let next = 0;
            // What was purged has no say in how later writes are timestamped.
            const history = new History(() => nodes[next++] as SqliteStore, 3);
            // A store that has named a generation in an earlier part goes on doing so.
            if (i > 0) history.run(nodes.map((_, node) => ({ type: "name", node })));
            history.run(steps);
            history.converge();
            const stable = (nodes[0] as SqliteStore)
              .holdings()
              .map(({ actor, head }) => ({ actor, from: 1, to: head }));
            for (const node of nodes) {
              node.keepCollection({
                era: i + 1,
                stable,
                members: [],
                free: true,
                agreed: null,
                ...(i >= erasesFrom && { erases: true }),
              });
            }
            // Some have purged all of it, some have only begun.
            for (const [n, node] of nodes.entries()) {
              for (let more = purged * (n + 1); more > 0 && node.forgetDead(1); more--);
              node.checkpoint();
            }
          }
          // Each has versions that the others lack, and yet any two confirm each other.
          let next = 0;
          const history = new History(() => nodes[next++] as SqliteStore, 3);
          history.run(nodes.map((_, node) => ({ type: "name", node })));
          history.run(later);
          for (const node of nodes) node.fold();
          for (const [n, node] of nodes.entries()) {
            const [store, both] = [nodes[(n + 1) % 3] as SqliteStore, make("f".repeat(32))];
            const witness = { store, check: unchecked, sharesRegion: false };
            expect(await rebuild(node, both, unchecked, { witness })).toEqual({ type: "proven" });
            expect(findDifference(both.engine, store.engine, "shared")).toBeNull();
            const anew = make(`${n}`.repeat(32));
            expect(await rebuild(node, anew, unchecked)).toEqual({ type: "proven" });
            expect(fullState(anew)).toEqual(fullState(node));
            expect(anew.holdings()).toEqual(node.holdings());
            expect(anew.check()).toEqual([]);
            // And it goes on like the others.
            commit(
              node,
              t0 + 99,
              ["upsert", "kv", { k: "a", v: "x" }],
              ["delete", "kv", { k: "b" }],
            );
            sync(node, anew, t0 + 99);
            expect(anew.summary()).toEqual(node.summary());
          }
        } finally {
          for (const store of stores) store.close();
        }
      },
    ),
    { numRuns: deep(40), endOnFailure: true },
  );
});
