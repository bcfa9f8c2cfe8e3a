/**
 * What a lone write and idle time cost the writer process. Every node applies every write, so whoever raises one of these
 * counts must have a reason, and must change `docs/internals/decisions/processes.md`.
 */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { type Cost, CountedWriter } from "./counted-writer.ts";

const schema = "CREATE TABLE t (id INTEGER NOT NULL PRIMARY KEY, v TEXT, w TEXT)";
const insert = "INSERT INTO t VALUES (?, ?, ?)";
let group = 0;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

async function opened(digit: string): Promise<CountedWriter> {
  const writer = new CountedWriter();
  await writer.open(digit, schema);
  onTestFinished(() => writer.close());
  return writer;
}

function write(
  writer: CountedWriter,
  sql: string,
  id: number,
  key: string | null = null,
): Promise<Cost> {
  const { schemaVersion } = writer;
  const parameters = sql === insert ? [id, "v", "w"] : [id];
  const member = { statements: [[sql, parameters] as const], deadlineMs: null, key, schemaVersion };
  return writer.fromClients({ type: "group", group: ++group, members: [member] });
}

/** Runs each statement for three rows. @returns the costs of the last run, when all is compiled */
async function costsOf(...statements: string[]): Promise<{ actor?: Cost; receiver?: Cost }> {
  const actor = await opened("a");
  const receiver = await opened("b");
  const costs: { actor?: Cost; receiver?: Cost } = {};
  for (const sql of statements) {
    for (const id of [1, 2, 3]) {
      costs.actor = await write(actor, sql, id);
      const chunks = actor.sent.find((one) => one.type === "committed")?.versions[0]?.chunks ?? [];
      const request = { type: "receive", via: "gossip", chunks, overwritten: [] } as const;
      costs.receiver = await receiver.fromNode({ type: "protocol", request });
    }
  }
  return costs;
}

const upkeep = (writer: CountedWriter, dirty: boolean): Promise<Cost> =>
  writer.fromNode({ type: "upkeep", dirty, isCutOff: false });

test("a lone insert takes six statements at its actor, and five at a receiver", async () => {
  expect(await costsOf(insert)).toEqual({
    actor: {
      statements: [
        "BEGIN IMMEDIATE",
        "PRAGMA schema_version",
        "REPLACE patina_outcome",
        "INSERT t",
        "INSERT patina_log",
        "COMMIT",
      ],
      compiled: 0,
      pages: 3,
      messages: ["group", "committed"],
    },
    receiver: {
      statements: [
        "BEGIN IMMEDIATE",
        "SELECT patina_clock_t",
        "INSERT t",
        "INSERT patina_log",
        "COMMIT",
      ],
      compiled: 0,
      pages: 2,
      messages: ["protocol"],
    },
  });
});

test.each(["UPDATE t SET v = 'new' WHERE id = ?", "DELETE FROM t WHERE id = ?"])(
  "a change of a recent row costs no more: %s",
  async (sql) => {
    const { actor, receiver } = await costsOf(insert, sql);
    expect(actor?.statements).toHaveLength(6);
    expect(actor).toMatchObject({ compiled: 0, pages: 3, messages: ["group", "committed"] });
    expect(receiver?.statements).toHaveLength(5);
    expect(receiver).toMatchObject({ compiled: 0, pages: 2, messages: ["protocol"] });
  },
);

test("the upkeep of a second compiles nothing, and writes nothing", async () => {
  const writer = await opened("a");
  await write(writer, insert, 1);
  await upkeep(writer, true);
  await write(writer, insert, 2);
  const afterWrite = await upkeep(writer, true);
  expect(afterWrite.statements).toHaveLength(7);
  expect(afterWrite).toMatchObject({ compiled: 0, pages: 0, messages: ["upkeep"] });
  expect(await upkeep(writer, false)).toEqual({
    ...afterWrite,
    statements: ["PRAGMA freelist_count", "PRAGMA page_count", "PRAGMA freelist_count"],
  });
});

test("an idle writer asks for no upkeep after its checkpoint, even if it keeps idempotency keys", async () => {
  const writer = await opened("a");
  await write(writer, insert, 1, "key");
  vi.advanceTimersByTime(20_000);
  await upkeep(writer, true);
  await upkeep(writer, false);
  expect(writer.sent).toMatchObject([{ type: "upkeep", more: "no" }]);
  expect(vi.getTimerCount()).toBe(0);
});

test("an idle writer has a timer only while a local table has listeners", async () => {
  const writer = await opened("a");
  const timersLater = () => vi.advanceTimersByTime(1000).getTimerCount();
  await writer.fromClients({ type: "listen", order: { tables: null, exact: new Set() } });
  expect(timersLater()).toBe(0);
  const text = `${schema}; CREATE TABLE mine /* patina: local */ (id INTEGER PRIMARY KEY)`;
  await writer.fromNode({ type: "migrate", schema: [{ name: "schema.sql", text }] });
  expect(timersLater()).toBe(1);
  await writer.fromClients({ type: "listen", order: null });
  expect(timersLater()).toBe(0);
});
