/** `fetch` for a script on simulated hosts. */
import type { IncomingMessage } from "node:http";
import { request } from "../../../runtime/lab/os/builtins/http.ts";
import { connect } from "../../../runtime/lab/os/builtins/net.ts";
import { runningCluster } from "../whole-cluster.ts";

/** The request is made on the machine that the URL names, over loopback, so no partition affects it. A body must be a string. */
export function fetch(url: string | URL | Request, init: RequestInit = {}): Promise<Response> {
  const { hostname, port, pathname, search, href } = new URL(
    url instanceof Request ? url.url : url,
  );
  const machine = runningCluster().simulation.find(hostname);
  if (machine === undefined) throw new Error(`no simulated machine is called ${hostname}`);
  return new Promise((resolve, reject) => {
    request(`http://127.0.0.1:${port}${pathname}${search}`, {
      method: init.method,
      headers: Object.fromEntries(new Headers(init.headers)),
      signal: init.signal ?? undefined,
      createConnection: () => connect({ machine, port: Number(port) }),
    })
      .on("response", (incoming) => resolve(responseOf(incoming, href)))
      .on("error", (cause) => reject(new TypeError("fetch failed", { cause })))
      .end(init.body);
  });
}

function responseOf(incoming: IncomingMessage, url: string): Response {
  const body = new ReadableStream<Uint8Array>({
    start(stream) {
      incoming.on("data", (bytes: Buffer) => stream.enqueue(bytes));
      incoming.on("end", () => stream.close()).on("error", (error) => stream.error(error));
    },
    cancel: () => void incoming.removeAllListeners("data").removeAllListeners("end").destroy(),
  });
  const headers = incoming.headers as Record<string, string>;
  const response = new Response(body, { status: incoming.statusCode ?? 0, headers });
  return Object.defineProperty(response, "url", { value: url });
}
