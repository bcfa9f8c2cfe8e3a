/** An LRU cache of the services that clients have asked for, each with all its instances. A cached service is called held. */
import type { Page } from "./catalog-file.ts";
import type { Listed, Placed } from "./listing.ts";

/** Somewhat more than 100,000 instances with one check each. */
export const maxHeldBytes = 128 * 2 ** 20;
/** A service with more instances takes too long to read for each query, so it stays while it is in use. */
const largeInstances = 1000;
const inUseMs = 60_000;
/** Trimming scans all services, so it makes room for many at once. */
const trimmedShare = 0.95;
/** Rough sizes without the text, and with what DNS keeps of them. */
const serviceBytes = 500;
const instanceBytes = 900;
const checkBytes = 200;
const itemBytes = 50;

export interface HeldService {
  /** In lower case. */
  readonly name: string;
  readonly instances: Set<Placed>;
  /** The pages that are still to be read; null once it is whole. */
  unread: Iterator<Page, undefined> | null;
  /** Set while those are read in the background. */
  reading: Promise<void> | null;
  /** The spellings of the name whose instances on silent nodes are left out, because healthy ones exist elsewhere (CA10). */
  substituted: ReadonlySet<string> | null;
  /** The cached list of its instances with their health. A change resets it to null, and the next request rebuilds it. */
  listed: readonly Listed[] | null;
  usedAtMs: number;
  bytes: number;
}

export class HeldServices {
  readonly #maxBytes: number;
  /** The least recently used first. */
  readonly #byName = new Map<string, HeldService>();
  /** By node and id. An instance that has moved is in two services, until that change is published. */
  readonly #byNode = new Map<string, Map<string, readonly Placed[]>>();
  #bytes = 0;
  /** The size of the services that had to stay when they were last trimmed, and until when that is trusted. */
  #neededBytes = 0;
  #neededUntilMs = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    return this.#byName.size;
  }

  /** @param name in any letter case */
  get(name: string): HeldService | undefined {
    return this.#byName.get(name.toLowerCase());
  }

  has(node: string, id: string): boolean {
    return this.#byNode.get(node)?.has(id) === true;
  }

  on(node: string): Placed[] {
    const all: Placed[] = [];
    for (const versions of this.#byNode.get(node)?.values() ?? []) all.push(...versions);
    return all;
  }

  /** Adds the service if it is not held. @param name in lower case */
  use(name: string, pages: () => Iterator<Page, undefined>): HeldService {
    let service = this.#byName.get(name);
    if (service === undefined) {
      const unknown = { reading: null, substituted: null, listed: null };
      service = { name, instances: new Set(), unread: pages(), usedAtMs: 0, bytes: 0, ...unknown };
      this.#grow(service, serviceBytes + name.length);
    }
    service.usedAtMs = performance.now();
    this.#byName.delete(name);
    this.#byName.set(name, service);
    return service;
  }

  /** Adds or replaces an instance in its service. @returns whether that service is held */
  add(placed: Placed): boolean {
    const { node, id, service: name } = placed.instance;
    const service = this.get(name);
    if (service === undefined) return false;
    this.remove(node, id, service);
    const onNode = this.#byNode.get(node) ?? new Map<string, readonly Placed[]>();
    this.#byNode.set(node, onNode.set(id, onNode.get(id)?.concat(placed) ?? [placed]));
    service.instances.add(placed);
    this.#grow(service, bytesOf(placed));
    return true;
  }

  /** Takes an instance out of one service, or out of all. @returns the names of those that had it */
  remove(node: string, id: string, only?: HeldService): string[] {
    const onNode = this.#byNode.get(node);
    const versions = onNode?.get(id);
    if (onNode === undefined || versions === undefined) return [];
    const names: string[] = [];
    const kept: Placed[] = [];
    for (const placed of versions) {
      const service = only ?? this.get(placed.instance.service);
      if (service?.instances.delete(placed) === true) {
        this.#grow(service, -bytesOf(placed));
        names.push(service.name);
      } else kept.push(placed);
    }
    if (kept.length > 0) onNode.set(id, kept);
    else onNode.delete(id);
    if (onNode.size === 0) this.#byNode.delete(node);
    return names;
  }

  /**
   * Evicts services until the evictable ones fit in `maxBytes`. The others do not count, or one huge service would leave no room.
   * @returns their names
   */
  trim(isNeeded: (service: HeldService) => boolean, maxBytes = this.#maxBytes): string[] {
    const nowMs = performance.now();
    const neededBytes = maxBytes > 0 && nowMs < this.#neededUntilMs ? this.#neededBytes : 0;
    if (this.#bytes <= maxBytes + neededBytes) return [];
    const spare = [...this.#byName.values()].filter((service) => {
      const isInUse = service.instances.size > largeInstances && service.usedAtMs > nowMs - inUseMs;
      return !isInUse && service.reading === null && !isNeeded(service);
    });
    this.#neededBytes = spare.reduce((rest, { bytes }) => rest - bytes, this.#bytes);
    this.#neededUntilMs = nowMs + inUseMs;
    const dropped: string[] = [];
    for (const service of spare) {
      if (this.#bytes - this.#neededBytes <= maxBytes * trimmedShare) break;
      this.drop(service);
      dropped.push(service.name);
    }
    return dropped;
  }

  drop(service: HeldService): void {
    for (const { instance } of service.instances) this.remove(instance.node, instance.id, service);
    this.#byName.delete(service.name);
    this.#bytes -= service.bytes;
  }

  clear(): void {
    this.#byName.clear();
    this.#byNode.clear();
    this.#bytes = 0;
    this.#neededBytes = 0;
  }

  #grow(service: HeldService, bytes: number): void {
    service.listed = null;
    service.bytes += bytes;
    this.#bytes += bytes;
  }
}

export function bytesOf({ instance, checks }: Placed): number {
  const { id, address, tags, meta, taggedAddresses } = instance;
  let bytes = instanceBytes + id.length + address.length;
  for (const text of [...tags, ...Object.entries(meta).flat(), ...Object.keys(taggedAddresses)])
    bytes += itemBytes + text.length;
  for (const check of checks)
    bytes +=
      checkBytes + check.id.length + check.name.length + check.output.length + check.notes.length;
  return bytes;
}
