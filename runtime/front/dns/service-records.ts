/** The DNS records of a service's healthy instances. They are encoded when first sent, and cached until the service changes. */
import { isIPv4 } from "node:net";
import type { Catalog } from "../../engine/catalog/catalog.ts";
import { hostIn, isDnsName, maxServiceLabels } from "../../engine/catalog/dns-names.ts";
import type { Listed } from "../../engine/catalog/state/listing.ts";
import type { Measured } from "../../engine/catalog/state/distances.ts";
import type { Asked } from "./names.ts";
import {
  addressData,
  addressesOf,
  aliasTo,
  type Answered,
  hexOf,
  ipOf,
  ipv4Data,
  recordData,
  type RecordData,
} from "./packets.ts";
import { StillReading } from "./still-reading.ts";

type AskedService = Extract<Asked, { type: "service" }>;

/** Groups of records that are equally near, the nearest first. */
type Tiers = Slot[][];
/** A record, or what encodes it. */
type Slot = Answered | (() => Answered);

interface Cached {
  /** The round trips that the order is based on; null if it is random. */
  readonly measured: Measured | null;
  /** Whether a longer tag ends in this one, as 1.2 does in 2. */
  readonly isParent: boolean;
  /** The instances, in groups that are equally near. */
  readonly groups: readonly (readonly Listed[])[];
  /** A, AAAA and CNAME. Empty only if there is no SRV record either. */
  readonly byType: ReadonlyMap<string, Tiers>;
  /** The SRV records; null until they are asked for. */
  services: Tiers | null;
}

/** The most record sets cached for one service. There is one set for each combination of tag and order. */
const maxCached = 64;

export class ServiceRecords {
  readonly #catalog: Pick<Catalog, "state" | "distances" | "config">;
  readonly #cache = new WeakMap<readonly Listed[], Map<string, Cached>>();
  /** SRV target names, by the node or instance that owns the address. They stay cached when other instances change. */
  readonly #targets = new WeakMap<object, string | null>();

  constructor(catalog: Pick<Catalog, "state" | "distances" | "config">) {
    this.#catalog = catalog;
  }

  /** Null if the service has no healthy instance. @throws StillReading */
  answers(asked: AskedService, type: string): Iterable<Answered> | null {
    const found = this.#answers(asked, type);
    if (found !== null) return found;
    // `a.b` is the service of that name, unless an instance of `b` has the tag `a`, healthy or not.
    const labels = asked.tag?.split(".") ?? [];
    const { service, tag } = asked;
    if (tag === null || service.split(".").length >= maxServiceLabels) return null;
    const isTagged = ({ instance }: Listed): boolean =>
      instance.tags.some((one) => one.toLowerCase() === tag);
    if (this.#listed(service).some(isTagged)) return null;
    const longer = `${labels.pop()}.${service}`;
    return this.answers({ ...asked, service: longer, tag: labels.join(".") || null }, type);
  }

  /** @throws StillReading */
  #listed(service: string): readonly Listed[] {
    const { state } = this.#catalog;
    const reading = state.reading(service);
    if (reading !== null) throw new StillReading(reading);
    return state.listed(service);
  }

  #answers({ service, tag, ...asked }: AskedService, type: string): Iterable<Answered> | null {
    const { distances, config } = this.#catalog;
    const listed = this.#listed(service);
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
      const tagged = tag === null ? healthy : having((one) => one === tag);
      const groups = isNearest ? this.#nearestRegion(tagged) : [tagged];
      cached = {
        measured,
        isParent: tag !== null && having((one) => one.endsWith(`.${tag}`)).length > 0,
        groups,
        byType: this.#addresses(groups),
        services: null,
      };
      if (kept.size >= maxCached) kept.clear();
      this.#cache.set(listed, kept.set(key, cached));
    }
    const { byType } = cached;
    if (byType.size === 0) return cached.isParent ? [] : null;
    if (type === "SRV") return shuffled((cached.services ??= this.#services(cached.groups)));
    const addresses = type === "ANY" ? (byType.get("A") ?? byType.get("AAAA")) : byType.get(type);
    if (byType.has("A") || byType.has("AAAA"))
      return type === "CNAME" ? [] : shuffled(addresses ?? []);
    // A name has at most one CNAME, and then no addresses.
    return shuffled(byType.get("CNAME") ?? []).take(1);
  }

  #addresses(groups: Cached["groups"]): Map<string, Tiers> {
    const ttl = this.#catalog.config.dns.ttlSeconds;
    const byType = new Map<string, Tiers>();
    const seen = new Set<string>();
    /** The nodes whose own addresses have been added. Most instances have no others. */
    const nodes = new Set<Listed["node"]>();
    for (const group of groups) {
      const tiers = new Map<string, Slot[]>();
      const add = (type: string, host: string, record: Slot): void => {
        if (seen.has(host)) return;
        seen.add(host);
        if (!tiers.has(type)) tiers.set(type, []);
        tiers.get(type)?.push(record);
      };
      for (const { node, instance } of group) {
        const { lan_ipv4: ipv4, lan_ipv6: ipv6 } = instance.taggedAddresses;
        if (instance.address === "" && ipv4 === undefined && ipv6 === undefined) {
          if (nodes.has(node)) continue;
          nodes.add(node);
        }
        const host = hostOf({ node, instance });
        const tagged = (name: string): string | undefined =>
          instance.taggedAddresses[name]?.Address ??
          (instance.address === "" ? node.taggedAddresses[name] : undefined);
        // This is the usual case, and it must be cheap: a large service is scanned again after each change.
        if (isIPv4(host) && (tagged("lan_ipv4") ?? tagged("lan_ipv6")) === undefined) {
          add("A", host, () => ({ data: ipv4Data(host, ttl) }));
          continue;
        }
        for (const [type, data] of addressesOf(host, tagged, ttl))
          add(type, ipOf(hexOf(data)), { data });
        if (!isIPv4(host) && isDnsName(host)) add("CNAME", host, () => aliasTo(host, ttl));
      }
      for (const [type, tier] of tiers) byType.set(type, [...(byType.get(type) ?? []), tier]);
    }
    return byType;
  }

  #services(groups: Cached["groups"]): Tiers {
    const ttl = this.#catalog.config.dns.ttlSeconds;
    const seen = new Set<string>();
    /** One address record for each target, because `writeReply` removes duplicate glue records by object identity. */
    const glues = new Map<string, RecordData>();
    const encode = ({ instance, status }: Listed, target: string, host: string): Answered => {
      const { port, weights } = instance;
      const weight = status === "warning" ? weights.warning : weights.passing;
      const data = recordData("SRV", ttl, { priority: 1, weight, port, target });
      const address = addressData(host, ttl);
      if (address === null) return { data, target };
      const glue = glues.get(target) ?? address;
      glues.set(target, glue);
      return { data, glue };
    };
    return groups.map((group) =>
      group.flatMap((listed): Slot | [] => {
        const target = this.#targetOf(listed);
        const key = `${target} ${listed.instance.port}`;
        if (target === null || seen.has(key)) return [];
        seen.add(key);
        return () => encode(listed, target, hostOf(listed));
      }),
    );
  }

  /** The host in an instance's SRV record; null if DNS cannot name it. */
  #targetOf({ node, instance }: Listed): string | null {
    const owner = instance.address === "" ? node : instance;
    const known = this.#targets.get(owner);
    if (known !== undefined) return known;
    const { datacenter, dns } = this.#catalog.config;
    const host = hostOf({ node, instance });
    const address = addressData(host, 0);
    let target = isDnsName(host) ? host : null;
    if (address !== null) {
      target = `${node.name}.node.${datacenter}.${dns.domain}`;
      if (owner !== node || !isDnsName(target))
        target = `${hexOf(address)}.addr.${datacenter}.${dns.domain}`;
    }
    this.#targets.set(owner, target);
    return target;
  }

  /** Groups the nearest region's instances by round trip, in whole ms. Other regions are omitted, since resolvers reorder answers. */
  #nearestRegion(healthy: readonly Listed[]): Listed[][] {
    const { distances } = this.#catalog;
    const [nearest = []] = ranked(healthy, ({ node }) => distances.ofRegion(node.region));
    return ranked(nearest, ({ node }) => Math.floor(distances.ofNode(node)));
  }
}

function hostOf({ node, instance }: Pick<Listed, "node" | "instance">): string {
  return hostIn(instance.address === "" ? node.address : instance.address);
}

function ranked(all: readonly Listed[], rank: (one: Listed) => number): Listed[][] {
  return [...Map.groupBy(all, rank)].sort(([a], [b]) => a - b).map(([, group]) => group);
}

/** Shuffles each tier in place, and only as far as it is read. */
function* shuffled(tiers: Tiers): Generator<Answered, undefined> {
  for (const tier of tiers) {
    for (let i = 0; i < tier.length; i++) {
      const pick = i + Math.floor(Math.random() * (tier.length - i));
      const picked = tier[pick] as Slot;
      tier[pick] = tier[i] as Slot;
      yield (tier[i] = typeof picked === "function" ? picked() : picked);
    }
  }
}
