/** The causes that a running cluster does not easily show, on real stores. `whole/cluster/why.test.ts` has the others. */
import { expect, onTestFinished, test } from "vitest";
import { actorId } from "../../../../../core/base/ids.ts";
import type { NodeService } from "../../../../../runtime/engine/service/node-service.ts";
import type { RowQuestion } from "../../../../../runtime/engine/service/why/views.ts";
import { whyRow } from "../../../../../runtime/engine/service/why/why-row.ts";
import { SqliteStore } from "../../../../../runtime/engine/store/sqlite-store.ts";

const table = (more = ""): string[] => [
  `CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT${more})`,
];

function store(name: string, schema: readonly string[]): SqliteStore {
  const made = new SqliteStore({ path: ":memory:", actor: actorId(name.repeat(32)), schema });
  onTestFinished(() => made.close());
  return made;
}

function insert(at: SqliteStore, row: Record<string, string>) {
  const outcome = at.commit(1000, [["insert", "kv", row]]);
  if (outcome.type !== "committed") throw new Error("the insert failed");
  return outcome.chunks;
}

/** One line for each group. */
async function why(stores: readonly SqliteStore[], readsAll = true): Promise<string[]> {
  const askMembers = async (_: string, { table: name, key, versions }: RowQuestion) =>
    stores.map((one) => ({
      member: { name: one.actor[0], addr: one.actor },
      answer: { row: one.rowState(name, key, versions), isWhole: true, trouble: null },
    }));
  const actorNames = async () => Object.fromEntries(stores.map(({ actor }) => [actor, actor[0]]));
  const node = { askMembers, actorNames } as unknown as NodeService;
  const { groups } = await whyRow(node, "kv", ["x"], readsAll);
  return groups.map(({ members, row, findings }) =>
    [members.join(), row, ...findings.map(({ cause, reason }) => `${cause} ${reason}`)].join(" "),
  );
}

test("a write that has not arrived is told from one that needs a column or a table", async () => {
  const [a, b, c, d] = [
    store("a", table(", w TEXT")),
    store("b", table()),
    store("c", []),
    store("d", table()),
  ];
  const chunks = insert(a, { k: "x", v: "1", w: "2" });
  for (const one of [b, c]) one.receive(1000, chunks, []);
  expect(await why([a, b, c, d])).toEqual([
    "a present",
    expect.stringMatching(/^b missing schema_lacking a:1: .*column w/),
    expect.stringMatching(/^c missing schema_lacking a:1: .*table kv/),
    "d missing versions_missing a:1: not received",
  ]);
  // Without its writer, the write is still found by its key.
  expect(await why([b], false)).toEqual([
    "b missing schema_lacking aaaaaaaa:1: waiting for a table or column",
  ]);
});

test("members that have the same writes but other values have diverged, however long the value", async () => {
  const [a, b, c] = [store("a", table()), store("b", table()), store("c", table())];
  const chunks = insert(a, { k: "x", v: `${"v".repeat(500)}1` });
  b.receive(1000, chunks, []);
  // A second store of the same actor, as after a bug.
  c.receive(1000, insert(store("a", table()), { k: "x", v: `${"v".repeat(500)}2` }), []);
  expect(await why([c, a, b])).toEqual([
    "a,b present",
    expect.stringMatching(/^c present diverged/),
  ]);
});
