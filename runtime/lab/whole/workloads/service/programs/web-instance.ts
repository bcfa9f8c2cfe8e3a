/** A simulated instance of the service `web`, to test discovery. Half are probed over HTTP, and the others send heartbeats. */
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import { authorization, consulUrl, host, sleep } from "../../../application/program.ts";
import { downFile } from "../reports.ts";
import { tell } from "./jobs.ts";

const port = 80;
const heartbeatMs = 1500;
const ttlMs = 5000;
const isProbed = host.n % 2 === 0;
const check = isProbed
  ? { http: `http://127.0.0.1:${port}/`, interval: "2s" }
  : { ttl: `${ttlMs / 1000}s` };

async function put(path: string, body?: object): Promise<boolean> {
  try {
    const response = await fetch(`${consulUrl}/v1/agent/${path}`, {
      method: "PUT",
      headers: authorization,
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(heartbeatMs),
    });
    await response.text();
    return response.ok;
  } catch {
    return false;
  }
}

createServer((request, response) => {
  const isDown = existsSync(downFile);
  tell({ type: isDown ? "failed-probe" : "passed" });
  if (isDown) request.socket.destroy();
  else response.end();
}).listen(port);

const instance = { name: "web", port, check: { ...check, status: "passing" } };
for (let isRegistered = false; ; await sleep(heartbeatMs)) {
  if (existsSync(downFile)) continue;
  if (!isProbed) tell({ type: "passed", forMs: ttlMs });
  if (!isRegistered) isRegistered = await put("service/register", instance);
  else if (!isProbed) await put("check/pass/service:web");
}
