/** The client of the workload `erasure`. It stores recognizable values, deletes or overwrites them, and reports which are gone. */
import {
  argument,
  authorization,
  below,
  connect,
  consulUrl,
  host,
  pick,
  repeat,
  report,
} from "../../application/program.ts";
import { marksOf, wordOf } from "./marks.ts";

const allValues = `SELECT name || ifnull(passport, '') FROM patients
  UNION ALL SELECT CAST(scan AS TEXT) FROM visits
  UNION ALL SELECT pin FROM cards
  UNION ALL SELECT CAST(value AS TEXT) FROM catalog_keys`;

const { mustRetry } = argument as { readonly mustRetry: boolean };

/** With retries, the node stores each response under a key. A purge spares its rows for 30 s, so few runs can afford that. */
const client = connect({ retries: below(20) === 0 || mustRetry ? 3 : 0 });

let lastMark = (host.n * 10 + host.boot) * 1000;
let shown = new Set<number>();

const word = (): string => wordOf(++lastMark);
/** Some need overflow pages. */
const text = (): string => `${word()} `.repeat(pick([1, 1, 30, 600]));
const anyKey = (column: string, table: string): string =>
  `(SELECT ${column} FROM ${table} ORDER BY random() LIMIT 1)`;

function anyWrite(): string {
  return pick([
    `INSERT INTO patients VALUES ('${word()}', '${text()}', 1) RETURNING passport`,
    `INSERT INTO visits (scan) VALUES (CAST('${text()}' AS BLOB))`,
    `UPDATE patients SET passport = '${text()}' WHERE name = ${anyKey("name", "patients")}`,
    `DELETE FROM patients WHERE name = ${anyKey("name", "patients")} RETURNING name`,
    `DELETE FROM visits WHERE id = ${anyKey("id", "visits")}`,
    // Cards are never deleted, since that could bring a concurrent insert to light again.
    `UPDATE cards SET pin = '${word()}'`,
  ]);
}

async function putKey(): Promise<void> {
  // If the cluster has voters, they decide the keys under `locks/` by consensus.
  const key = `${pick(["secrets", "locks"])}/secret-of-${host.name}`;
  const request = { method: "PUT", headers: authorization, body: word() };
  await (await fetch(`${consulUrl}/v1/kv/${key}`, request)).text();
}

async function look(): Promise<void> {
  const living = marksOf(...(await client.query(allValues).all()).flat());
  report<number[]>([...shown.difference(living)]);
  shown = living;
}

async function write(): Promise<void> {
  await (below(3) === 0 ? putKey() : client.transaction([anyWrite(), anyWrite(), anyWrite()]));
  await look();
}

async function follow(): Promise<void> {
  for await (const _ of client.subscribe("SELECT name, passport FROM patients"));
}

/** All hosts insert this key at once. */
async function insertCard(): Promise<void> {
  const pin = word();
  const insert = `INSERT INTO cards VALUES (1, '${pin}') ON CONFLICT DO NOTHING`;
  // Another host's insert usually hides this one before a query can show it.
  if ((await client.execute(insert)).rows_affected > 0) shown = marksOf(pin);
  await look();
}

await insertCard().catch(() => {});
await Promise.all([repeat(800, write), ...(host.n % 2 === 0 ? [repeat(1000, follow)] : [])]);
