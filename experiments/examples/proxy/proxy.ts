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

/** A read that crashes its instance must not reach all of them. */
const maxSends = 3;

/** Why there is no answer: no connection was made, it broke, or the instance took too long. */
type Failure = "unsent" | "lost" | "slow";

/** The instances to try for request number `turn`: the nearest region first. Those of a region take turns. */
export function choose(routes: readonly Route[], turn: number): Route[] {
  const regions = [...Map.groupBy(routes, ({ rank }) => rank).values()];
  return regions.flatMap((all) => [
    ...all.slice(turn % all.length),
    ...all.slice(0, turn % all.length),
  ]);
}

export class EdgeProxy {
  readonly server = http.createServer((request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });
  routes: readonly Route[] = [];
  connectTimeoutMs = 2000;
  /** How long an instance that has a request may be silent. */
  timeoutMs = 60_000;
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
    let sendsLeft = isRepeatable(request) ? maxSends : 1;
    // Routes lag behind a failure, so the first instance may be gone.
    for (const route of routes) {
      const answer = await this.#forward(request, route, left.signal);
      if (answer === "slow")
        return void response.writeHead(504, { connection: "close" }).end("no answer in time\n");
      if (left.signal.aborted || (answer === "lost" && --sendsLeft === 0)) break;
      if (typeof answer === "string") continue;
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
    const { promise, resolve } = Promise.withResolvers<http.IncomingMessage | Failure>();
    const { method, url: path, socket: client } = request;
    const headers = { ...endToEnd(request.headers), "x-forwarded-for": client.remoteAddress };
    const isRead = isRepeatable(request);
    // A write gets a new connection: on a kept one, a dead instance shows only after the write is sent.
    const agent = isRead ? http.globalAgent : false;
    const timeout = this.connectTimeoutMs;
    const sent = http.request({ host, port, method, path, headers, signal, agent, timeout });
    let failure: Failure = "unsent";
    const send = () => {
      failure = "lost";
      sent.setTimeout(this.timeoutMs, () => resolve("slow"));
      if (isRead) sent.end();
      else request.pipe(sent);
    };
    // The body stays unread until there is a connection, so that the next instance can have it.
    sent.on("socket", (socket) => (sent.reusedSocket ? send() : socket.once("connect", send)));
    sent.on("response", resolve).on("error", () => resolve(failure));
    sent.on("timeout", () => sent.destroy());
    // Only the routes tell a dead host from a slow one.
    const isRouted = () => this.routes.some((one) => one.address === host && one.port === port);
    const watch = setInterval(() => isRead && !isRouted() && sent.destroy(), 100);
    return promise.finally(() => clearInterval(watch));
  }
}

/** A read may be sent again. A write that has reached an instance may have taken effect, so it is sent once. */
function isRepeatable({ method, headers }: http.IncomingMessage): boolean {
  const hasBody = "transfer-encoding" in headers || Number(headers["content-length"]) > 0;
  return (method === "GET" || method === "HEAD") && !hasBody;
}

/** Leaves out the usual headers of a single connection. Those that frame the body stay, and Node.js obeys them. */
function endToEnd(headers: http.IncomingHttpHeaders): http.IncomingHttpHeaders {
  const ofConnection = /^(connection|keep-alive|proxy-.*|te|upgrade)$/;
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !ofConnection.test(name)));
}
