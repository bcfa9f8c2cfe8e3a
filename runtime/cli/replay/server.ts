/**
 * Serves the visualizer on loopback, and one trace file beside it. Only the page's own files and
 * that trace are served, whatever path is requested.
 */
import { createReadStream, statSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { basename } from "node:path";
import type { Assets } from "../../front/http/pages/bundle.ts";
import { fail, type PageServer, startPageServer } from "../common/page-server.ts";
import { type LiveSources, proxyLiveTrace } from "./live-proxy.ts";
import { safetyHeaders, type Ui, uiOf } from "../../front/http/pages/ui.ts";

export interface ReplayOptions {
  readonly assets: Assets;
  /** The trace served as /trace; null serves the page alone. */
  readonly trace: string | null;
  /** Live traces proxied as /live/0, /live/1 …, or null. */
  readonly live: LiveSources | null;
  /** The port to listen on; 0 picks any free port. */
  readonly port: number;
  readonly host: string;
}

/** Its address has the query that opens the trace. */
export type ReplayServer = PageServer;

const pagePath = "/ui/";
/** `?trace=` may name a trace on any host. That is allowed because the server is only for the user who started it. */
const mayConnectTo = "'self' http: https:";

/** @throws CliError (exit 2) if the port cannot be taken. */
export async function startReplayServer(options: ReplayOptions): Promise<ReplayServer> {
  const ui = uiOf(options.assets, mayConnectTo);
  const server = await startPageServer(
    options,
    safetyHeaders(mayConnectTo),
    (request, response, path) => answer(request, response, path, options, ui),
  );
  return { ...server, url: `${server.url}${pagePath}${queryOf(options)}` };
}

function queryOf({ trace, live }: ReplayOptions): string {
  // Encoded once as a path, and once more as a value in a query.
  if (trace !== null) return `?trace=/trace/${encodeURIComponent(traceName(trace))}`;
  if (live === null) return "";
  return `?live=${live.urls.map((_, i) => `/live/${i}`).join(",")}`;
}

/** The last part of the trace's path in its address. */
function traceName(path: string): string {
  return encodeURIComponent(basename(path));
}

function answer(
  request: IncomingMessage,
  response: ServerResponse,
  path: string,
  options: ReplayOptions,
  ui: Ui,
): void {
  if (path === "/" || path === "/ui") {
    response.writeHead(302, { Location: pagePath }).end();
    return;
  }
  const live = options.live?.urls[liveIndex(path)];
  if (path.startsWith(pagePath)) sendPage(request, response, ui, path.slice(pagePath.length));
  else if (live !== undefined)
    void proxyLiveTrace(request, response, live, options.live?.token ?? null);
  else if (options.trace !== null && path === `/trace/${traceName(options.trace)}`)
    sendTrace(request, response, options.trace);
  else fail(response, 404, "not found");
}

function liveIndex(path: string): number {
  const [, index] = /^\/live\/(\d{1,4})$/.exec(path) ?? [];
  return index === undefined ? -1 : Number(index);
}

function sendPage(request: IncomingMessage, response: ServerResponse, ui: Ui, path: string): void {
  const { status, headers, body } = ui.answer(path, request.headers["if-none-match"]);
  response.writeHead(status, headers);
  response.end(request.method === "HEAD" ? undefined : (body ?? undefined));
}

/** Sends the file unchanged: the page decompresses gzip itself and shows the progress. */
function sendTrace(request: IncomingMessage, response: ServerResponse, path: string): void {
  const size = statSync(path, { throwIfNoEntry: false })?.size;
  if (size === undefined) {
    fail(response, 404, "the trace file no longer exists");
    return;
  }
  response.writeHead(200, {
    "Content-Type": "application/octet-stream",
    "Content-Length": size,
    "Cache-Control": "no-store",
  });
  if (request.method === "HEAD") {
    response.end();
    return;
  }
  // A file that still grows is sent up to the length that was announced.
  const stream = createReadStream(path, { end: Math.max(0, size - 1) });
  stream.on("error", () => response.destroy());
  response.on("close", () => stream.destroy());
  if (size === 0) response.end();
  else stream.pipe(response);
}
