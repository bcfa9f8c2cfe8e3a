/** Runs the proxy beside a node that has `[catalog]`. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { PatinaClient } from "patina/client";
import { EdgeProxy } from "./proxy.ts";

const [service = "", port = "", host = "127.0.0.1"] = process.argv.slice(2);
const { PATINA_API_ADDR: address = "127.0.0.1:8080", PATINA_TOKEN: token } = process.env;
const log = (line: string) => process.stderr.write(`${line}\n`);

try {
  if (!/^\d+$/.test(port)) throw new Error("usage: node main.ts SERVICE PORT [HOST]");
  const client = new PatinaClient({ address, ...(token ? { token } : {}) });
  const proxy = new EdgeProxy();
  await once(proxy.server.listen(Number(port), host), "listening");
  log(`listening on ${host}:${port} for ${service}`);
  // The node may start after the proxy.
  for (;;) {
    await proxy.follow(client, service).catch((error: Error) => log(`${error.message}; retrying`));
    await sleep(1000);
  }
} catch (error) {
  log((error as Error).message);
  process.exitCode = 1;
}
