/**
 * The catalog as DNS and Consul's API see it: the file's rows, joined with this node's view of the members. Memory has the nodes,
 * this node's own rows, and the held (cached) services, which are those that have been asked for. `table-follower.ts` keeps those
 * current.
 */
import { TimeSlice } from "../../../base/process/time-slice.ts";
import type { MemberInfo } from "../../service/node-service.ts";
import { CatalogFile, type Key, type Page } from "./catalog-file.ts";
import { type HeldService, HeldServices, maxHeldBytes } from "./held-services.ts";
import {
  type Check,
  type Host,
  type Instance,
  isSubstitute,
  type Listed,
  listingOf,
  livenessOf,
  type Members,
  noHost,
  type Placed,
} from "./listing.ts";
import { defaultGenerationRows } from "./row-indexes.ts";
import { Substitutes } from "./substitutes.ts";
import type { TableReader } from "./table-reader.ts";

/** An instance as it now is; null if it is gone. */
export interface InstanceUpdate {
  readonly node: string;
  readonly id: string;
  readonly placed: Placed | null;
  /** Its checks, which may outlast it. */
  readonly checks: readonly Check[];
}

/** What has changed from one state of the database to another. */
export interface Update {
  /** Whether any row may have changed. The update then has all nodes, and all of this node's own rows. */
  readonly isWhole: boolean;
  readonly hosts: Map<string, Host>;
  /** For each node name, the ids of the instances that changed or whose checks did. */
  readonly instances: Map<string, Set<string>>;
  /** For each node name, the ids of the checks that changed. */
  readonly checks: Map<string, Set<string>>;
  /** The changed instances that are held or wanted, and those whose node's row changed. */
  readonly read: InstanceUpdate[];
  /** The services of the changed instances, if `needsServices`. */
  readonly services: Set<string>;
  /** Null for a key that is gone. Without the reserved keys. */
  readonly keys: Map<string, Key | null>;
  readonly reservedKeys: Set<string>;
  /** The value of the reserved key that describes the group of voters, if it was read. */
  groupText?: string;
}

/** What one publication has changed. An entry may turn out to be unchanged. */
export interface CatalogChange
  extends Readonly<Pick<Update, "isWhole" | "instances" | "checks" | "read" | "keys">> {
  /** For each held service, in lower case, the instances whose listing may differ. */
  readonly services: ReadonlyMap<string, readonly InstanceUpdate[]>;
  /** Names of nodes whose row, checks or liveness changed. */
  readonly nodes: ReadonlySet<string>;
}

/** A listener that caches rows that it has read, and so needs the new values of those that change. */
export interface Interest {
  wantsInstancesOn(node: string): boolean;
  /** Whether a service, in lower case, must stay in memory. Only the changes of held services are published. */
  needsService?(name: string): boolean;
  dropped?(service: string): void;
}

export interface StateLimits {
  /** For the services in memory. More than `maxHeldBytes` is not used. */
  readonly heldBytes: number;
  /** How many rows one generation of the cache in `row-indexes.ts` holds. Tests lower it, to reach it with a few rows. */
  readonly generationRows?: number;
}

export const noUpdate = (isWhole = false): Update => ({
  isWhole,
  hosts: new Map(),
  instances: new Map(),
  checks: new Map(),
  read: [],
  services: new Set(),
  keys: new Map(),
  reservedKeys: new Set(),
});

export class CatalogState {
  readonly file: CatalogFile;
  readonly held: HeldServices;
  /** This node's name. */
  readonly self: string;
  /** The rows under that name. The node's own checks are under "" in `checksOf`. */
  readonly own = {
    instances: new Map<string, Instance>(),
    checks: new Map<string, Check>(),
    checksOf: new Map<string, readonly Check[]>(),
  };
  /** The value of the reserved key that describes the group of voters; "" if there is none. */
  groupText = "";
  groupChanged = (): void => {};
  /** Called for a row under the reserved key; with null if any may have changed. */
  reservedChanged = (_key: string | null): void => {};
  readonly #nodes = new Map<string, Host>();
  readonly #members = new Map<string, MemberInfo>();
  readonly #substitutes: Substitutes;
  readonly #listeners = new Set<(change: CatalogChange) => void>();
  readonly #interests = new Set<Interest>();
  #index: number;

  /** @param index should exceed every index of an earlier run, so that clients that block on one are answered. */
  constructor(
    self: string,
    reader: TableReader,
    index: number,
    { heldBytes, generationRows = defaultGenerationRows }: StateLimits = { heldBytes: Infinity },
  ) {
    this.self = self;
    this.#index = index;
    this.file = new CatalogFile(reader, this.#nodes, () => this.#index, generationRows);
    this.held = new HeldServices(Math.min(heldBytes, maxHeldBytes));
    this.#substitutes = new Substitutes(this.file, this.#members);
  }

  /** The change index, on which Consul's blocking queries wait. It rises with every change. */
  get index(): number {
    return this.#index;
  }

  /** A change index for data just read from the file. The index is advanced if older data may have been shown under it. */
  indexOfRead(above: number): number {
    return this.#index <= above || this.file.isAhead ? ++this.#index : this.#index;
  }

  /** The nodes that have a row or checks of their own. */
  get nodes(): ReadonlyMap<string, Host> {
    return this.#nodes;
  }

  /** By gossip address. */
  get members(): Members {
    return this.#members;
  }

  /** A key whose `modifyIndex` a client may block on. */
  watchedKey(key: string): Key | null {
    return this.file.watchedKey(key, () => ++this.#index);
  }

  /**
   * The instances of a service in any letter case, in no order. The same array is returned until one of them changes,
   * so callers may cache by its identity. Reads all that is not in memory, however long that takes: see `reading`.
   */
  listed(name: string): readonly Listed[] {
    const service = this.#use(name);
    while (service.unread !== null) this.#readPage(service);
    return (service.listed ??= [...service.instances].flatMap((one) => this.listing(one) ?? []));
  }

  /** Null if the service is in memory, or takes only a moment to read. Otherwise resolves when that is worth asking again. */
  reading(name: string): Promise<void> | null {
    const service = this.#use(name);
    if (service.reading === null && service.unread !== null) this.#readPage(service);
    if (service.unread !== null) service.reading ??= this.#readRest(service);
    return service.reading;
  }

  /**
   * The instances of a service, also those whose node has no row. Until all are in memory, it gives null after each page.
   * The caller's `Interest` must need the service meanwhile.
   */
  *instancesOf(name: string): Generator<Placed | null, undefined> {
    let service = this.#use(name);
    while (service.unread !== null) {
      this.#readPage(service);
      if (service.unread !== null) yield null;
      service = this.#use(name);
    }
    yield* Array.from(service.instances);
  }

  /** Null while the instance's node has no row. On a silent node, its health is right only while its service is held. */
  listing(placed: Placed): Listed | null {
    const liveness = livenessOf(placed.host, this.#members);
    if (liveness !== "silent") return listingOf(placed, liveness === "up");
    const { service } = placed.instance;
    const held = this.held.get(service);
    return listingOf(placed, held === undefined || !this.#substituted(held).has(service));
  }

  /** The ids of a silent (unresponsive) node's instances that stay in answers, because their service has no healthy other (CA10). */
  neededOn(node: string): string[] {
    return this.#substitutes.needed(node);
  }

  /** Whether the node as a whole counts as reachable. A silent one does while any service depends on it. */
  isReachable(name: string): boolean {
    const liveness = livenessOf(this.#nodes.get(name) ?? noHost, this.#members);
    return liveness === "silent" ? this.neededOn(name).length > 0 : liveness === "up";
  }

  /** Returns a function that unsubscribes. */
  onChange(listener: (change: CatalogChange) => void, interest?: Interest): () => void {
    this.#listeners.add(listener);
    if (interest !== undefined) this.#interests.add(interest);
    return () => {
      this.#listeners.delete(listener);
      if (interest !== undefined) this.#interests.delete(interest);
    };
  }

  /** Whether an update must have all changed instances of this node, whatever their services. */
  wantsInstancesOn(node: string): boolean {
    return node === this.self || this.#interests.values().some((one) => one.wantsInstancesOn(node));
  }

  /** Whether an update must name the services of the changed instances. */
  get needsServices(): boolean {
    return this.held.size > 0 || this.#substitutes.isInUse;
  }

  /** Call when memory is short. Drops all services that need not stay. */
  shed(): void {
    this.#trim(undefined, 0);
  }

  setMember(member: MemberInfo): void {
    const names = new Set([this.#members.get(member.addr)?.name ?? member.name, member.name]);
    const liveness = (name: string) => livenessOf(this.#nodes.get(name) ?? noHost, this.#members);
    const before = new Map(names.values().map((name) => [name, liveness(name)]));
    this.#members.set(member.addr, member);
    const nodes = new Set(names.values().filter((name) => liveness(name) !== before.get(name)));
    if (nodes.size > 0) this.#publish(noUpdate(), nodes);
  }

  /** Applies the whole update at once, and publishes it to the listeners. */
  apply(update: Update): void {
    const { isWhole, hosts, groupText, reservedKeys } = update;
    if (isWhole) {
      this.held.clear();
      this.#substitutes.clear();
      for (const rows of Object.values(this.own)) rows.clear();
    }
    const nodes = new Set<string>();
    for (const [name, host] of hosts) {
      if (isWhole || host !== (this.#nodes.get(name) ?? noHost)) nodes.add(name);
      if (host.record === null && host.checks.length === 0) this.#nodes.delete(name);
      else this.#nodes.set(name, host);
      if (name === this.self) this.#setOwnChecks("", host.checks);
    }
    for (const { node, id, placed, checks } of update.read) {
      if (node !== this.self) continue;
      if (placed === null) this.own.instances.delete(id);
      else this.own.instances.set(id, placed.instance);
      this.#setOwnChecks(id, checks);
    }
    if (groupText !== undefined) {
      this.groupText = groupText;
      this.groupChanged();
    }
    for (const key of isWhole ? [null] : reservedKeys) this.reservedChanged(key);
    const { instances, checks, keys } = update;
    if (isWhole || hosts.size + instances.size + checks.size + keys.size > 0)
      this.#publish(update, nodes);
  }

  #publish(update: Update, nodes: Set<string>): void {
    const services = this.#updateHeld(update, nodes);
    for (const node of this.#substitutes.changed(nodes, update.instances, update.services))
      nodes.add(node);
    this.#index++;
    const change = { ...update, services, nodes };
    for (const listener of this.#listeners) listener(change);
    this.#trim();
  }

  #updateHeld({ read, hosts }: Update, nodes: ReadonlySet<string>): CatalogChange["services"] {
    const services = new Map<string, InstanceUpdate[]>();
    const changed = (name: string, update: InstanceUpdate): void => {
      const updates = services.get(name) ?? [];
      services.set(name, updates);
      updates.push(update);
    };
    const put = (placed: Placed): void => {
      if (this.held.add(placed)) changed(placed.instance.service.toLowerCase(), updateOf(placed));
    };
    for (const update of read) {
      const now = update.placed?.instance.service.toLowerCase();
      for (const name of this.held.remove(update.node, update.id))
        if (name !== now) changed(name, { ...update, placed: null });
      if (update.placed !== null) put(update.placed);
    }
    for (const node of new Set([...nodes, ...hosts.keys()])) {
      for (const placed of this.held.on(node)) {
        const host = hosts.get(node) ?? placed.host;
        if (host !== placed.host || nodes.has(node)) put({ ...placed, host });
      }
    }
    for (const name of services.keys())
      for (const placed of this.#reconsider(name)) changed(name, updateOf(placed));
    return services;
  }

  /** Decides anew on a service's instances on silent nodes. @returns those that come or go */
  #reconsider(name: string): Placed[] {
    const service = this.held.get(name);
    const before = service?.substituted;
    if (!service || !before) return [];
    service.substituted = null;
    const onSilent = [...service.instances].filter(
      ({ host }) => livenessOf(host, this.#members) === "silent",
    );
    return onSilent.filter(
      ({ instance }) =>
        this.#substituted(service).has(instance.service) !== before.has(instance.service),
    );
  }

  /** The spellings of the service's name that have a healthy instance. As in `catalog_health`, letter case tells them apart. */
  #substituted(service: HeldService): ReadonlySet<string> {
    if (service.substituted !== null) return service.substituted;
    const spellings = new Set<string>();
    for (const placed of service.instances) {
      if (!spellings.has(placed.instance.service) && isSubstitute(placed, this.#members))
        spellings.add(placed.instance.service);
    }
    return (service.substituted = spellings);
  }

  #use(name: string): HeldService {
    const folded = name.toLowerCase();
    return this.held.use(folded, () => this.file.pagesOfService(folded));
  }

  #readPage(service: HeldService): void {
    let page: Page | undefined;
    try {
      page = service.unread?.next().value;
    } catch (error) {
      this.held.drop(service);
      for (const interest of this.#interests) interest.dropped?.(service.name);
      throw error;
    }
    for (const placed of page?.instances ?? []) this.held.add(placed);
    if (page?.isLast !== false) service.unread = null;
    service.substituted = null;
    this.#trim(service);
  }

  async #readRest(service: HeldService): Promise<void> {
    const slice = new TimeSlice();
    try {
      await slice.next();
      while (service.unread !== null && this.held.get(service.name) === service) {
        this.#readPage(service);
        if (slice.isOver) await slice.next();
      }
    } catch {
      // The next query meets the error itself.
    }
    service.reading = null;
  }

  /** @param current stays, since it is about to be used */
  #trim(current?: HeldService, maxBytes?: number): void {
    const interests = this.#interests;
    const isNeeded = (service: HeldService): boolean =>
      service === current || interests.values().some((one) => one.needsService?.(service.name));
    for (const name of this.held.trim(isNeeded, maxBytes))
      for (const interest of interests) interest.dropped?.(name);
  }

  #setOwnChecks(instance: string, after: readonly Check[]): void {
    const { checks, checksOf } = this.own;
    // A check that has moved to another instance may already be listed there.
    for (const check of checksOf.get(instance) ?? [])
      if (checks.get(check.id) === check) checks.delete(check.id);
    for (const check of after) checks.set(check.id, check);
    if (after.length === 0) checksOf.delete(instance);
    else checksOf.set(instance, after);
  }
}

export function updateOf(placed: Placed): InstanceUpdate {
  return { node: placed.instance.node, id: placed.instance.id, placed, checks: placed.checks };
}
