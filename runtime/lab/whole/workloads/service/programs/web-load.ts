/** Adds client load on one simulated host for as long as the event `load` lasts. The program's argument is the kind of load. */
import type { Variant } from "../../../../../../sim/scenario/host-faults.ts";
import type { TransactOptions } from "../../../../../client/client.ts";
import { argument, below, connect, pick, repeat, sleep } from "../../../application/program.ts";
import { tell, writeItem } from "./jobs.ts";

/** More than a node takes at once by default (`api.max_concurrent`). */
const burstClients = 1100;

const client = connect({ retries: 0 });

/** A statement on a few rows, which both SQLite and PostgreSQL understand. */
function randomStatement(): string {
  const [id, other] = [below(6), below(6)];
  const insert = `INSERT INTO accounts (id, owner, balance) VALUES (${id}, 'owner ${other}', ${other})`;
  return pick([
    `${insert} ON CONFLICT DO NOTHING`,
    `${insert} ON CONFLICT (id) DO UPDATE SET balance = excluded.balance RETURNING id`,
    `UPDATE accounts SET balance = balance + 1, visits = visits + 1 WHERE id <= ${id}`,
    `UPDATE accounts SET balance = (SELECT count(*) FROM events) WHERE id = ${id}`,
    `UPDATE accounts SET owner = 'at ' || current_timestamp || random() WHERE id = ${id}`,
    `UPDATE accounts SET id = ${other} WHERE id = ${id}`,
    `DELETE FROM accounts WHERE id = ${id}`,
    "SELECT sum(balance) FROM accounts",
  ]);
}

/** Transactions over several round trips. Any statement may fail, as for a deadlock. */
async function transact(): Promise<void> {
  const { withSession } = await import("./session.ts");
  await withSession(async (session) => {
    for (;;) {
      const script = [
        `BEGIN ISOLATION LEVEL ${pick(["READ COMMITTED", "READ COMMITTED", "SERIALIZABLE"])}`,
        pick([randomStatement(), "SELECT id FROM accounts ORDER BY id LIMIT 2 FOR UPDATE"]),
        `SAVEPOINT step; ${randomStatement()}`,
        pick([randomStatement(), "ROLLBACK TO step"]),
        pick(["COMMIT", "COMMIT", "COMMIT", "ROLLBACK"]),
      ];
      for (const sql of script) {
        await session.query(sql).catch(() => {});
        await sleep(below(1200));
      }
    }
  });
}

const liveQueries = [
  "SELECT id, balance FROM accounts WHERE balance > 1",
  "SELECT id, visits FROM accounts ORDER BY balance DESC, id LIMIT 3",
  "SELECT host, count(*) FROM events GROUP BY host",
  "SELECT a.id, b.owner FROM accounts a JOIN accounts b ON b.id = a.balance",
  "SELECT id, price FROM items ORDER BY id",
  "SELECT items.id, roles.name FROM items LEFT JOIN roles ON items.price = 1",
];

const writeOptions: readonly TransactOptions[] = [
  {},
  { wait: 1 },
  { wait: "all" },
  { wait: "decided" },
  { timeout: 1 },
];

function textOf(rows: readonly unknown[]): string {
  const lines = rows.map((row) => JSON.stringify(row, (_key, cell) => exact(cell)));
  return lines.sort().join();
}

function exact(cell: unknown): unknown {
  return typeof cell === "bigint" ? String(cell) : cell;
}

/** Writes in the API's many ways, and compares live queries with fresh runs. */
async function followQueries(): Promise<void> {
  const shown = new Map<string, string>();
  for (const sql of liveQueries) {
    const follow = async (): Promise<void> => {
      for await (const { rows } of client.subscribe(sql)) shown.set(sql, textOf(rows));
    };
    void repeat(200, () => follow().finally(() => shown.delete(sql)));
  }
  void repeat(200, () => Array.fromAsync(client.updates("accounts")));
  for (; ; await sleep(1000)) {
    const options = { ...pick(writeOptions), idempotencyKey: `key-${below(100)}` };
    await client.transaction([randomStatement(), randomStatement()], options).catch(() => {});
    const sql = pick(liveQueries);
    for (; ; await sleep(250)) {
      const fresh = await client
        .query(sql)
        .all()
        .then(textOf, () => null);
      const differs = fresh !== null && fresh !== (shown.get(sql) ?? fresh);
      tell({ type: "compared", sql, differs });
      if (!differs) break;
    }
  }
}

const loads: Record<Variant<"load">, () => Promise<unknown>> = {
  steady: () => repeat(150, () => writeItem(client)),
  burst: () => Promise.allSettled(Array.from({ length: burstClients }, () => writeItem(client))),
  sessions: () => Promise.allSettled([transact(), transact()]),
  "live-queries": followQueries,
};

await loads[argument as Variant<"load">]();
