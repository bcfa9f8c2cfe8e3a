/** A client of the simulated workload `service` that asks its node where the service runs, in all the ways that a proxy might. */
import { Resolver } from "node:dns/promises";
import type { LiveConnection } from "../../../../../client/client.ts";
import { authorization, connect, consulUrl, repeat } from "../../../application/program.ts";
import type { Way } from "../reports.ts";
import { describe, keepTrying, tell } from "./jobs.ts";

const routes = "SELECT address FROM catalog_health WHERE service = 'web' AND state <> 'critical'";
const everyMs = 2000;
const patienceMs = 5000;

const client = connect();
const resolver = new Resolver({ timeout: 2000, tries: 1 });
resolver.setServers(["127.0.0.1:8600"]);

async function bySql(): Promise<string[]> {
  const rows = await client.query(routes, [], { signal: AbortSignal.timeout(patienceMs) }).all();
  return rows.flat() as string[];
}

function byDns(): Promise<string[]> {
  return resolver.resolve4("web.service.consul").catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOTFOUND" || error.code === "ENODATA") return [];
    throw error;
  });
}

async function byConsul(): Promise<string[]> {
  const options = { headers: authorization, signal: AbortSignal.timeout(patienceMs) };
  const response = await fetch(`${consulUrl}/v1/health/service/web?passing`, options);
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  const entries = (await response.json()) as { Node: { Address: string } }[];
  return entries.map(({ Node }) => Node.Address);
}

function poll(way: Way, ask: () => Promise<string[]>): Promise<never> {
  return keepTrying(way, everyMs, async () =>
    tell({ type: "offered", way, addresses: await ask() }),
  );
}

async function follow(): Promise<void> {
  const job = "a live query";
  let hasRows = false;
  // A connection that is resumed brings no result unless the rows have changed.
  const onConnection = ({ connected, error }: LiveConnection): void =>
    tell({
      type: "ended",
      job,
      error: connected && hasRows ? null : (error?.message ?? "no rows"),
    });
  tell({ type: "began", job });
  try {
    for await (const { rows, changes } of client.subscribe(routes, [], { onConnection })) {
      hasRows = true;
      for (const { type, row } of changes)
        if (type === "delete") tell({ type: "dropped", address: row[0] as string });
      tell({ type: "offered", way: job, addresses: rows.flat() as string[] });
      tell({ type: "ended", job, error: null });
    }
  } catch (error) {
    tell({ type: "ended", job, error: describe(error) });
  }
}

await Promise.all([
  poll("SQL", bySql),
  poll("DNS", byDns),
  poll("Consul's API", byConsul),
  repeat(everyMs, follow),
]);
