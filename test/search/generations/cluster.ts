/** A few nodes, and the steps of which a history consists. A step that is impossible in its state does nothing. */
import { isDeepStrictEqual } from "node:util";
import { copyRegion } from "./copy-region.ts";
import { pull, takeOne } from "./exchange.ts";
import type { Mutant } from "./mutants.ts";
import { holdRound, shrink, strip, sweep } from "./purge.ts";
import { rejoin } from "./rejoin.ts";
import { rowOf, type VersionId } from "./slots.ts";
import { promisedRow, richKey, type Statement, transact } from "./statements.ts";
import { cloneStore, emptyStore, nextVersion, receive, release, type Store } from "./store.ts";
import { type Log, twinChanges } from "./twin.ts";

export type Scope = "shared" | "regional";
export const scopes: readonly Scope[] = ["shared", "regional"];

export interface Database extends Record<Scope, Store> {
  readonly region: number;
}

export interface Node extends Database {
  readonly name: string;
  rebuilds: number;
  /** A snapshot that has been fetched, but not installed yet. */
  snapshot: Database | null;
}

export interface Cluster {
  readonly nodes: readonly Node[];
  readonly hasOtherKey: boolean;
  /** The first version of the prelude. A node that lacks it has not caught up since it joined. */
  first: VersionId | null;
  rounds: number;
  /** The clients' versions as they were written here, and as they were written in the twin. */
  written: Log;
  twin: Log;
  /** The keys of the rows that a returning node has listed. */
  listed: ReadonlySet<string>;
  /** The versions with which the key was changed. */
  keyChanges: readonly VersionId[];
  /** The first statement whose writer could not read what it wrote. */
  brokenPromise: Statement | null;
}

export interface Write {
  readonly type: "write";
  readonly at: string;
  readonly scope: Scope;
  readonly statements: readonly Statement[];
  readonly clock: number;
  readonly needsSchema: boolean;
}

export type Step =
  | Write
  /** `rejoin` installs a fresh snapshot. `fetch` takes one for a later `install`, by when it may be stale. */
  | { readonly type: "pull" | "rejoin" | "fetch"; readonly at: string; readonly from: string }
  | { readonly type: "take"; readonly at: string; readonly from: string; readonly actor: string }
  /** `rekey` changes the table's key, while the node reaches these others. */
  | { readonly type: "round" | "rekey"; readonly at: string; readonly others: readonly string[] }
  | { readonly type: "sweep"; readonly at: string; readonly key?: string }
  /** `forget` sweeps, shrinks and strips. `upgrade` starts this release on the node's file. */
  | {
      readonly type: "propose" | "shrink" | "strip" | "forget" | "install" | "release" | "upgrade";
      readonly at: string;
    };

export interface Setup {
  /** One letter for each node. */
  readonly nodes: string;
  readonly inOtherRegion?: string;
  readonly lackingSchema?: string;
  /** The nodes that begin with an earlier release. */
  readonly old?: string;
  /** Whether the rows begin in a table with another key, so that nothing is written before a `rekey`. */
  readonly hasOtherKey?: boolean;
  /** The steps with which every history begins. */
  readonly prelude?: readonly Step[];
}

function actorOf(name: string, rebuilds: number, scope: Scope): string {
  return `${scope === "shared" ? name : name.toLowerCase()}${rebuilds}`;
}

export function newCluster(setup: Setup, mutant: Mutant | null): Cluster {
  const nodes = setup.nodes.split("").map((name): Node => {
    const storeOf = (scope: Scope): Store => ({
      ...emptyStore(actorOf(name, 0, scope), mutant),
      lacksSchema: setup.lackingSchema?.includes(name) === true,
      isOld: setup.old?.includes(name) === true,
    });
    const region = setup.inOtherRegion?.includes(name) === true ? 1 : 0;
    const [shared, regional] = [storeOf("shared"), storeOf("regional")];
    return { name, region, shared, regional, rebuilds: 0, snapshot: null };
  });
  const cluster: Cluster = {
    nodes,
    hasOtherKey: setup.hasOtherKey === true,
    first: null,
    rounds: 0,
    written: new Map(),
    twin: new Map(),
    listed: new Set(),
    keyChanges: [],
    brokenPromise: null,
  };
  for (const step of setup.prelude ?? []) take(cluster, step);
  cluster.first = cluster.written.keys().next().value ?? null;
  return cluster;
}

/** Until then a node takes no writes, leads no round and gives no snapshot (RD06). */
export function isComplete({ first }: Cluster, { shared }: Database): boolean {
  return first === null || shared.held.has(first);
}

export function snapshotOf({ region, shared, regional }: Database): Database {
  return { region, shared: cloneStore(shared), regional: cloneStore(regional) };
}

/** @param changing the nodes that may be changed in the clone; it shares the others with the original */
export function cloneCluster(cluster: Cluster, changing: readonly string[]): Cluster {
  const nodes = cluster.nodes.map((node) =>
    changing.includes(node.name) ? { ...node, ...snapshotOf(node) } : node,
  );
  return { ...cluster, nodes };
}

export function nodeOf(cluster: Cluster, name: string): Node {
  const node = cluster.nodes.find((one) => one.name === name);
  if (node === undefined) throw new Error(`there is no node ${name}`);
  return node;
}

function write(cluster: Cluster, store: Store, step: Write): void {
  const { mutant, isOld, actor } = store;
  const { statements } = step;
  const version = nextVersion(store);
  const writer = { actor, number: version.number, clock: step.clock, isOld, mutant };
  const changes = transact(store.slots, writer, statements);
  const inTwin = twinChanges(cluster, store, writer, statements, changes);
  if (changes.length === 0 && inTwin.length === 0) return;
  const promised = statements.map((one) => promisedRow(rowOf(store.slots, one.key, mutant), one));
  receive(store, { ...version, changes, needsSchema: step.needsSchema && !store.lacksSchema });
  cluster.written = new Map(cluster.written).set(version.id, changes);
  cluster.twin = new Map(cluster.twin).set(version.id, inTwin);
  for (const [i, statement] of statements.entries()) {
    const isKept = isDeepStrictEqual(rowOf(store.slots, statement.key, mutant), promised[i]);
    if (!isKept && statement.verb !== "copy") cluster.brokenPromise ??= statement;
  }
}

/** Rebuilds the node from the snapshot, if that is of another era. */
export function install(cluster: Cluster, node: Node, snapshot: Database): void {
  if (!isComplete(cluster, snapshot)) return;
  const takesRegion =
    snapshot.region === node.region && snapshot.regional.era !== node.regional.era;
  if (snapshot.shared.era === node.shared.era && !takesRegion) return;
  const listed = new Set(cluster.listed);
  cluster.listed = listed;
  node.rebuilds++;
  node.shared = rejoin(
    node.shared,
    snapshot.shared,
    actorOf(node.name, node.rebuilds, "shared"),
    listed,
  );
  const actor = actorOf(node.name, node.rebuilds, "regional");
  node.regional = takesRegion
    ? rejoin(node.regional, snapshot.regional, actor, listed)
    : copyRegion(node.regional, actor);
}

/** One round covers the shared tables of all members, and the regional tables within each region. */
function round(cluster: Cluster, leader: Node, others: readonly Node[]): void {
  if (!isComplete(cluster, leader)) return;
  const members = [leader, ...others.filter((node) => node.shared.era === leader.shared.era)];
  const era = ++cluster.rounds;
  holdRound(
    members.map((node) => node.shared),
    era,
  );
  if (leader.shared.era !== era) return;
  for (const region of Map.groupBy(members, (node) => node.region).values()) {
    const stores = region.map((node) => node.regional);
    if (stores.some((store) => store.held.size > 0)) holdRound(stores, era);
  }
}

function hasNewKey(cluster: Cluster, store: Store): boolean {
  return cluster.keyChanges.some((id) => store.held.has(id));
}

/** Copies the rows into the new table. The node first learns what the others know, and they learn of the change (TU10). */
function rekey(cluster: Cluster, { name, shared }: Node, others: readonly Node[]): void {
  const reached = others.map((node) => node.shared).filter(({ era }) => era === shared.era);
  const isMajority = 2 * (reached.length + 1) > cluster.nodes.length;
  if (!isMajority && shared.mutant !== "rekey-in-minority") return;
  for (const other of reached) pull(shared, other);
  if (hasNewKey(cluster, shared)) return;
  cluster.keyChanges = [...cluster.keyChanges, nextVersion(shared).id];
  const statements = ["a", "b", richKey].map((key) => ({ verb: "copy" as const, key, value: 0 }));
  const step = { at: name, scope: "shared", statements, clock: 0, needsSchema: false } as const;
  write(cluster, shared, { type: "write", ...step });
  for (const other of reached) pull(other, shared);
}

export function take(cluster: Cluster, step: Step): void {
  const node = nodeOf(cluster, step.at);
  const stores = scopes.map((scope) => node[scope]);
  switch (step.type) {
    case "write":
      if (!isComplete(cluster, node)) return;
      if (cluster.hasOtherKey && !hasNewKey(cluster, node.shared)) return;
      return write(cluster, node[step.scope], step);
    case "pull":
    case "take": {
      const peer = nodeOf(cluster, step.from);
      for (const scope of peer.region === node.region ? scopes : scopes.slice(0, 1)) {
        if (step.type === "take") takeOne(node[scope], peer[scope], step.actor);
        else pull(node[scope], peer[scope]);
      }
      return;
    }
    case "rejoin":
      return install(cluster, node, nodeOf(cluster, step.from));
    case "fetch":
      node.snapshot = snapshotOf(nodeOf(cluster, step.from));
      return;
    case "install":
      if (node.snapshot !== null) install(cluster, node, node.snapshot);
      node.snapshot = null;
      return;
    case "propose":
      for (const store of stores) store.proposal = [...store.held.keys()];
      return;
    case "round":
    case "rekey":
      return { round, rekey }[step.type](
        cluster,
        node,
        step.others.map((name) => nodeOf(cluster, name)),
      );
    case "sweep":
      for (const store of stores) sweep(store, step.key);
      return;
    case "shrink":
      return stores.forEach(shrink);
    case "strip":
      return stores.forEach(strip);
    case "forget":
      for (const store of stores) {
        sweep(store);
        shrink(store);
        strip(store);
      }
      return;
    case "release":
      return stores.forEach(release);
    case "upgrade":
      for (const store of stores.filter(({ isOld }) => isOld)) {
        store.isOld = false;
        store.baseline = new Set(store.held.keys());
      }
  }
}
