/** Serves the manual's website for `patina docs`. It serves from memory, so no request can reach another file. */
import type { ServerResponse } from "node:http";
import { extname } from "node:path";
import { unescape } from "node:querystring";
import {
  fail,
  type ListenAddress,
  type PageServer,
  startPageServer,
} from "../common/page-server.ts";
import type { SiteFiles } from "./archive.ts";

const headers = {
  // Nothing is loaded from another host. VitePress sets the theme and the colours of code inline.
  "Content-Security-Policy": "default-src 'self' 'unsafe-inline'; img-src 'self' data:",
  "X-Content-Type-Options": "nosniff",
  "Cache-Control": "no-cache",
};

/** All other files are source text. */
const contentTypes: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".json": "application/json",
  ".gz": "application/gzip",
  ".svg": "image/svg+xml",
  ".png": "image/png",
  ".webp": "image/webp",
  ".jpg": "image/jpeg",
  ".gif": "image/gif",
};

/** @param load is called once the port is taken, so that a port in use is reported before a long build. */
export async function startSiteServer(
  address: ListenAddress,
  load: () => Promise<SiteFiles>,
): Promise<PageServer> {
  let files: SiteFiles | undefined;
  const server = await startPageServer(address, headers, (_, response, path) => {
    if (files === undefined) fail(response, 503, "the site is being built; try again shortly");
    else answer(response, unescape(path).slice(1), files);
  });
  try {
    files = await load();
  } catch (error) {
    await server.close();
    throw error;
  }
  return server;
}

function answer(response: ServerResponse, path: string, files: SiteFiles): void {
  if (files.has(`${path}/index.html`)) {
    response.writeHead(302, { Location: encodeURI(`/${path}/`) }).end();
    return;
  }
  const found = [path, `${path}.html`, `${path}index.html`].find((name) => files.has(name));
  const name = found ?? "404.html";
  response.statusCode = found === undefined ? 404 : 200;
  response.setHeader("Content-Type", contentTypes[extname(name)] ?? "text/plain; charset=utf-8");
  response.end(files.get(name));
}
