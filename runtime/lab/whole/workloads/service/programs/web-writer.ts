/** A client of the simulated workload `service` that inserts rows, and reports the problems that the node's status lists. */
import { connect, host } from "../../../application/program.ts";
import { insert, insertOptions, keepTrying, tell, writeItem } from "./jobs.ts";

const everyMs = 4000;
const client = connect();

function writeEvent(): Promise<void> {
  return insert("events", (id) =>
    client.execute("INSERT INTO events VALUES (?, ?)", [id, host.name], insertOptions),
  );
}

async function readStatus(): Promise<void> {
  const { problems } = await client.status();
  const members = problems.some(({ code }) => code === "store_stalled")
    ? await client.members()
    : [];
  const isOverloaded = members.some(
    ({ name, stall }) => name === host.name && stall?.cause === "overloaded",
  );
  tell({ type: "status", problems, isOverloaded });
}

await Promise.all([
  keepTrying("status", everyMs, readStatus),
  keepTrying("writes", everyMs, writeEvent),
  keepTrying("migrated-writes", everyMs, () => writeItem(client)),
]);
