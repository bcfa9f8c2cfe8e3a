/** A peer's hint to compare schemas survives whatever crosses it on the way. */
import { expect, test } from "vitest";
import { SchemaWatch } from "../../../../../../runtime/engine/replication/main-thread/schema-watch.ts";

const table = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, owner TEXT)";
const indexed = [table, "CREATE UNIQUE INDEX one_owner ON kv (owner)"];
const found = ["n0: kv: UNIQUE index none here, (owner) there"];

function watching(ask: () => Promise<readonly string[]>) {
  return new SchemaWatch({
    own: () => [table],
    ask,
    hint: () => undefined,
    self: () => "n1",
    peers: () => ["n0"],
    nameOf: (peer) => peer,
    isHere: () => true,
    isNew: () => false,
    log: () => undefined,
  });
}

test.each([false, true])(
  "a digest with the same hash does not cancel a comparison (differed before: %s)",
  async (differed) => {
    const watch = watching(() => Promise.resolve(indexed));
    if (differed) watch.heard(0, "n0", "other");
    watch.compare("n0", 1);
    watch.heard(2, "n0", null);
    expect(watch.peers).toBe(0);
    await watch.poll(3);
    expect(watch.lines).toEqual(found);
  },
);

test("an answer from before the hint does not cancel a comparison", async () => {
  let theirs = [table];
  const watch = watching(() => Promise.resolve(theirs));
  watch.compare("n0", 0);
  const asked = watch.poll(1);
  theirs = indexed;
  watch.compare("n0", 2);
  await asked;
  await watch.poll(3);
  expect(watch.lines).toEqual(found);
});
