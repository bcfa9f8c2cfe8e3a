/**
 * `npm run bench once`: three nodes sell the same seats at the same moments, in the ways that
 * docs/develop/only-once.md describes. Reports how many are sold twice, and how long a sale takes.
 */
import { parseArgs } from "node:util";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { PatinaClient, PatinaError, type TransactOptions } from "../../runtime/client/client.ts";
import { median } from "../../runtime/cli/common/format.ts";
import { OwnCluster } from "../common/cluster-own.ts";

const schema = `
CREATE TABLE seat (id INTEGER PRIMARY KEY NOT NULL, buyer TEXT);
CREATE TABLE sale (id TEXT PRIMARY KEY NOT NULL, seat INTEGER NOT NULL UNIQUE, buyer TEXT);
`;

const defaultSeats = "60";

/** @returns whether this buyer is told that the seat is theirs. */
type Sale = (nodes: readonly PatinaClient[], at: number, seat: number) => Promise<boolean>;

const take = "UPDATE seat SET buyer = ? WHERE id = ? AND buyer IS NULL";

const ways: Readonly<Record<string, Sale>> = {
  "INSERT into a UNIQUE column": (nodes, at, seat) => {
    const id = `${seat} at ${at}`;
    return sells(nodes, at, [
      "INSERT INTO sale (id, seat, buyer) VALUES (?, ?, ?)",
      [id, seat, id],
    ]);
  },
  "UPDATE … WHERE buyer IS NULL": (nodes, at, seat) =>
    sells(nodes, at, [take, [buyerAt(at), seat]], { mustChange: true }),
  "the same, and wait=decided": async (nodes, at, seat) => {
    const buyer = buyerAt(at);
    const options = { mustChange: true, wait: "decided", waitTimeout: 30 } as const;
    if (!(await sells(nodes, at, [take, [buyer, seat]], options))) return false;
    const rows = await (nodes[at] as PatinaClient).query([
      "SELECT buyer FROM seat WHERE id = ?",
      [seat],
    ]);
    for await (const [found] of rows) return found === buyer;
    return false;
  },
  "the same, at the seat's home node": (nodes, at, seat) =>
    sells(nodes, seat % nodes.length, [take, [buyerAt(at), seat]], { mustChange: true }),
};

function buyerAt(at: number): string {
  return `buyer at ${at}`;
}

/** @returns false where the statement was refused; other errors are thrown. */
async function sells(
  nodes: readonly PatinaClient[],
  at: number,
  statement: readonly [string, readonly (string | number)[]],
  options: TransactOptions = {},
): Promise<boolean> {
  try {
    const { peers } = await (nodes[at] as PatinaClient).transact([[...statement]], options);
    return peers === undefined || peers.applied === peers.wanted;
  } catch (error) {
    if (error instanceof PatinaError && ["sql", "nothing_changed"].includes(error.code))
      return false;
    throw error;
  }
}

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seats: { type: "string", default: defaultSeats },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help || !(Number(values.seats) >= 1)) {
    process.stderr.write(`usage: npm run bench once -- [--seats N]    (default ${defaultSeats})\n`);
    process.exitCode = 2;
    return;
  }
  await using cluster = await OwnCluster.make(3, { schema, settings: { "gossip.sign": false } });
  await cluster.form();
  const nodes = cluster.urls.map((address) => new PatinaClient({ address }));
  const rows = [["three buyers at once for each seat", "sold", "sold twice", "median ms"]];
  for (const [way, sale] of Object.entries(ways)) {
    await emptySeats(nodes, Number(values.seats));
    const { wins, ms } = await sell(nodes, Number(values.seats), sale);
    const sold = wins.filter((n) => n > 0).length;
    const twice = wins.filter((n) => n > 1).length;
    rows.push([way, String(sold), String(twice), median(ms).toFixed(1)]);
  }
  const lines = formatTable(rows, ["left", "right", "right", "right"]);
  process.stdout.write(`${lines.join("\n")}\n`);
}

async function emptySeats(nodes: readonly PatinaClient[], seats: number): Promise<void> {
  const ids = Array.from({ length: seats }, (_, id) => id);
  await (nodes[0] as PatinaClient).transact(
    ids.map((id) => ["INSERT OR REPLACE INTO seat (id, buyer) VALUES (?, NULL)", [id]] as const),
    { wait: "all", waitTimeout: 30 },
  );
}

/** One buyer per node tries to buy each seat, all at the same moment. */
async function sell(
  nodes: readonly PatinaClient[],
  seats: number,
  sale: Sale,
): Promise<{ readonly wins: readonly number[]; readonly ms: readonly number[] }> {
  const wins: number[] = [];
  const ms: number[] = [];
  for (let seat = 0; seat < seats; seat++) {
    const told = await Promise.all(
      nodes.map(async (_, at) => {
        const begunMs = performance.now();
        const isSold = await sale(nodes, at, seat);
        ms.push(performance.now() - begunMs);
        return isSold;
      }),
    );
    wins.push(told.filter(Boolean).length);
  }
  return { wins, ms };
}
