/** One host's instance of the service `web`. Half of the hosts have it probed over HTTP, and the others send heartbeats. */
import { createServer } from "../../os/builtins/net.ts";
import { sleep } from "../../os/builtins/timers.ts";
import type { WholeHost } from "../hosts/host.ts";
import { running } from "../../os/kernel/thread.ts";

const port = 80;
const heartbeatMs = 1500;
const probed = { http: `http://127.0.0.1:${port}/`, interval: "2s" };
const ttlSeconds = 5;
const beating = { ttl: `${ttlSeconds}s` };

export interface Service {
  isUp(): boolean;
  /** From when its check fails, unless the instance shows itself again. */
  failsUs: number;
  /** When the instance last showed itself after its check had failed. */
  recoveredUs?: number;
}

/** Runs until the signal is aborted. While `isUp` is false, the instance answers nobody and sends nothing. */
export async function serve(
  { machine, consul }: WholeHost,
  service: Service,
  signal: AbortSignal,
): Promise<void> {
  const passUntil = (failsUs: number): void => {
    const { nowUs } = running();
    if (service.failsUs <= nowUs) service.recoveredUs = nowUs;
    service.failsUs = failsUs;
  };
  const server = createServer((socket) => {
    socket.on("error", () => {});
    if (service.isUp()) passUntil(Infinity);
    else service.failsUs = Math.min(service.failsUs, running().nowUs);
    if (!service.isUp()) socket.destroy();
    else socket.once("data", () => socket.end("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n"));
  }).listen({ machine, port });
  signal.addEventListener("abort", () => server.close());
  const check = machine.n % 2 === 0 ? probed : beating;
  const instance = { name: "web", port, check: { ...check, status: "passing" } };
  const put = async (path: string, body?: object): Promise<boolean> =>
    (await consul.put(`/v1/agent/${path}`, body, { timeoutMs: heartbeatMs })).status === 200;
  for (let isRegistered = false; !signal.aborted; await sleep(heartbeatMs)) {
    if (!service.isUp()) continue;
    if (check === beating) passUntil(running().nowUs + ttlSeconds * 1e6);
    if (!isRegistered) isRegistered = await put("service/register", instance);
    else if (check === beating) await put("check/pass/service:web");
  }
}
