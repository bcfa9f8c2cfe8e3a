/** The client of the workload `transfers`. Each transfer inserts into two tables at once, and reads count each one's rows. */
import pg from "pg";
import type { Any } from "../../../../../sim/protocol/api.ts";
import { below, connect, host, pick, postgres, repeat, report } from "../../application/program.ts";
import { inSession } from "../../application/requests.ts";
import type { Count, TransfersReport } from "./transfers-report.ts";

const tell = report<TransfersReport>;
const client = connect();

const countRows = `SELECT transfer, size, count(*) FROM
  (SELECT transfer, size FROM debits UNION ALL SELECT transfer, size FROM credits) AS entries
  GROUP BY transfer, size`;
/** With this memo in each of its rows, a large transfer travels in several chunks. */
const large = { entries: 3, memo: "x".repeat(8000) };

let lastNumber = 0;

function statementsOf(transfer: string): string[] {
  const { entries, memo } = below(12) === 0 ? large : { entries: 1 + below(2), memo: "" };
  const rows = Array.from(
    { length: entries },
    (_, i) => `('${transfer}/${i}', '${transfer}', ${2 * entries}, '${memo}')`,
  );
  // A transaction whose second statement fails must leave nothing of its first.
  const tables = below(8) === 0 ? ["debits", "debits"] : ["debits", "credits"];
  return tables.map((table) => `INSERT INTO ${table} VALUES ${rows.join()}`);
}

async function write(): Promise<void> {
  const transfer = `${host.name}.${host.boot}.${++lastNumber}`;
  const statements = statementsOf(transfer);
  if (below(3) === 0) {
    await inSession(statements.join("; "));
    return tell({ type: "acknowledged", transfer });
  }
  const options = below(3) === 0 ? ({ wait: "all", waitTimeout: 0.5 } as const) : {};
  const { actor_id: actor, version, peers } = await client.transaction(statements, options);
  const confirmations = peers?.applied ?? 0;
  tell({ type: "acknowledged", transfer, version: `${actor}:${version}`, confirmations });
}

function countsOf(rows: readonly Any[]): Count[] {
  return rows.map(([transfer, size, found]) => [transfer, Number(size), Number(found)]);
}

const queries = {
  "the client": (sql: string) => client.query(sql).all(),
  PostgreSQL: inSession,
};

async function read(): Promise<void> {
  const { heads } = await client.status({ allHeads: true });
  tell({ type: "claimed", versions: Object.entries(heads).map((head) => head.join(":")) });
  const [way, query] = pick(Object.entries(queries));
  tell({ type: "asks" });
  tell({ type: "read", way, counts: countsOf(await query(countRows)) });
  const steps = await query("SELECT * FROM steps");
  if (steps.flat().includes(null)) tell({ type: "half migrated", way });
}

async function follow(): Promise<void> {
  for await (const { rows } of client.subscribe(countRows))
    tell({ type: "followed", way: "a live query", counts: countsOf(rows) });
}

async function migrate(): Promise<void> {
  const column = `step_${host.boot}_${++lastNumber}`;
  const session = new pg.Client(postgres).on("error", () => {});
  await session.connect();
  await session
    .query(`ALTER TABLE steps ADD COLUMN ${column} int; UPDATE steps SET ${column} = 1`)
    .finally(() => session.end());
}

await Promise.all([
  // A node's own commit also syncs what it has merged, so one node makes none.
  host.n !== 1 && repeat(700, write),
  repeat(700, read),
  repeat(1000, follow),
  host.n === 0 && repeat(6000, migrate),
]);
