/** `node:http` for simulated Patina nodes: Node.js's own implementation of HTTP/1.1, running over simulated sockets. */
import type { ClientRequest, RequestListener, RequestOptions, Server } from "node:http";
import type { Duplex } from "node:stream";
import { notSimulated } from "../kernel/errors.ts";
import { connect, type ConnectOptions } from "./net.ts";

const real = process.getBuiltinModule("node:http");

export class Agent extends real.Agent {
  override createConnection(options: RequestOptions): Duplex {
    return connect(options as ConnectOptions);
  }
}

export function request(url: string | URL, options: RequestOptions, ...rest: []): ClientRequest {
  const hasOwn = options.agent instanceof Agent || options.createConnection !== undefined;
  return real.request(url, hasOwn ? options : { ...options, agent: new Agent() }, ...rest);
}

/** The server cannot listen. A Patina node does not need that, since it accepts connections itself and hands them to the server. */
function createServer(options: object, answer: RequestListener): Server {
  const server = real.createServer(options, (incoming, response) => {
    // The date would be the real one.
    response.sendDate = false;
    answer(incoming, response);
  });
  server.listen = notSimulated("http.Server.listen");
  // This stops the check for slow requests, which has a real timer, and nothing else.
  return server.on("listening", () => server.close(() => {}));
}

export const http: object = { Agent, createServer, request };
export const https: object = { Agent, request: notSimulated("HTTPS") };
