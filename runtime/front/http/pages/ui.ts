/** Answers requests below /ui/ for any HTTP server: the page and its files, with a strict Content-Security-Policy. */
import { type Assets, bundleFolder, ensureBundle, readAssets } from "./bundle.ts";

/**
 * No inline script or style, nothing from elsewhere, no framing. Workers run the page's own script; images may be drawn
 * by the page itself.
 * @param connect the origins from which the page may fetch traces.
 */
function contentSecurityPolicy(connect = "'self'"): string {
  return [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data: blob:",
    `connect-src ${connect}`,
    "worker-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join("; ");
}

/** Security headers for every response, errors included. */
export function safetyHeaders(connect?: string): Readonly<Record<string, string>> {
  return {
    "Content-Security-Policy": contentSecurityPolicy(connect),
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
  };
}

export interface UiAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** Null if there is no body. The server omits it for HEAD. */
  readonly body: Buffer | null;
}

export interface Ui {
  /**
   * @param path below /ui/, without query: "" is the page.
   * @param ifNoneMatch the request's header, if it has one.
   */
  answer(path: string, ifNoneMatch?: string): UiAnswer;
}

/**
 * Loads a node's pages, building them first if their sources are present and newer: the console at /ui/, and the
 * visualizer at /ui/trace. Both are in one folder, so the relative addresses in older links to /ui/ still resolve.
 * @throws BundleError with one readable line.
 */
export async function openUi(): Promise<Ui> {
  await ensureBundle();
  const trace = [...readAssets("../v1/trace")].map(
    ([path, asset]) => [path || "trace", asset] as const,
  );
  return uiOf(new Map([...trace, ...readAssets(null, bundleFolder, "console.html")]));
}

export function uiOf(assets: Assets, connect?: string): Ui {
  const safety = safetyHeaders(connect);
  return {
    answer(path, ifNoneMatch) {
      const asset = assets.get(path);
      if (asset === undefined) {
        const headers = { ...safety, "Content-Type": "text/plain; charset=utf-8" };
        return { status: 404, headers, body: Buffer.from("no such file\n") };
      }
      const headers = {
        ...safety,
        ETag: asset.etag,
        "Cache-Control": asset.immutable ? "public, max-age=31536000, immutable" : "no-cache",
      };
      if (ifNoneMatch === asset.etag) return { status: 304, headers, body: null };
      return {
        status: 200,
        headers: {
          ...headers,
          "Content-Type": asset.contentType,
          "Content-Length": String(asset.body.length),
        },
        body: asset.body,
      };
    },
  };
}
