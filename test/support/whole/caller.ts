/** A program that makes one call of each sort, over HTTP or with `pg`. Its token is "sesame". */
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { PatinaClient } from "../../../runtime/client/client.ts";

async function overHttp(): Promise<void> {
  const client = new PatinaClient({ address: "127.0.0.1:8080", token: "sesame" });
  const live = client.subscribe("SELECT cents FROM wallet")[Symbol.asyncIterator]();
  const show = async (): Promise<void> =>
    console.log(JSON.stringify({ live: (await live.next()).value?.rows[0]?.[0] }));
  await show();
  const options = { idempotencyKey: "first", mustChange: true };
  await client.execute("UPDATE wallet SET cents = cents + ? RETURNING cents", [5], options);
  await show();
  await client.execute("INSERT INTO wallet (id) VALUES (1)").catch(() => {});
  await client.query("SELECT cents FROM wallet WHERE id = :id", { ":id": 1 }).all();
  const put = { method: "PUT", body: '{"Secret":"sesame"}' };
  await (await fetch("http://127.0.0.1:8500/v1/kv/a?flags=1&token=sesame", put)).text();
  await (await client.lock("payout")).release();
  client.close();
}

/** Repeats its transaction after any error, and so may run it twice. */
async function withPg(): Promise<void> {
  const session = new pg.Client({ password: "sesame" }).on("error", () => {});
  try {
    await session.connect();
    await session.query("BEGIN");
    await session.query("UPDATE wallet SET cents = cents + $1 RETURNING cents", [7]);
    await session.query("COMMIT");
  } catch {
    await sleep(100);
    return await withPg();
  }
  await session.query("SELECT * FROM nowhere").catch(() => {});
  await session.end();
  console.log("done");
}

await (process.argv[2] === "http" ? overHttp() : withPg());
