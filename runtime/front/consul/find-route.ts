/** Finds the route of a request to the Consul API, or says why Patina has none. */
import { sessionRoutes } from "./agreed/sessions.ts";
import { txnRoute } from "./agreed/txn.ts";
import { Refusal } from "./reply.ts";
import type { Route } from "./route.ts";
import { agentReads } from "./routes/agent-reads.ts";
import { agentWrites } from "./routes/agent-writes.ts";
import { catalogReads } from "./routes/catalog-reads.ts";
import { catalogWrites } from "./routes/catalog-writes.ts";
import { kvRoutes } from "./routes/kv.ts";

/** The first match counts: `agent/service/register` comes before `agent/service/ID`. */
export const routes: readonly Route[] = [
  ...catalogReads,
  ...kvRoutes,
  ...sessionRoutes,
  txnRoute,
  ...agentWrites,
  ...agentReads,
  ...catalogWrites,
];

const lacking: readonly (readonly [RegExp, string])[] = [
  [
    /^((agent\/|catalog\/|health\/)?connect|health\/ingress|catalog\/gateway-services|config|discovery-chain)\b/,
    "service mesh",
  ],
  [/^(acl|agent\/token)\b/, "ACL routes; create tokens with patina token create"],
  [/^query\b/, "prepared queries; use ?near=_agent, or nearest.NAME.service.consul in DNS"],
  [/^event\b/, "user events; watch a key instead"],
  [/^coordinate\b/, "network coordinates; ?near= sorts by measured round trips"],
  [/^snapshot\b/, "Raft snapshots; use patina backup"],
  [/^operator\b/, "Raft servers to operate"],
  [/^(peerings?|partitions?|namespaces?)\b/, "peerings, partitions or namespaces"],
  [
    /^agent\/(join|leave|reload|monitor|metrics|host)\b/,
    "such route; use the patina command and /metrics",
  ],
];

const prefix = "/v1/";

/** @returns the route, and the decoded rest of the path. @throws Refusal */
export function findRoute(method: string, fullPath: string): { route: Route; name: string } {
  const clean = fullPath.replaceAll(/\/+/g, "/");
  const rest = clean.startsWith(prefix) ? clean.slice(prefix.length) : "";
  const path = rest === "kv" && method === "GET" ? "kv/" : rest;
  const fits = (route: Route): boolean =>
    route.path.endsWith("/") ? path.startsWith(route.path) : path === route.path;
  const known = routes.find(fits)?.path;
  if (known === undefined) {
    const what = lacking.find(([pattern]) => pattern.test(path))?.[1];
    if (what !== undefined) throw new Refusal(501, `${fullPath}: Patina has no ${what}`);
    throw new Refusal(404, `no such route in Patina's Consul API: ${fullPath}`);
  }
  const route = routes.find((one) => one.path === known && one.method === method);
  if (route === undefined) {
    const allowed = routes.filter((one) => one.path === known).map((one) => one.method);
    throw new Refusal(405, `method ${method} not allowed; use ${allowed.join(" or ")}`);
  }
  // The name keeps its slashes: an id may be a URL.
  const head =
    clean === fullPath ? prefix + known : new RegExp((prefix + known).replaceAll(/\/(?!$)/g, "/+"));
  const name = path === rest ? decoded(fullPath.replace(head, "")) : "";
  if (name === "" && route.needs !== undefined) throw new Refusal(400, `missing ${route.needs}`);
  return { route, name };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new Refusal(400, "the path is not percent-encoded UTF-8");
  }
}
