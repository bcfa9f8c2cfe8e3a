/** Serves `/metrics` and the health probes on a separate address (`telemetry.prometheus_addr`), without API tokens or TLS. */
import type { RequestListener } from "node:http";
import type { FrontEnd } from "../../common/front-end.ts";
import type { Listener } from "../../common/listener.ts";
import { servePlainHttp } from "../../common/plain-http.ts";
import type { NodeMetrics } from "../../../engine/observe/metrics.ts";
import type { NodeService } from "../../../engine/service/node-service.ts";
import { whyForeign } from "../../common/cors.ts";

const maxConnections = 1024;
const paths = ["/metrics", "/livez", "/readyz"];
const plainText = { "content-type": "text/plain" };

/** @throws ListenError */
export function startMetricsServer(
  listener: Listener,
  node: Pick<NodeService, "status" | "unready">,
  metrics: NodeMetrics,
  corsOrigins: readonly string[],
): Promise<FrontEnd> {
  const answer: RequestListener = (request, response) => {
    const refusal = whyForeign(request.headers, corsOrigins);
    if (refusal !== null) {
      response.writeHead(403, plainText).end(`${refusal.message}\n`);
      return;
    }
    const path = (request.url ?? "").replace(/[?#].*$/s, "");
    if (!paths.includes(path) || (request.method !== "GET" && request.method !== "HEAD")) {
      response.writeHead(404, plainText).end(`this address serves only GET ${paths.join(", ")}\n`);
      return;
    }
    if (path !== "/metrics") {
      const why = path === "/readyz" ? node.unready : null;
      response.writeHead(why === null ? 200 : 503, plainText).end(`${why ?? "ok"}\n`);
      return;
    }
    node
      .status()
      .then((status) => metrics.text(status))
      .then(
        (text) => response.writeHead(200, { "content-type": metrics.contentType }).end(text),
        (error: Error) => response.writeHead(503, plainText).end(`${error.message}\n`),
      );
  };
  return servePlainHttp(listener, answer, { maxConnections });
}
