/** A cluster finds the UNIQUE indexes in which its nodes differ, without each node asking all others. */
import { expect, test } from "vitest";
import { SchemaWatch } from "../../../../../../runtime/engine/replication/main-thread/schema-watch.ts";

const plain = ["CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, owner TEXT)"];
const indexed = [...plain, "CREATE UNIQUE INDEX one_owner ON kv (owner)"];
const names = Array.from({ length: 30 }, (_, n) => `n${n}`);

/** Gives some nodes the index. @returns how many schemas are sent, and how many peers each node then lists */
async function addIndex(changed: readonly string[], mute: readonly string[] = []) {
  const schemaOf = (name: string) => (changed.includes(name) ? indexed : plain);
  let [nowMs, sent] = [0, 0];
  const watches: SchemaWatch[] = names.map(
    (name) =>
      new SchemaWatch({
        own: () => schemaOf(name),
        async ask(peer) {
          sent++;
          return mute.includes(peer) ? null : schemaOf(peer);
        },
        hint: (peer) => watches[names.indexOf(peer)]?.compare(name, nowMs),
        self: () => name,
        peers: () => names.filter((peer) => peer !== name),
        nameOf: (peer) => peer,
        isHere: () => true,
        isNew: () => false,
        log: () => undefined,
      }),
  );
  for (const name of changed) watches[names.indexOf(name)]?.ownChanged(nowMs);
  for (nowMs = 2000; nowMs <= 20_000; nowMs += 2000)
    for (const watch of watches) await watch.poll(nowMs);
  return { sent, listed: watches.map(({ peers }) => peers) };
}

test("a change that all nodes make costs two schemas for each", async () => {
  expect(await addIndex(names)).toEqual({ sent: 2 * names.length, listed: names.map(() => 0) });
});

test.each([
  ["makes", ["n7"]],
  ["misses", names.filter((name) => name !== "n7")],
])("all nodes list the one that alone %s a change, and it lists them", async (_, changed) => {
  const { listed } = await addIndex(changed);
  expect(listed).toEqual(names.map((name) => (name === "n7" ? names.length - 1 : 1)));
});

test("neighbours that do not answer hide no difference", async () => {
  const { listed } = await addIndex(["n7"], ["n6", "n8"]);
  expect(listed[7]).toBe(names.length - 3);
});
