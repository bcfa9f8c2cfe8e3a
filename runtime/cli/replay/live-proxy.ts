/**
 * Proxies the live traces of nodes, because a page may only fetch from its own origin. The proxy adds the token, so the
 * page never sees it. A token sent by the page takes precedence.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { ReadableStream } from "node:stream/web";

export interface LiveSources {
  /** Addresses of /v1/trace, of one node or several of a cluster. */
  readonly urls: readonly string[];
  readonly token: string | null;
}

export async function proxyLiveTrace(
  request: IncomingMessage,
  response: ServerResponse,
  url: string,
  token: string | null,
): Promise<void> {
  const own = request.headers.authorization;
  const authorization = own ?? (token === null ? undefined : `Bearer ${token}`);
  const ended = new AbortController();
  response.on("close", () => ended.abort());
  let answer: Response;
  try {
    answer = await fetch(url, {
      headers: authorization === undefined ? {} : { authorization },
      redirect: "error",
      signal: ended.signal,
    });
  } catch {
    if (!response.destroyed)
      response
        .writeHead(502, { "Content-Type": "text/plain; charset=utf-8" })
        .end(`${url} does not answer\n`);
    return;
  }
  response.writeHead(answer.status, {
    "Content-Type": answer.headers.get("content-type") ?? "application/x-ndjson",
    "Cache-Control": "no-store",
    "X-Accel-Buffering": "no",
  });
  response.flushHeaders();
  if (answer.body === null) {
    response.end();
    return;
  }
  try {
    await pipeline(Readable.fromWeb(answer.body as ReadableStream), response);
  } catch {
    // Either side may disconnect at any time; the page reconnects.
    response.destroy();
  }
}
