/**
 * An HTTP proxy that sends each request to the nearest healthy instance of a service. It follows one live query on the
 * node of its own host, so routing waits for no other machine. While that node restarts, the last routes stay in use.
 */
import * as http from "node:http";
import { pipeline } from "node:stream";
import type { PatinaClient } from "patina/client";

/** A node that has just joined has no distance yet, and comes last. */
export const routesSql = `
  SELECT id, address, port, region_rank AS rank
  FROM catalog_health LEFT JOIN catalog_distances USING (node)
  WHERE service = ? AND state <> 'critical'
  ORDER BY region_rank NULLS LAST, node, id`;

export interface Route {
  readonly id: string;
  readonly address: string;
  readonly port: number;
  readonly rank: number | null;
}

const maxAttempts = 3;

/** The instances to try for request number `turn`: the nearest region first. Those of a region take turns. */
export function choose(routes: readonly Route[], turn: number): Route[] {
  const regions = [...Map.groupBy(routes, ({ rank }) => rank).values()];
  return regions
    .flatMap((all) => [...all.slice(turn % all.length), ...all.slice(0, turn % all.length)])
    .slice(0, maxAttempts);
}

export class EdgeProxy {
  readonly server = http.createServer((request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });
  routes: readonly Route[] = [];
  /** How long an instance may be silent. */
  timeoutMs = 10_000;
  #turn = 0;

  /** Keeps the routes current until the client is closed. After the first rows, it reconnects by itself. */
  async follow(client: PatinaClient, service: string): Promise<void> {
    for await (const { rows } of client.subscribe(routesSql, [service]).objects<Route>())
      this.routes = rows;
  }

  async #serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const routes = choose(this.routes, this.#turn++);
    const left = new AbortController();
    response.on("close", () => left.abort());
    for (const route of isRepeatable(request) ? routes : routes.slice(0, 1)) {
      const answer = await this.#forward(request, route, left.signal).catch(() => null);
      if (answer === null) continue;
      // Node.js frames the body as this client needs it: HTTP/1.0 has no chunks.
      delete answer.headers["transfer-encoding"];
      response.writeHead(answer.statusCode ?? 502, endToEnd(answer.headers));
      // If either side breaks off, so does the other.
      return void pipeline(answer, response, () => {});
    }
    if (routes.length === 0) response.writeHead(503).end("no healthy instance\n");
    else response.writeHead(502, { connection: "close" }).end("no instance answered\n");
  }

  #forward(request: http.IncomingMessage, { address: host, port }: Route, signal: AbortSignal) {
    return new Promise<http.IncomingMessage>((resolve, reject) => {
      const { method, url: path, socket } = request;
      const headers = { ...endToEnd(request.headers), "x-forwarded-for": socket.remoteAddress };
      const options = { host, port, method, path, headers, signal, timeout: this.timeoutMs };
      const sent = http.request(options, resolve).on("error", reject);
      sent.on("timeout", () => sent.destroy(new Error("timed out")));
      if (isRepeatable(request)) sent.end();
      else request.pipe(sent);
    });
  }
}

/** Routes lag behind a failure, so a read tries the next instance. A write may have taken effect, and is sent once. */
function isRepeatable({ method, headers }: http.IncomingMessage): boolean {
  const hasBody = "transfer-encoding" in headers || Number(headers["content-length"]) > 0;
  return (method === "GET" || method === "HEAD") && !hasBody;
}

/** Leaves out the usual headers of a single connection. Those that frame the body stay, and Node.js obeys them. */
function endToEnd(headers: http.IncomingHttpHeaders): http.IncomingHttpHeaders {
  const ofConnection = /^(connection|keep-alive|proxy-.*|te|upgrade)$/;
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !ofConnection.test(name)));
}
