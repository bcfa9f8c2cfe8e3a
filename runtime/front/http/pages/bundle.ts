/**
 * Builds and loads the bundle of a node's web pages: the visualizer and the console, each with one script and one style sheet. In
 * a git clone, Vite rebuilds the bundle when its sources are newer than the last build. A published package includes it.
 */
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { createHash } from "node:crypto";
import { tmpdir } from "node:os";
import { extname, join } from "node:path";
import { programFolder } from "../../../base/program-folder.ts";

const sources = ["visualizer", "core", "sim", "runtime/client"];
const config = join(programFolder, "visualizer/vite.config.ts");
/** Files of earlier builds are kept this long, for pages that are still open. */
const keptMs = 3_600_000;
const sourceKinds = new Set([".ts", ".css", ".html", ".svg"]);

/** Where `npm run build:ui` puts the page. */
export const bundleFolder: string = join(programFolder, "visualizer/dist");

export interface Asset {
  readonly body: Buffer;
  readonly contentType: string;
  /** The ETag, with the quotes that the header needs. */
  readonly etag: string;
  /** Whether its name holds a hash of its content, so that it may be cached for ever. */
  readonly immutable: boolean;
}

/** Keyed by path relative to the page; "" is the page itself. */
export type Assets = ReadonlyMap<string, Asset>;

const contentTypes: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
};

/** The page cannot be built or read. Nothing was changed. */
export class BundleError extends Error {
  override name = "BundleError";
}

/** Builds the page if its sources are present and newer than the last build. @throws BundleError */
export async function ensureBundle(): Promise<void> {
  if (!existsSync(config) || isFresh()) return;
  let build: typeof import("vite").build;
  try {
    ({ build } = await import("vite"));
  } catch {
    if (existsSync(join(bundleFolder, "index.html"))) return;
    throw new BundleError(
      "the visualizer is not built, and Vite, which builds it, is not installed",
    );
  }
  const folder = mkdtempSync(join(tmpdir(), "patina-ui-"));
  try {
    await build({
      configFile: config,
      logLevel: "silent",
      build: { outDir: folder, emptyOutDir: true },
    });
    publish(folder);
  } catch (error) {
    throw new BundleError(`the visualizer cannot be built: ${(error as Error).message}`);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Puts a finished build in place. The content-hashed files go first and the page that names them last, so a concurrent
 * reader or build always finds a complete page.
 */
function publish(folder: string): void {
  const assets = join(bundleFolder, "assets");
  mkdirSync(assets, { recursive: true });
  const put = (from: string, to: string): void => {
    const beside = `${to}.${process.pid}`;
    copyFileSync(from, beside);
    renameSync(beside, to);
  };
  for (const name of readdirSync(join(folder, "assets")))
    put(join(folder, "assets", name), join(assets, name));
  for (const page of ["console.html", "index.html"])
    put(join(folder, page), join(bundleFolder, page));
  const longAgo = Date.now() - keptMs;
  for (const name of readdirSync(assets)) {
    const path = join(assets, name);
    if ((statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? longAgo) < longAgo)
      rmSync(path, { force: true });
  }
}

function isFresh(): boolean {
  const built = statSync(join(bundleFolder, "index.html"), { throwIfNoEntry: false });
  return (
    built !== undefined &&
    sources.every((room) => newest(join(programFolder, room)) <= built.mtimeMs)
  );
}

/** The latest modification time of any source file below `folder`. */
function newest(folder: string): number {
  let latest = 0;
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) {
      if (path !== bundleFolder) latest = Math.max(latest, newest(path));
    } else if (sourceKinds.has(extname(entry.name)))
      latest = Math.max(latest, statSync(path).mtimeMs);
  }
  return latest;
}

/**
 * Reads all served files into memory.
 * @param live the address of a live trace that the page opens by default. This is how a node's own page shows its
 *   cluster.
 * @param entry the visualizer's page, or the console's.
 * @throws BundleError when the page was never built.
 */
export function readAssets(
  live: string | null = null,
  folder: string = bundleFolder,
  entry: "index.html" | "console.html" = "index.html",
): Assets {
  const assets = new Map<string, Asset>();
  const read = (path: string, immutable: boolean): Asset => {
    const file = readFileSync(join(folder, path));
    const body = path === "index.html" && live !== null ? withLiveAddress(file, live) : file;
    const etag = `"${createHash("sha256").update(body).digest("base64url").slice(0, 22)}"`;
    const contentType = contentTypes[extname(path)] ?? "application/octet-stream";
    return { body, contentType, etag, immutable };
  };
  try {
    assets.set("", read(entry, false));
    const page = assets.get("")?.body.toString("utf8") ?? "";
    for (const [, name = ""] of page.matchAll(/"\.\/(assets\/[^"]+)"/g))
      assets.set(name, read(name, true));
  } catch {
    throw new BundleError("the visualizer is not built; run npm run build:ui");
  }
  return assets;
}

function withLiveAddress(page: Buffer, live: string): Buffer {
  const address = live.replace(/[&<>"]/g, (c) => `&#${c.charCodeAt(0)};`);
  const meta = `<meta name="patina-live" content="${address}" />`;
  return Buffer.from(page.toString("utf8").replace("</title>", `</title>\n    ${meta}`), "utf8");
}
