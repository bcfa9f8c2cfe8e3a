/** Runs each job at most once, credits its price to a wallet, and pays the wallet out. Start one beside each node. */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Executed, PatinaClient, PatinaError, type TransactOptions } from "patina/client";

const { PATINA_API_ADDR: address = "127.0.0.1:8080", PATINA_TOKEN: token } = process.env;
const client = new PatinaClient({ address, ...(token ? { token } : {}) });

/** False after status 202: the write has committed, but its wait ran out of time. */
function isConfirmed({ peers }: Executed): boolean {
  return peers !== undefined && peers.applied >= peers.wanted;
}

/** Returns whether this worker has won the job. */
async function claim(job: number): Promise<boolean> {
  const mine = randomUUID();
  const sql = "UPDATE job SET claim = ? WHERE id = ? AND claim IS NULL";
  const attempt = () => client.execute(sql, [mine, job], { wait: "decided" });
  while (!isConfirmed(await attempt())) await sleep(500);
  const won = await client.query("SELECT 1 FROM job WHERE id = ? AND claim = ?", [job, mine]).all();
  return won.length > 0;
}

/** Adds to a sum of the wallet, and tries again for as long as the node is away. */
async function add(
  sum: "earned" | "paid",
  cents: number,
  options: TransactOptions = {},
): Promise<Executed> {
  const once = { ...options, idempotencyKey: randomUUID() };
  for (;;) {
    try {
      return await client.execute(`UPDATE wallet SET ${sum} = ${sum} + ?`, [cents], once);
    } catch (error) {
      if (!(error instanceof PatinaError)) throw error;
      if (error.code !== "unreachable" && error.status !== 503) throw error;
      await sleep(500);
    }
  }
}

async function balance(): Promise<number> {
  const [wallet] = await client.query("SELECT earned - paid FROM wallet").all();
  return Number(wallet?.[0]);
}

async function payOut(): Promise<void> {
  const lock = await client.lock("payout");
  const cents = await balance();
  if (cents > 0) {
    // The lock's next holder must see the debit, even if this host is lost.
    const debit = await add("paid", cents, { wait: "all" });
    if (isConfirmed(debit) && !lock.signal.aborted) console.log(JSON.stringify({ paid: cents }));
    else await add("paid", -cents);
  }
  await lock.release();
}

const free = "SELECT id, cents FROM job WHERE claim IS NULL ORDER BY id LIMIT 1";
for await (const { rows } of client.subscribe(free)) {
  for (const [job, cents] of rows as [number, number][]) {
    if (!(await claim(job))) continue;
    console.log(JSON.stringify({ ran: job, cents }));
    await add("earned", cents);
    await payOut();
  }
}
