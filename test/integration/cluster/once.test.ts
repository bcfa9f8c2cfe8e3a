/** What must happen once, whoever else tries at the same moment (docs/develop/only-once.md). */
import { expect, test } from "vitest";
import { PatinaClient, PatinaError } from "../../../runtime/client/client.ts";
import { startedCluster } from "../../support/node-process.ts";

const seats = 25;
const take = "UPDATE kv SET v = ? WHERE k = ? AND v IS NULL";

/** What a buyer is told. */
async function buy(client: PatinaClient, buyer: string, seat: string, waitTimeout = 60) {
  const options = { mustChange: true, wait: "decided", waitTimeout } as const;
  try {
    const { peers } = await client.transact([[take, [buyer, seat]]], options);
    if (peers === undefined || peers.applied < peers.wanted) return "undecided";
  } catch (error) {
    expect(error).toBeInstanceOf(PatinaError);
    expect((error as PatinaError).code).toBe("nothing_changed");
    return "taken";
  }
  const rows = await client.query(["SELECT v FROM kv WHERE k = ?", [seat]]);
  for await (const [found] of rows) return found === buyer ? "bought" : "taken";
  return "no seat";
}

test("one of three buyers gets each seat; none does while a node is away, even after a restart", async () => {
  const cluster = await startedCluster();
  const clients = cluster.nodes.map(({ api }) => new PatinaClient({ address: api }));
  const first = clients[0] as PatinaClient;
  const names = Array.from({ length: seats + 2 }, (_, seat) => `seat ${seat}`);
  const free = names.map((name) => ["INSERT INTO kv VALUES (?, NULL)", [name]] as const);
  await first.transact(free, { wait: "all", waitTimeout: 60 });
  for (const name of names.slice(2)) {
    const told = await Promise.all(clients.map((client, at) => buy(client, `buyer ${at}`, name)));
    expect(told.toSorted()).toEqual(["bought", "taken", "taken"]);
  }
  await cluster.node(2).end("SIGKILL");
  const isDown = async (): Promise<boolean> =>
    (await first.members()).some(({ state }) => state === "down");
  await expect.poll(isDown).toBe(true);
  expect(await buy(first, "buyer 0", names[0] as string, 1)).toBe("undecided");
  // The list of members is gone with the process, but the node remembers that it was not alone.
  await cluster.node(1).end("SIGKILL");
  await cluster.node(0).end("SIGTERM");
  const alone = new PatinaClient({ address: (await cluster.start(0)).api });
  await expect.poll(async () => (await alone.status()).ready).toBe(true);
  expect(await buy(alone, "buyer 0", names[1] as string, 1)).toBe("undecided");
});
