/**
 * The catalog in memory, joined with this node's view of the members. DNS and Consul's API answer from here. It agrees
 * with the view `catalog_health`. `table-follower.ts` keeps it current.
 */
import { groupKey, reservedPrefix } from "../../../../core/agreement/checkpoint.ts";
import { isDeepStrictEqual } from "node:util";
import { presenceOf } from "../../../../core/catalog/view.ts";
import { compareText } from "../../../../core/crdt/value-order.ts";
import type { MemberInfo } from "../../service/node-service.ts";
import {
  type CheckRecord,
  type Indexed,
  type InstanceRecord,
  type KeyRecord,
  type NodeRecord,
  type Status,
  worse,
} from "../records.ts";

export type Check = Indexed<CheckRecord>;
export type Instance = Indexed<InstanceRecord>;

/** Everything under one node name. Rows may arrive before the node's own row, and are not listed until it does. */
export interface NodeEntry {
  readonly name: string;
  readonly record: Indexed<NodeRecord> | null;
  /** Whether its member is alive or suspect. A machine that runs no Patina node is always up. */
  readonly isUp: boolean;
  /** Whether the watch speaks against it, although it is up. */
  readonly isSilent: boolean;
  /** How many of its instances and checks have a registration. */
  readonly registered: number;
  readonly instances: ReadonlyMap<string, Instance>;
  readonly checks: ReadonlyMap<string, Check>;
  /** By instance id; the node's own checks are under "". */
  readonly checksOf: ReadonlyMap<string, readonly Check[]>;
}

/** An instance as answers list it. */
export interface Listed {
  readonly node: Indexed<NodeRecord>;
  /** Whether the node counts as reachable for this instance. */
  readonly isUp: boolean;
  readonly instance: Instance;
  /** The node's checks, then the instance's. */
  readonly checks: readonly Check[];
  /** The worst of the checks; critical if the node is not up. */
  readonly status: Status;
}

/** What one `publish` has changed. */
export interface CatalogChange {
  /** In lower case: the services for which `listed` may differ. */
  readonly services: ReadonlySet<string>;
  /** For each of those services, the instances whose listing may differ, as they were and as they are. */
  readonly listings: ReadonlyMap<string, ReadonlySet<Instance>>;
  /** Names of nodes whose row, checks or liveness changed. */
  readonly nodes: ReadonlySet<string>;
  /** For each node name, the ids of the instances that changed or whose checks did. */
  readonly instances: ReadonlyMap<string, ReadonlySet<string>>;
  readonly keys: ReadonlySet<string>;
}

interface MutableEntry extends NodeEntry {
  record: Indexed<NodeRecord> | null;
  isUp: boolean;
  isSilent: boolean;
  registered: number;
  readonly instances: Map<string, Instance>;
  readonly checks: Map<string, Check>;
  readonly checksOf: Map<string, readonly Check[]>;
}

interface Service {
  readonly instances: Set<Instance>;
  /** Null after a change, until it is asked for. */
  listed: readonly Listed[] | null;
}

const noChange = () => ({
  services: new Set<string>(),
  listings: new Map<string, Set<Instance>>(),
  nodes: new Set<string>(),
  instances: new Map<string, Set<string>>(),
  keys: new Set<string>(),
});

export class CatalogState {
  readonly #nodes = new Map<string, MutableEntry>();
  readonly #services = new Map<string, Service>();
  /** The value of the reserved key, which is not among `keys`; "" if there is none. */
  groupText = "";
  groupChanged = (): void => {};
  /** The rows under the reserved key, which are not among `keys` either. */
  readonly reserved = new Map<string, KeyRecord>();
  reservedChanged = (_key: string): void => {};
  readonly #keys = new Map<string, Indexed<KeyRecord>>();
  readonly #members = new Map<string, MemberInfo>();
  readonly #listeners = new Set<(change: CatalogChange) => void>();
  readonly #silentNodes = new Set<MutableEntry>();
  /** The instances on silent nodes that are left out, because their service has others (CA10). */
  readonly #withheld = new WeakSet<Instance>();
  #change = noChange();
  #index: number;

  /** @param index should exceed every index of an earlier run, so that clients that block on one are answered. */
  constructor(index: number) {
    this.#index = index;
  }

  /** Rises with every change. */
  get index(): number {
    return this.#index;
  }

  get nodes(): ReadonlyMap<string, NodeEntry> {
    return this.#nodes;
  }

  get keys(): ReadonlyMap<string, Indexed<KeyRecord>> {
    return this.#keys;
  }

  /** By gossip address. */
  get members(): ReadonlyMap<string, MemberInfo> {
    return this.#members;
  }

  /**
   * The instances of a service in any letter case, by node and id. The same array is returned until one of them changes,
   * so callers may cache by its identity.
   */
  listed(name: string): readonly Listed[] {
    const service = this.#services.get(name.toLowerCase());
    if (service === undefined) return [];
    return (service.listed ??= [...service.instances]
      .sort((a, b) => compareText(a.node, b.node) || compareText(a.id, b.id))
      .flatMap((instance) => this.listing(instance) ?? []));
  }

  /** Unsorted, and also those whose node has no row. */
  instancesOf(name: string): Iterable<Instance> {
    return this.#services.get(name.toLowerCase())?.instances ?? [];
  }

  /** Null while the instance's node has no row. */
  listing(instance: Instance): Listed | null {
    const entry = this.#entry(instance.node);
    const { record: node, checksOf } = entry;
    if (node === null) return null;
    const isUp = entry.isUp && !(entry.isSilent && this.#withheld.has(instance));
    const checks = [...(checksOf.get("") ?? []), ...(checksOf.get(instance.id) ?? [])];
    let status: Status = isUp ? "passing" : "critical";
    for (const check of checks) status = worse(status, check.status);
    return { node, isUp, instance, checks, status };
  }

  /** Whether the node as a whole counts as reachable. A silent one does while any service depends on it. */
  isReachable({ isUp, isSilent, instances }: NodeEntry): boolean {
    return isUp && (!isSilent || instances.values().some((one) => !this.#withheld.has(one)));
  }

  /** Returns a function that unsubscribes. */
  onChange(listener: (change: CatalogChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  // Changes. Listeners hear of them at the next `publish`.

  setMember(member: MemberInfo): void {
    const before = this.#members.get(member.addr);
    this.#members.set(member.addr, member);
    for (const name of [before?.name, member.name]) {
      const entry = name === undefined ? undefined : this.#nodes.get(name);
      if (entry === undefined) continue;
      const { isUp, isSilent, record } = entry;
      if (isUp !== this.#isUp(record) || isSilent !== this.#isSilent(record))
        this.#nodeChanged(entry);
    }
  }

  setNode(name: string, record: NodeRecord | null, checks: readonly CheckRecord[]): void {
    const entry = this.#entry(name);
    const before = entry.record;
    entry.record = record === null ? null : this.#indexed(record, before ?? undefined);
    if (this.#setChecks(entry, "", checks) || entry.record !== before) this.#nodeChanged(entry);
    this.#dropIfEmpty(entry);
  }

  setInstance(
    node: string,
    id: string,
    record: InstanceRecord | null,
    checks: readonly CheckRecord[],
  ): void {
    const entry = this.#entry(node);
    const before = entry.instances.get(id);
    const after = record === null ? undefined : this.#indexed(record, before);
    if (this.#setChecks(entry, id, checks) || after !== before) {
      if (before !== undefined) this.#unlist(entry, before);
      if (after !== undefined) this.#list(entry, after);
      const { instances, nodes } = this.#change;
      // Whether a silent node counts as reachable depends on its instances.
      if (entry.isSilent) nodes.add(node);
      instances.set(node, (instances.get(node) ?? new Set<string>()).add(id));
    }
    this.#dropIfEmpty(entry);
  }

  setKey(key: string, record: KeyRecord | null): void {
    if (key === groupKey) {
      this.groupText = record?.value.toString() ?? "";
      return this.groupChanged();
    }
    if (key.startsWith(reservedPrefix)) {
      if (record === null) this.reserved.delete(key);
      else this.reserved.set(key, record);
      return this.reservedChanged(key);
    }
    const before = this.#keys.get(key);
    const after = record === null ? undefined : this.#indexed(record, before);
    if (after === before) return;
    if (after === undefined) this.#keys.delete(key);
    else this.#keys.set(key, after);
    this.#change.keys.add(key);
  }

  publish(): void {
    const change = this.#change;
    if (change.nodes.size + change.instances.size + change.keys.size === 0) return;
    if (this.#silentNodes.size > 0) for (const name of change.services) this.#withhold(name);
    this.#change = noChange();
    this.#index++;
    for (const listener of this.#listeners) listener(change);
  }

  #isUp(node: NodeRecord | null): boolean {
    if (node === null || node.member === null) return node !== null;
    return presenceOf(node.name, this.#members.get(node.member)) === "up";
  }

  #isSilent(node: NodeRecord | null): boolean {
    return this.#isUp(node) && Boolean(this.#members.get(node?.member ?? "")?.silence);
  }

  /** Decides anew on a service's instances on silent nodes. As in the view, letter case tells services apart here. */
  #withhold(name: string): void {
    const onSilent: Instance[] = [];
    const served = new Set<string>();
    for (const instance of this.instancesOf(name)) {
      if (this.#entry(instance.node).isSilent) onSilent.push(instance);
      else if (!served.has(instance.service) && this.#isOffered(instance))
        served.add(instance.service);
    }
    for (const instance of onSilent) {
      if (served.has(instance.service) === this.#withheld.has(instance)) continue;
      if (!this.#withheld.delete(instance)) this.#withheld.add(instance);
      this.#change.nodes.add(instance.node);
      this.#changedService(instance);
    }
  }

  #isOffered(instance: Instance): boolean {
    return (this.listing(instance)?.status ?? "critical") !== "critical";
  }

  #nodeChanged(entry: MutableEntry): void {
    entry.isUp = this.#isUp(entry.record);
    entry.isSilent = this.#isSilent(entry.record);
    if (entry.isSilent) this.#silentNodes.add(entry);
    else this.#silentNodes.delete(entry);
    this.#change.nodes.add(entry.name);
    for (const instance of entry.instances.values()) this.#changedService(instance);
  }

  #changedService(instance: Instance): Service {
    const name = instance.service.toLowerCase();
    const service = this.#services.get(name) ?? { instances: new Set(), listed: null };
    this.#services.set(name, service);
    const { services, listings } = this.#change;
    services.add(name);
    listings.set(name, (listings.get(name) ?? new Set<Instance>()).add(instance));
    service.listed = null;
    return service;
  }

  #list(entry: MutableEntry, instance: Instance): void {
    entry.instances.set(instance.id, instance);
    entry.registered += registeredIn([instance]);
    this.#changedService(instance).instances.add(instance);
  }

  #unlist(entry: MutableEntry, instance: Instance): void {
    entry.instances.delete(instance.id);
    entry.registered -= registeredIn([instance]);
    const { instances } = this.#changedService(instance);
    instances.delete(instance);
    if (instances.size === 0) this.#services.delete(instance.service.toLowerCase());
  }

  /** @returns whether they differ from those before */
  #setChecks(entry: MutableEntry, instance: string, records: readonly CheckRecord[]): boolean {
    const before = entry.checksOf.get(instance) ?? [];
    const after = records.map((record) => this.#indexed(record, entry.checks.get(record.id)));
    if (after.length === before.length && after.every((check, i) => check === before[i]))
      return false;
    entry.registered += registeredIn(after) - registeredIn(before);
    // A check that has moved to another instance is already listed there.
    for (const check of before)
      if (entry.checks.get(check.id) === check) entry.checks.delete(check.id);
    for (const check of after) entry.checks.set(check.id, check);
    if (after.length === 0) entry.checksOf.delete(instance);
    else entry.checksOf.set(instance, after);
    return true;
  }

  /** Returns `before` if the row is unchanged. */
  #indexed<Row extends object>(row: Row, before: Indexed<Row> | undefined): Indexed<Row> {
    const modifyIndex = this.#index + 1;
    if (before === undefined) return { ...row, createIndex: modifyIndex, modifyIndex };
    const after = { ...row, createIndex: before.createIndex, modifyIndex: before.modifyIndex };
    if (isDeepStrictEqual(after, before)) return before;
    // No answer shows the registration, so registering the same again wakes no client.
    const looksSame = isDeepStrictEqual(
      { ...after, registration: "" },
      { ...before, registration: "" },
    );
    return looksSame ? after : { ...after, modifyIndex };
  }

  #entry(name: string): MutableEntry {
    let entry = this.#nodes.get(name);
    if (entry === undefined) {
      entry = {
        name,
        record: null,
        isUp: false,
        isSilent: false,
        registered: 0,
        instances: new Map(),
        checks: new Map(),
        checksOf: new Map(),
      };
      this.#nodes.set(name, entry);
    }
    return entry;
  }

  #dropIfEmpty({ name, record, instances, checksOf }: MutableEntry): void {
    if (record === null && instances.size + checksOf.size === 0) this.#nodes.delete(name);
  }
}

function registeredIn(rows: readonly { readonly registration: string }[]): number {
  return rows.filter(({ registration }) => registration !== "").length;
}
