/** Matches the URL of an HTTP request against the API's routes, and parses its query string. */
import { parse } from "node:querystring";
import { unlessThrown } from "../../../../core/base/unless-thrown.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { Access } from "../../../engine/service/permissions.ts";
import type { Handler } from "../api-context.ts";
import type { RouteSchema } from "../routes/openapi.ts";
import type { QueryString } from "../routes/request-options.ts";

export interface Route {
  readonly method: "GET" | "POST";
  /** It may end in `:name`, which matches one segment, or in `*`, which matches any number. */
  readonly path: string;
  readonly access: Access;
  /** Null keeps the route out of `/v1/openapi.json`. */
  readonly schema: RouteSchema | null;
  readonly handler: Handler;
  /** The response may never end, so HEAD is refused. */
  readonly isStream?: true;
  /** Browsers use this route through EventSource or WebSocket, so the token may come without its header. */
  readonly isForBrowsers?: true;
}

export interface Target {
  /** The routes of the path, by method. Empty if the path is unknown. */
  readonly routes: ReadonlyMap<string, Route>;
  /** What `:name` or `*` has matched. */
  readonly rest: string;
  readonly query: QueryString;
}

export const noQuery: QueryString = Object.freeze({});
/** Limits of the cache of parsed URLs. A client typically repeats a few short URLs, such as `/v1/transactions?wait=1`. */
const remembered = { urls: 64, length: 100 };
/** A request to a proxy begins with the scheme and the host, which servers must accept too (RFC 9112, section 3.2.2). */
const urlParts = /^(?:https?:\/\/[^/?#]*)?([^?#]*)[?#]?(.*)$/is;

export class Router {
  readonly #exact = new Map<string, Target>();
  readonly #recent = new Map<string, Target>();
  readonly #patterns: { prefix: string; isOneSegment: boolean; routes: Target["routes"] }[] = [];

  constructor(all: readonly Route[]) {
    for (const [path, ofPath] of Map.groupBy(all, (route) => route.path)) {
      const routes = new Map<string, Route>();
      for (const route of ofPath) {
        routes.set(route.method, route);
        if (route.method === "GET" && route.isStream !== true) routes.set("HEAD", route);
      }
      const prefix = path.replace(/(:\w+|\*)$/, "");
      if (prefix === path) this.#exact.set(path, { routes, rest: "", query: noQuery });
      else this.#patterns.push({ prefix, isOneSegment: !path.endsWith("*"), routes });
    }
  }

  /** @throws ServiceError if the path cannot be decoded. */
  find(url: string): Target {
    const known = this.#exact.get(url) ?? this.#recent.get(url);
    if (known !== undefined) return known;
    const target = this.#parse(url);
    if (this.#recent.size >= remembered.urls) this.#recent.clear();
    if (url.length <= remembered.length) this.#recent.set(url, target);
    return target;
  }

  #parse(url: string): Target {
    const [, encoded = "", search = ""] = urlParts.exec(url) ?? [];
    const path = decodePath(encoded || "/");
    const query = parse(search.replaceAll("+", " "), "&", "=", {
      maxKeys: 0,
      decodeURIComponent: decodeIfValid,
    });
    const exact = this.#exact.get(path);
    if (exact !== undefined) return { routes: exact.routes, rest: "", query };
    for (const { prefix, isOneSegment, routes } of this.#patterns) {
      if (!path.startsWith(prefix) || (isOneSegment && path.includes("/", prefix.length))) continue;
      return { routes, rest: decodeURIComponent(encoded).slice(prefix.length), query };
    }
    return { routes: new Map(), rest: "", query };
  }
}

/** An encoded slash stays encoded, because it separates no segments. */
function decodePath(path: string): string {
  try {
    return decodeURI(path);
  } catch {
    throw new ServiceError("bad_parameter", `invalid percent-encoding in the path: ${path}`, {
      hint: "encode names as UTF-8, and write a percent sign as %25",
    });
  }
}

/** A value such as `LIKE '%ab%'`, which its sender has not encoded, is taken as it is. */
function decodeIfValid(text: string): string {
  return unlessThrown(() => decodeURIComponent(text), text);
}
