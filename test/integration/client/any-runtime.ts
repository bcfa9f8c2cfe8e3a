/** What a program does with the client, in whatever runs it: `RUNTIME any-runtime.ts ADDRESS`. It prints what it sees. */
import { argv } from "node:process";
import { PatinaClient, PatinaError } from "../../../runtime/client/client.ts";

const nowhere = "127.0.0.1:2";
const client = new PatinaClient({ address: [nowhere, argv[2] ?? ""] });
const seen: unknown[] = [];

await client.execute("INSERT INTO kv VALUES (?, ?)", ["a", 9007199254740993n]);
for (const row of await client.query("SELECT k, v, x'00ff' FROM kv").all()) seen.push(row);
for await (const { rows } of client.subscribe("SELECT count(*) AS n FROM kv").objects()) {
  seen.push(rows[0]);
  if (rows[0]?.["n"] === 2) break;
  await client.execute("INSERT INTO kv VALUES ('b', 1)");
}
const refused: unknown = await client.query("SELEC").catch((error: unknown) => error);
seen.push(refused instanceof PatinaError ? refused.code : "another error");
const alone = new PatinaClient({ address: nowhere, retries: 0 });
seen.push(await alone.status().catch((error: PatinaError) => error.code));
const stop = new AbortController();
const { signal } = stop;
const waiting = client.subscribe("SELECT k FROM kv", { signal })[Symbol.asyncIterator]();
await waiting.next();
setTimeout(() => stop.abort(new DOMException("too late", "TimeoutError")), 0);
seen.push(await waiting.next().catch((error: Error) => error.name));
client.close();

const textOf = (_: string, value: unknown): unknown => {
  if (typeof value === "bigint") return `${value}n`;
  return value instanceof Uint8Array ? `bytes ${value.join()}` : value;
};
console.log(JSON.stringify(seen, textOf));
