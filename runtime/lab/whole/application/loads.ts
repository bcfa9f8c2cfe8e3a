/** Further clients on one host, for as long as the event `load` lasts. */
import { isDeepStrictEqual } from "node:util";
import { pick } from "../../../../sim/kernel/rng.ts";
import type { Variant } from "../../../../sim/scenario/host-faults.ts";
import { sleep } from "../../os/builtins/timers.ts";
import { running } from "../../os/kernel/thread.ts";
import { LiveRows } from "../clients/live-rows.ts";
import { within } from "../hosts/cluster.ts";
import type { Circumstances } from "../nodes/circumstances.ts";
import type { Instance } from "./instance.ts";

type Load = (instance: Instance, signal: AbortSignal, now: Circumstances) => Promise<unknown>;

/** More than a node takes at once by default (`api.max_concurrent`). */
const burstClients = 1100;
const liveBoundMs = 10_000;

/** A statement on a few rows, which both SQLite and PostgreSQL understand. */
function randomStatement(): string {
  const { rng } = running();
  const [id, other] = [rng.below(6), rng.below(6)];
  const insert = `INSERT INTO accounts (id, owner, balance) VALUES (${id}, 'owner ${other}', ${other})`;
  return pick(rng, [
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
async function transact({ node }: Instance, signal: AbortSignal): Promise<void> {
  const { rng } = running();
  const session = node.host.session();
  signal.addEventListener("abort", () => session.close());
  while (!signal.aborted && !session.isClosed) {
    const script = [
      `BEGIN ISOLATION LEVEL ${pick(rng, ["READ COMMITTED", "READ COMMITTED", "SERIALIZABLE"])}`,
      pick(rng, [randomStatement(), "SELECT id FROM accounts ORDER BY id LIMIT 2 FOR UPDATE"]),
      `SAVEPOINT step; ${randomStatement()}`,
      pick(rng, [randomStatement(), "ROLLBACK TO step"]),
      pick(rng, ["COMMIT", "COMMIT", "COMMIT", "ROLLBACK"]),
    ];
    for (const sql of script) {
      await session.ask(sql);
      await sleep(rng.below(1200));
    }
  }
}

const liveQueries = [
  "SELECT id, balance FROM accounts WHERE balance > 1",
  "SELECT id, visits FROM accounts ORDER BY balance DESC, id LIMIT 3",
  "SELECT host, count(*) FROM events GROUP BY host",
  "SELECT a.id, b.owner FROM accounts a JOIN accounts b ON b.id = a.balance",
  "SELECT id, price FROM items ORDER BY id",
  "SELECT items.id, roles.name FROM items LEFT JOIN roles ON items.price = 1",
];

/** Writes in the API's many ways, and holds live queries against fresh runs. */
const followQueries: Load = async ({ node }, signal, now) => {
  const { rng } = running();
  const { host } = node;
  const followed = liveQueries.map((sql) => ({ sql, live: new LiveRows(host.api, sql, signal) }));
  void host.api.post("/v1/updates/accounts", undefined, { signal, line() {} });
  const sorted = (rows: unknown[]): string[] => rows.map((row) => JSON.stringify(row)).sort();
  for (; !signal.aborted; await sleep(1000)) {
    const headers = { "idempotency-key": `key ${rng.below(100)}` };
    const query = pick(rng, ["", "?wait=1", "?wait=all", "?wait=decided", "?timeout=1"]);
    await host.write([randomStatement(), randomStatement()], query, { headers, signal });
    const { sql, live } = pick(rng, followed);
    const isRight = async (): Promise<boolean> => {
      const fresh = await host.rows(sql).catch(() => null);
      if (fresh === null || live.rows === null || !now.isHealthy(node)) return true;
      return isDeepStrictEqual(sorted(fresh), sorted(live.rows));
    };
    if (await within(liveBoundMs, isRight)) continue;
    const text = `for ${liveBoundMs / 1000} s, a live query has differed from a fresh run: ${sql}`;
    now.bridge.inWorld(() => now.report("discovery", "live-query", node, text));
  }
};

export const loads: Record<Variant<"load">, Load> = {
  async steady(instance, signal) {
    for (; !signal.aborted; await sleep(150)) await instance.writeItem().catch(() => {});
  },
  burst: (instance) =>
    Promise.allSettled(Array.from({ length: burstClients }, () => instance.writeItem())),
  sessions: (instance, signal) => Promise.all([1, 2].map(() => transact(instance, signal))),
  "live-queries": followQueries,
};
