/** The records of a service's healthy instances. They are encoded once, and kept until the service changes. */
import type { Catalog } from "../../engine/catalog/catalog.ts";
import { isDnsName } from "../../engine/catalog/dns-names.ts";
import type { Listed } from "../../engine/catalog/state/catalog-state.ts";
import type { Measured } from "../../engine/catalog/state/distances.ts";
import type { Asked } from "./names.ts";
import {
  addressData,
  addressesOf,
  aliasTo,
  type Answered,
  hexOf,
  recordData,
  type RecordData,
} from "./packets.ts";

type AskedService = Extract<Asked, { type: "service" }>;

/** Groups of records that are equally near, the nearest first. */
type Tiers = Answered[][];

interface Cached {
  /** The round trips that the order is based on; null if it is random. */
  readonly measured: Measured | null;
  /** Whether a longer tag ends in this one, as 1.2 does in 2. */
  readonly isParent: boolean;
  readonly byType: ReadonlyMap<string, Tiers>;
}

/** Tags and forms of the name for which one service's records are kept. */
const maxCached = 64;

export class ServiceRecords {
  readonly #catalog: Pick<Catalog, "state" | "distances" | "config">;
  readonly #cache = new WeakMap<readonly Listed[], Map<string, Cached>>();

  constructor(catalog: Pick<Catalog, "state" | "distances" | "config">) {
    this.#catalog = catalog;
  }

  /** Null if the service has no healthy instance. */
  answers({ service, tag, ...asked }: AskedService, type: string): Iterable<Answered> | null {
    const { state, distances, config } = this.#catalog;
    const listed = state.listed(service);
    if (listed.length === 0) return null;
    const isNearest = asked.isNearest || config.dns.order === "nearest";
    const measured = isNearest ? distances.measured : null;
    const kept = this.#cache.get(listed) ?? new Map<string, Cached>();
    const key = `${isNearest} ${tag ?? ""}`;
    let cached = kept.get(key);
    if (cached?.measured !== measured) {
      const healthy = listed.filter(({ status }) => status !== "critical");
      const having = (fits: (tag: string) => boolean): Listed[] =>
        healthy.filter(({ instance }) => instance.tags.some((one) => fits(one.toLowerCase())));
      cached = {
        measured,
        isParent: tag !== null && having((one) => one.endsWith(`.${tag}`)).length > 0,
        byType: this.#encode(tag === null ? healthy : having((one) => one === tag), isNearest),
      };
      if (kept.size >= maxCached) kept.clear();
      this.#cache.set(listed, kept.set(key, cached));
    }
    const { byType } = cached;
    if (byType.size === 0) return cached.isParent ? [] : null;
    if (type === "SRV") return shuffled(byType.get(type) ?? []);
    const addresses = type === "ANY" ? (byType.get("A") ?? byType.get("AAAA")) : byType.get(type);
    if (byType.has("A") || byType.has("AAAA"))
      return type === "CNAME" ? [] : shuffled(addresses ?? []);
    // A name has at most one CNAME, and then no addresses.
    return shuffled(byType.get("CNAME") ?? []).take(1);
  }

  #encode(healthy: readonly Listed[], isNearest: boolean): Map<string, Tiers> {
    const { datacenter, dns } = this.#catalog.config;
    const ttl = dns.ttlSeconds;
    const byType = new Map<string, Tiers>();
    const seen = new Set<string>();
    const glues = new Map<string, RecordData>();
    for (const group of isNearest ? this.#nearestRegion(healthy) : [healthy]) {
      const tiers = new Map<string, Answered[]>();
      const add = (type: string, key: string, record: Answered): void => {
        if (seen.has(`${type} ${key}`)) return;
        seen.add(`${type} ${key}`);
        if (!tiers.has(type)) tiers.set(type, []);
        tiers.get(type)?.push(record);
      };
      for (const { node, instance, status } of group) {
        const host = hostOf({ node, instance });
        const address = addressData(host, ttl);
        const tagged = (name: string): string | undefined =>
          instance.taggedAddresses[name]?.Address ??
          (instance.address === "" ? node.taggedAddresses[name] : undefined);
        for (const [type, data] of addressesOf(host, tagged, ttl)) add(type, hexOf(data), { data });
        let target = host;
        if (address === null) {
          if (!isDnsName(host)) continue;
          add("CNAME", host, aliasTo(host, ttl));
        } else {
          const hex = hexOf(address);
          target = `${node.name}.node.${datacenter}.${dns.domain}`;
          if (instance.address !== "" || !isDnsName(target))
            target = `${hex}.addr.${datacenter}.${dns.domain}`;
          if (!glues.has(target)) glues.set(target, address);
        }
        const { port, weights } = instance;
        if (port < 0 || port > 0xffff) continue;
        const weight = Math.max(
          0,
          Math.min(0xffff, status === "warning" ? weights.warning : weights.passing),
        );
        const data = recordData("SRV", ttl, { priority: 1, weight, port, target });
        const glue = glues.get(target);
        add("SRV", `${target} ${port}`, glue === undefined ? { data, target } : { data, glue });
      }
      for (const [type, tier] of tiers) byType.set(type, [...(byType.get(type) ?? []), tier]);
    }
    return byType;
  }

  /** Only one region, because resolvers reorder addresses. Nodes within a ms of each other share the load. */
  #nearestRegion(healthy: readonly Listed[]): Listed[][] {
    const { distances } = this.#catalog;
    const [nearest = []] = ranked(healthy, ({ node }) => distances.ofRegion(node.region));
    return ranked(nearest, ({ node }) => Math.floor(distances.ofNode(node)));
  }
}

function hostOf({ node, instance }: Pick<Listed, "node" | "instance">): string {
  return (instance.address === "" ? node.address : instance.address).replace(/\.$/, "");
}

function ranked(all: readonly Listed[], rank: (one: Listed) => number): Listed[][] {
  return [...Map.groupBy(all, rank)].sort(([a], [b]) => a - b).map(([, group]) => group);
}

/** Shuffles each tier in place, and only as far as it is read. */
function* shuffled(tiers: Tiers): Generator<Answered, undefined> {
  for (const tier of tiers) {
    for (let i = 0; i < tier.length; i++) {
      const pick = i + Math.floor(Math.random() * (tier.length - i));
      const picked = tier[pick] as Answered;
      tier[pick] = tier[i] as Answered;
      yield (tier[i] = picked);
    }
  }
}
