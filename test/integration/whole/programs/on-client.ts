/** Follows a table, takes a lock, and goes on at another node when its own has gone. */
import { PatinaClient } from "../../../../packaging/exports/client.ts";

const client = new PatinaClient({ address: ["127.0.0.1:8080", "b:8080"] });
const lock = await client.lock("report", { wait: 60 });
await client.execute("INSERT INTO notes VALUES (1, 'locked')", [], { wait: "all" });
await lock.release();
for await (const { rows } of client.subscribe("SELECT text FROM notes ORDER BY id").objects()) {
  console.log(rows.map(({ text }) => text as string).join());
  if (rows.length === 2) break;
}
client.close();
