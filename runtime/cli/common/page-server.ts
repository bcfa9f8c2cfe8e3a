/** The HTTP server of the commands that show pages in the user's browser. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { systemReason, usageError } from "./exit-codes.ts";
import type { Terminal } from "./terminal.ts";

export interface ListenAddress {
  readonly host: string;
  /** 0 picks any free port. */
  readonly port: number;
}

export interface PageServer {
  readonly url: string;
  readonly close: () => Promise<void>;
}

/**
 * @param headers of every response, errors included.
 * @param answer gets only GET and HEAD requests, each with its path, which is still percent-encoded.
 * @throws CliError (exit 2) if the port cannot be taken.
 */
export async function startPageServer(
  { host, port }: ListenAddress,
  headers: Readonly<Record<string, string>>,
  answer: (request: IncomingMessage, response: ServerResponse, path: string) => void,
): Promise<PageServer> {
  const server = createServer((request, response) => {
    for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
    if (!isOurHost(request.headers.host, host)) {
      // A foreign host name that resolves to this machine (DNS rebinding) must not be able to read a trace.
      fail(response, 421, "the Host header does not match this server's address");
    } else if (request.method !== "GET" && request.method !== "HEAD") {
      response.setHeader("Allow", "GET, HEAD");
      fail(response, 405, "method not allowed; use GET");
    } else answer(request, response, (request.url ?? "/").replace(/[?#].*$/s, ""));
  });
  try {
    await once(server.listen(port, host), "listening");
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    const why = code === "EADDRINUSE" ? "address already in use" : systemReason(error);
    throw usageError(`cannot listen on ${host}, port ${port}: ${why}`);
  }
  const name = host.includes(":") ? `[${host}]` : host;
  const url = `http://${name}:${(server.address() as AddressInfo).port}`;
  return { url, close: () => closeServer(server) };
}

/** Prints the server's address, and closes it at the first signal. */
export async function serveUntilSignal(
  server: PageServer,
  json: boolean,
  terminal: Terminal,
): Promise<void> {
  const signalled = new Promise<void>((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => resolve());
  });
  terminal.print(json ? JSON.stringify({ url: server.url }) : server.url);
  terminal.talk("Open it in a browser; press Ctrl-C to stop.");
  await signalled;
  await server.close();
}

function closeServer(server: Server): Promise<void> {
  server.closeAllConnections();
  return new Promise((resolve) => {
    server.close(() => resolve());
  });
}

/** Whether the Host header is acceptable: a server on loopback answers only to loopback names. */
function isOurHost(header: string | undefined, host: string): boolean {
  if (!isLoopback(host)) return true;
  return isLoopback((header ?? "").replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1"));
}

export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127(\.\d{1,3}){3}$/.test(host);
}

export function fail(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { "Content-Type": "text/plain; charset=utf-8" }).end(`${text}\n`);
}
