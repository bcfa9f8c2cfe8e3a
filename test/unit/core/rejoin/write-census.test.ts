import { expect, test } from "vitest";
import { actorId } from "../../../../core/base/ids.ts";
import type { Store } from "../../../../core/node/store.ts";
import { findUnseen } from "../../../../core/rejoin/unseen.ts";
import { writeCensus } from "../../../../core/rejoin/write-census.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import { payloadFormats } from "../../../../core/wire/changes.ts";
import { MemoryStore } from "../../../../sim/store/memory-store.ts";
import { commit, t0 } from "../../../contract/actors.ts";

const schema = ["CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY)"];
const open = (digit: string): Store =>
  new MemoryStore({ actor: actorId(digit.repeat(32)), schema });

/** The round is over, but the store has not yet dropped the contents of its versions. */
function beginEra(store: Store, era: number): void {
  const stable = VersionSet.heldIn(store.holdings()).ranges();
  store.keepCollection({ era, stable, members: [], free: false, agreed: null });
}

test.each([
  ["named", 0],
  ["abridged", 1],
] as const)(
  "CT25: for a stable version whose payload is %s, %i census is written",
  (format, count) => {
    const [writer, behind, snapshot] = [open("a"), open("b"), open("c")];
    const chunks = commit(writer, t0, ["insert", "kv", { k: "a" }]);
    for (const { payload } of chunks) payload[0] = payloadFormats[format];
    behind.receive(t0, chunks, []);
    beginEra(behind, 1);
    beginEra(snapshot, 2);
    const unseen = findUnseen(behind, snapshot, t0 + 1);
    writeCensus(unseen);
    expect(unseen.fresh.written).toHaveLength(count);
  },
);
