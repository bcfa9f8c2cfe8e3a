/** The client of the workload `live`. It writes, follows live queries of many forms, and compares them with fresh runs. */
import { existsSync } from "node:fs";
import {
  argument,
  below,
  clientOf,
  connect,
  host,
  pick,
  repeat,
  report,
  sleep,
} from "../../application/program.ts";
import { inSession } from "../../application/requests.ts";
import {
  type Follower,
  followUpdates,
  followWithClient,
  followWithFetch,
} from "./live-followers.ts";
import { type Difference, holdFile, type LiveReport } from "./live-report.ts";
import { anyQuery, anyWrite, ranking, selection, transfer } from "./live-statements.ts";

/** A difference is checked again after this long, since most are only changes that have yet to arrive. */
const lookAgainMs = 300;

const furtherQueries = argument as number;
const client = connect();
const peer = pick(host.peers);
const tills = { sql: "SELECT id, cents FROM tills", parameters: [] };
const followers = [
  followWithClient(selection(), client),
  followWithClient(ranking, client),
  ...Array.from({ length: 3 + furtherQueries }, () => followWithClient(anyQuery(), client)),
  // This one sees its node restart.
  followWithClient(anyQuery(), clientOf(peer), peer),
  followWithFetch(anyQuery(), client),
  host.n % 2 === 0 ? followWithClient(tills, client, host.name, checkTills) : followUpdates(client),
];

function checkTills(rows: readonly (readonly unknown[])[]): void {
  if (rows.reduce((sum, [, cents]) => sum + (cents as number), 0) === 0) return;
  const text = `a live query has shown a part of a transfer between tills: ${JSON.stringify(rows)}`;
  report<LiveReport>({ type: "wrong", kind: "half-transaction", text });
}

async function write(): Promise<void> {
  if (existsSync(holdFile)) return;
  const statements = pick([[anyWrite()], [anyWrite(), anyWrite()], [anyWrite(), ...transfer()]]);
  if (below(4) === 0) await inSession(statements.join("; "));
  else await client.transaction(statements);
}

async function differenceOf(follower: Follower): Promise<Difference | null> {
  const { way, query, at, isOrdered } = follower;
  const signal = AbortSignal.timeout(2000);
  const found = await follower.client.query(query.sql, query.parameters, { signal }).all();
  const textOf = (rows: readonly unknown[]): string => {
    const texts = rows.map((row) => JSON.stringify(row));
    return (isOrdered ? texts : texts.sort()).join(" ") || "no rows";
  };
  const [rows, fresh] = [follower.rows === null ? "nothing" : textOf(follower.rows), textOf(found)];
  if (rows === fresh) return null;
  const isConnected = follower.isConnected && follower.rows !== null;
  const name = `${query.sql} ${JSON.stringify(query.parameters)}, followed by ${way} on ${host.name},`;
  return { follower: name, at, isConnected, rows, fresh };
}

async function lastingDifferenceOf(follower: Follower): Promise<Difference | null> {
  if ((await differenceOf(follower)) === null) return null;
  await sleep(lookAgainMs);
  return await differenceOf(follower);
}

async function compare(): Promise<void> {
  const all = await Promise.all(followers.map((one) => lastingDifferenceOf(one).catch(() => null)));
  report<LiveReport>({ type: "compared", differences: all.filter((one) => one !== null) });
}

await Promise.all([repeat(800, write), repeat(1500, compare)]);
