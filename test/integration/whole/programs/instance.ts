/** An instance of the service `web`, which registers itself. */
import { once } from "node:events";
import { createServer } from "node:http";
import { hostname } from "node:os";

await once(
  createServer((_request, response) => response.end(hostname())).listen(3000),
  "listening",
);
const body = JSON.stringify({ Name: "web", Port: 3000 });
await fetch("http://127.0.0.1:8500/v1/agent/service/register", { method: "PUT", body });
