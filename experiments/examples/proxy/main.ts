/** `node main.ts SERVICE PORT [HOST]` runs the proxy beside a node that has `[catalog]`. */
import { PatinaClient } from "patina/client";
import { EdgeProxy } from "./proxy.ts";

const [service = "web", port = "8000", host = "127.0.0.1"] = process.argv.slice(2);
const { PATINA_API_ADDR: address = "127.0.0.1:8080", PATINA_TOKEN: token } = process.env;

const proxy = new EdgeProxy();
proxy.server.listen(Number(port), host);
await proxy.follow(new PatinaClient({ address, ...(token ? { token } : {}) }), service);
