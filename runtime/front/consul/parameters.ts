/** Checks the Consul API's query parameters. An unknown one is refused, because ignoring it could give a wrong answer. */
import { parseDuration } from "../../engine/catalog/definitions/fields.ts";
import { booleanOf } from "./filter/compile-filter.ts";
import { Refusal } from "./reply.ts";
import type { Route } from "./route.ts";

/** Clients send these with any request. */
const common = new Set(
  "dc token pretty index wait stale consistent cached max_stale near merge-central-config _".split(
    " ",
  ),
);
const ofEnterprise = new Set(["ns", "partition", "peer", "sameness-group"]);

const usualWaitMs = 5 * 60_000;
const maxWaitMs = 10 * 60_000;

/** Refuses unknown parameters, and deletes those that the route ignores. @throws Refusal */
export function checkParameters(route: Route, given: URLSearchParams, datacenter: string): void {
  for (const name of route.ignores ?? []) given.delete(name);
  for (const [name, value] of given) {
    if (name === "dc") checkDatacenter(value, datacenter);
    if (common.has(name) || route.parameters?.includes(name) === true) continue;
    if (ofEnterprise.has(name)) {
      if (value === "" || (value === "default" && ["ns", "partition"].includes(name))) continue;
      throw new Refusal(400, `?${name}: Patina has no peerings, partitions or namespaces`);
    }
    const own = route.parameters?.join(", ") ?? "none of its own";
    throw new Refusal(400, `unknown parameter "${name}"; ${route.path} takes ${own}`);
  }
  if (given.getAll("filter").length > 1)
    throw new Refusal(400, "?filter is given more than once; join the filters with and");
  if (given.has("stale") && given.has("consistent"))
    throw new Refusal(400, "?stale and ?consistent exclude each other");
}

/** @throws Refusal */
export function checkDatacenter(given: string, own: string): void {
  if (given !== "" && given !== own)
    throw new Refusal(500, `No path to datacenter ${given}; this cluster is ${own}`);
}

/** A parameter without a value is true. @throws Refusal */
export function flag(given: URLSearchParams, name: string): boolean {
  const text = given.get(name);
  if (text === null || text === "") return text === "";
  const value = booleanOf(text);
  if (value === null) throw new Refusal(400, `invalid ${name} "${text}": use true or false`);
  return value;
}

/** Adds jitter of up to a sixteenth, as Consul does, so that clients that began together do not return together. */
export const spread = (waitMs: number): number => Math.ceil(waitMs * (1 + Math.random() / 16));

export interface Blocking {
  /** 0: answer at once. */
  readonly index: number;
  readonly waitMs: number;
}

/** @throws Refusal */
export function blockingOf(given: URLSearchParams): Blocking {
  const [index, wait] = [given.get("index") || "0", given.get("wait") || "0s"];
  if (!/^\d{1,20}$/.test(index))
    throw new Refusal(400, `invalid index "${index}": use the X-Consul-Index of an answer`);
  const waitMs = parseDuration(wait);
  if (waitMs === null)
    throw new Refusal(400, `invalid wait "${wait}": use a duration with a unit, such as 30s`);
  return { index: Number(index), waitMs: waitMs > 0 ? Math.min(waitMs, maxWaitMs) : usualWaitMs };
}
