/** What becomes of transactions that wait for the writer process: when it is closed, and when they are withdrawn. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ActorId, NodeId } from "../../../core/base/ids.ts";
import { operator } from "../../../runtime/engine/service/permissions.ts";
import { ServiceError, Withdrawal } from "../../../runtime/engine/service/node-service.ts";
import type { StoreAnswer } from "../../../runtime/engine/writer/messages.ts";
import {
  progressPathOf,
  StoreClient,
  type StoreEnd,
} from "../../../runtime/engine/writer/client/store-client.ts";
import { TransactionClient } from "../../../runtime/engine/writer/client/transaction-client.ts";
import { testFolder } from "../../support/folders.ts";
import { needsUnix } from "../../support/needs.ts";
import {
  commit,
  endOf,
  serviceOf,
  shown,
  statementsOf,
} from "../../unit/runtime/engine/service/writer-in-process.ts";

interface Opened {
  readonly client: StoreClient;
  readonly transactions: TransactionClient;
  readonly ends: readonly StoreEnd[];
  readonly committed: () => number;
}

const kv = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY)";

async function open(mayRestart = false): Promise<Opened> {
  const folder = testFolder();
  const path = join(folder, "a.db");
  const ends: StoreEnd[] = [];
  let committed = 0;
  const transactions = new TransactionClient({
    progressPath: progressPathOf(path),
    answering: () => {},
    restart: (why) => {
      if (!mayRestart) throw new Error(why);
      client.restart(why);
    },
    ended: (end) => ends.push(end),
  });
  onTestFinished(() => transactions.close());
  const result = await StoreClient.open({
    path,
    clientSocket: transactions.key,
    open: () => ({
      path,
      name: "n",
      synchronous: "normal",
      pagesKiB: 8192,
      scrubHours: 0,
      idempotencyHours: 24,
      schema: [{ name: "s.sql", text: kv }],
      freshActor: "ab".repeat(16) as ActorId,
      freshNode: "cd".repeat(16) as NodeId,
      signing: null,
    }),
    ownHead: () => committed,
    followed: () => {},
    committed: () => committed++,
    log: () => {},
    ended: (end) => ends.push(end),
  });
  if (!("client" in result)) throw new Error(result.why);
  const { client } = result;
  client.admitClients();
  return { client, transactions, ends, committed: () => committed };
}

/** Inserts a row. @returns "committed", or why not. */
async function outcome(
  { transactions }: Opened,
  id: number,
  withdrawal = new Withdrawal(),
): Promise<string> {
  const statements = [{ sql: `INSERT INTO kv VALUES ('k${id}')`, parameters: [] }];
  const given = { statements, timeoutMs: null, idempotencyKey: null, withdrawal };
  const told = await transactions.transact(given);
  return told.type === "failed" ? told.error.code : told.type;
}

test("closing finishes queued transactions, refuses later ones, and reports no failure", async () => {
  const opened = await open();
  const { client, transactions } = opened;
  const before = Array.from({ length: 20 }, () => client.call({ type: "info" }, "upkeep"));
  const outcomes = Array.from({ length: 100 }, (_, id) => outcome(opened, id));
  const drained = transactions.drain(30_000);
  const late = outcome(opened, 1000);
  await drained;
  const closed = client.close(30_000);
  const after = Array.from({ length: 20 }, () => client.call({ type: "info" }));
  await closed;

  const types = async (answers: Promise<StoreAnswer>[]): Promise<Set<string>> =>
    new Set((await Promise.all(answers)).map(({ type }) => type));
  expect(await types(before)).toEqual(new Set(["info"]));
  expect(await types(after)).toEqual(new Set(["failed"]));
  expect(new Set(await Promise.all(outcomes))).toEqual(new Set(["committed"]));
  expect(await late).toBe("shutting_down");
  expect(opened.committed()).toBe(100);
  expect(opened.ends).toEqual([]);
});

test(
  "one that is withdrawn is not begun, whether it is with the process or waits for that",
  needsUnix,
  async () => {
    const opened = await open();
    const { client } = opened;
    onTestFinished(() => client.close(5000));
    expect(await outcome(opened, 1)).toBe("committed");
    const withdrawals = Array.from({ length: 4 }, () => new Withdrawal());
    process.kill(client.pid, "SIGSTOP");
    // The first of them is sent at once, the others wait for its answer.
    const outcomes = withdrawals.map((withdrawal, i) => outcome(opened, i + 2, withdrawal));
    const why = new ServiceError("forbidden", "no more");
    for (const i of [0, 2]) withdrawals[i]?.withdraw(why);
    process.kill(client.pid, "SIGCONT");
    expect(await Promise.all(outcomes)).toEqual(["refused", "committed", "refused", "committed"]);
    await expect.poll(opened.committed).toBe(3);
  },
);

test("a writer process that ends while it opens the database again is started once more", async () => {
  const opened = await open();
  const { client, ends } = opened;
  onTestFinished(() => client.close(5000));
  client.restart("for this test");
  await expect.poll(() => client.restarts).toBe(1);
  client.restart("for this test");
  expect(await outcome(opened, 1)).toBe("committed");
  expect([client.restarts, ends]).toEqual([2, []]);
});

test("a change of the schema that a writer process was at when it ended is not made twice", async () => {
  const { client } = await open();
  onTestFinished(() => client.close(5000));
  const change = async (text: string): Promise<string> => {
    const schema = [{ name: "s.sql", text }];
    const options = { state: null, destructive: false };
    const command = { type: "changeSchema", schema, options } as const;
    return (await client.call({ type: "operate", command })).type;
  };
  const first = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY);";
  const second = "CREATE TABLE one (k TEXT NOT NULL PRIMARY KEY);";
  const third = "CREATE TABLE two (k TEXT NOT NULL PRIMARY KEY);";
  expect(await change(first + second)).toBe("schemaChanged");
  expect(await change(first + second + third)).toBe("schemaChanged");
  const undone = client.call({
    type: "operate",
    command: { type: "undoSchema", options: { destructive: true, change: null } },
  });
  client.restart("for this test");
  expect(await undone).toMatchObject({ type: "failed", code: "schema" });
});

test("an open transaction outlives the restarts that its timeout and its cancel cause", async () => {
  const opened = await open(true);
  const { client, transactions } = opened;
  const service = serviceOf({
    transact: ({ schemaVersion: _unknown, ...request }) => transactions.transact(request),
    schema: () => ({ statements: [kv], hash: "", tables: ["kv"], version: 0 }),
  });
  onTestFinished(() => service.close());
  const begun = service.begin(operator, { isolation: "read committed", readOnly: false });
  const rows = await shown(begun, "INSERT INTO kv VALUES (hex(randomblob(8))) RETURNING k");
  expect(await outcome(opened, 1)).toBe("committed");
  const endless = statementsOf([
    "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n",
  ]);
  expect(endOf(await begun.run(endless, { timeoutMs: 200 }))).toBe("timeout");
  const signal = AbortSignal.timeout(200);
  expect(endOf(await begun.run(endless, { timeoutMs: null, signal }))).toBe("cancelled");
  expect(await commit(begun)).toBe("ok");
  const reading = service.begin(operator, { isolation: "read committed", readOnly: true });
  expect(await shown(reading, "SELECT k FROM kv WHERE k <> 'k1'")).toEqual(rows);
  await client.close(60_000);
  expect(opened.ends).toEqual([]);
});
