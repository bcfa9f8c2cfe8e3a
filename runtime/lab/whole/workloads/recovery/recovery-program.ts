/** The client of the workload `recovery`. From its host's start, it writes, and reads the data's edition number in every way. */
import { Resolver } from "node:dns/promises";
import type { Any } from "../../../../../sim/protocol/api.ts";
import {
  authorization,
  connect,
  consulUrl,
  host,
  repeat,
  report,
} from "../../application/program.ts";
import { inSession } from "../../application/requests.ts";
import {
  editionKey,
  editionNetwork,
  editionService,
  type RecoveryReport,
  selectEdition,
} from "./recovery-report.ts";

const tell = report<RecoveryReport>;
const client = connect({ retries: 0 });
const resolver = new Resolver({ timeout: 1000, tries: 1 });
resolver.setServers(["127.0.0.1:8600"]);

const editionOf = (rows: readonly Any[]): number => Number(rows[0]?.[0] ?? 0);

/** "No such table" is as wrong as "no rows". Any other error is a refusal. */
function unlessMissing(error: NodeJS.ErrnoException): number {
  const isMissing = ["sql", "42P01", "ENOTFOUND", "ENODATA"].includes(error.code ?? "");
  if (!isMissing) throw error;
  return 0;
}

const readers: Readonly<Record<string, () => Promise<number>>> = {
  "a query": async () => editionOf(await client.query(selectEdition).all()),
  PostgreSQL: async () => editionOf(await inSession(selectEdition)),
  async "Consul's API"() {
    const url = `${consulUrl}/v1/kv/${editionKey}?raw`;
    const response = await fetch(url, { headers: authorization });
    const text = await response.text();
    if (!response.ok && response.status !== 404) throw new Error(text);
    return Number(text);
  },
  async DNS() {
    const [address = ""] = await resolver.resolve4(`${editionService}.service.consul`);
    return Number(address.slice(editionNetwork.length));
  },
};

async function follow(): Promise<void> {
  const way = "a live query";
  try {
    for await (const { rows } of client.subscribe(selectEdition))
      tell({ type: "read", way, edition: editionOf(rows) });
  } catch (error) {
    tell({ type: "read", way, edition: unlessMissing(error as Error) });
  }
}

let lastNumber = 0;

async function write(): Promise<void> {
  const id = `${host.name}.${host.boot}.${++lastNumber}`;
  const statements = [selectEdition, `INSERT INTO logons (id) VALUES ('${id}')`];
  const { results } = await client.transaction(statements, { timeout: 1 });
  tell({ type: "wrote", edition: editionOf(results[0]?.rows ?? []), id });
}

await Promise.all([
  ...Object.entries(readers).map(([way, read]) =>
    repeat(900, async () =>
      tell({ type: "read", way, edition: await read().catch(unlessMissing) }),
    ),
  ),
  repeat(900, follow),
  repeat(1200, write),
]);
