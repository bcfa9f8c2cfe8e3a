/** Lets web pages of other origins use the API from a browser, as far as `api.cors_origins` allows it. */
import type { IncomingHttpHeaders, RequestListener } from "node:http";
import { createRequire } from "node:module";
import { ServiceError } from "../../engine/service/node-service.ts";

/** The part of the `cors` package that is used here. */
type Cors = (options: {
  readonly origin: string | readonly string[];
  readonly methods: readonly string[];
  readonly exposedHeaders: readonly string[];
  readonly maxAge: number;
}) => (...exchange: [...Parameters<RequestListener>, next: () => void]) => void;

/** Response headers that a page may read. */
const exposedHeaders = [
  "corro-query-id",
  "corro-query-hash",
  "retry-after",
  "allow",
  "x-patina-actor",
  "x-patina-marks",
];
/** Chromium caches a preflight for two hours at most, whatever the header says. */
const maxAgeSeconds = 7200;

/** Runs before all else: every response needs CORS headers, errors too, and preflights carry no token. */
export function withCors(origins: readonly string[], handler: RequestListener): RequestListener {
  if (origins.length === 0) return handler;
  const cors = createRequire(import.meta.url)("cors") as Cors;
  const answer = cors({
    origin: origins.includes("*") ? "*" : origins,
    methods: ["GET", "HEAD", "POST"],
    exposedHeaders,
    maxAge: maxAgeSeconds,
  });
  return (request, response) => {
    if (request.headers.origin === undefined) handler(request, response);
    else answer(request, response, () => handler(request, response));
  };
}

/**
 * Why a request from a web page is refused; null if it is not. CORS only hides an answer: a page of any origin could
 * still have its SQL run, and learn from the status or the time. WebSockets are not subject to CORS at all.
 * @param mustIdentify whether to refuse a browser that does not say which page is asking.
 */
export function whyForeign(
  headers: IncomingHttpHeaders,
  origins: readonly string[],
  mustIdentify = false,
): ServiceError | null {
  // Browsers send this only to HTTPS and loopback. "none": the user typed the address.
  const site = headers["sec-fetch-site"];
  if (site === "same-origin" || site === "none" || origins.includes("*")) return null;
  // Other programs send a referrer too, after a redirect. Only browsers claim to be Gecko, or like it.
  const isBrowser = site !== undefined || headers["user-agent"]?.includes("Gecko") === true;
  const origin =
    headers.origin ?? (isBrowser ? URL.parse(headers.referer ?? "")?.origin : undefined);
  if (origin === undefined) {
    if (site === undefined && !(isBrowser && mustIdentify)) return null;
  } else if (origins.includes(origin) || (site === undefined && isOwn(origin, headers)))
    return null;
  return new ServiceError(
    "forbidden",
    `pages of ${origin ?? "other origins"} may not use this API`,
    {
      hint: "add the origin to api.cors_origins",
    },
  );
}

/** A page cannot set these headers without a preflight, so a proxy's can be trusted. */
function isOwn(origin: string, headers: IncomingHttpHeaders): boolean {
  const own = URL.parse(origin)?.host;
  const hosts = [headers.host, headers[":authority"], headers["x-forwarded-host"]];
  return hosts.some((host) => typeof host === "string" && host.toLowerCase() === own);
}
