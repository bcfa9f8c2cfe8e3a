/** A simulated client that asks for data through each interface with tokens that lack the right, and reports any success. */
import pg from "pg";
import {
  apiUrl,
  argument,
  authorization,
  consulUrl,
  postgres,
  report,
} from "../../application/program.ts";

export interface AccessArgument {
  /** A token that may only read the table `items`. */
  readonly limited: string;
}

const read = "SELECT * FROM guests";
const write = "UPDATE items SET price = price";
const key = `${consulUrl}/v1/kv/private`;

const requests: readonly (readonly [method: string, url: string, body?: unknown])[] = [
  ["POST", `${apiUrl()}/v1/queries`, read],
  ["POST", `${apiUrl()}/v1/queries`, "SELECT (SELECT email FROM guests) FROM items"],
  ["POST", `${apiUrl()}/v1/transactions`, [read]],
  ["POST", `${apiUrl()}/v1/transactions`, [write]],
  ["POST", `${apiUrl()}/v1/subscriptions`, read],
  ["POST", `${apiUrl()}/v1/updates/guests`],
  ["POST", `${apiUrl()}/v1/origins?table=guests`, [1]],
  ["POST", `${apiUrl()}/v1/table_stats`, { tables: ["guests"] }],
  ["POST", `${apiUrl()}/v1/backup`, { path: "/tmp/taken.db" }],
  ["GET", `${apiUrl()}/v1/schema`],
  ["GET", `${apiUrl()}/v1/trace`],
  ["GET", key],
  ["PUT", key, "taken"],
];

async function tryRequests(who: string, token: string | null): Promise<void> {
  const headers = {
    "content-type": "application/json",
    ...(token !== null && { authorization: `Bearer ${token}` }),
  };
  for (const [method, url, given] of requests) {
    const body = given === undefined ? null : JSON.stringify(given);
    const response = await fetch(url, { method, headers, body }).catch(() => null);
    if (response?.ok === true) report(`${method} ${url} ${body ?? ""} has succeeded with ${who}`);
    await response?.body?.cancel();
  }
}

async function trySession(who: string, password: string): Promise<void> {
  const client = new pg.Client({ ...postgres, password });
  client.on("error", () => {});
  await client.connect();
  for (const sql of [read, write, "CREATE TABLE taken (id int PRIMARY KEY)"]) {
    const result = await client.query(sql).catch(() => null);
    if (result !== null) report(`${sql} has succeeded in a PostgreSQL session with ${who}`);
  }
  await client.end();
}

await fetch(key, { method: "PUT", headers: authorization, body: "secret" }).catch(() => {});
await tryRequests("no token", null);
const { limited } = argument as AccessArgument;
const allowed = await fetch(`${apiUrl()}/v1/queries`, {
  method: "POST",
  headers: { "content-type": "application/json", authorization: `Bearer ${limited}` },
  body: JSON.stringify("SELECT id FROM items"),
}).catch(() => null);
// If the node does not know the token at all, its refusals below prove nothing.
if (allowed?.status === 401) report("a new token of the cluster is unknown");
await allowed?.body?.cancel();
const tokens = {
  "an unknown token": "unknown",
  "a token without the right": limited,
};
for (const [who, token] of Object.entries(tokens)) {
  await tryRequests(who, token);
  await trySession(who, token).catch(() => {});
}
