/** Heals a cluster, and compares the rows of each node with those of the twin that never purged. */
import { isDeepStrictEqual } from "node:util";
import {
  cloneCluster,
  type Cluster,
  install,
  isComplete,
  type Node,
  scopes,
  snapshotOf,
  take,
} from "./cluster.ts";
import { birthOf, rowOf, type Slot } from "./slots.ts";
import type { Store } from "./store.ts";
import { namedLives, replay } from "./twin.ts";

export interface Difference {
  /** A row that is in doubt differs from the twin's, but the returning node has listed it. */
  readonly kind:
    | "own write"
    | "named generations"
    | "unnamed generation"
    | "two copies"
    | "in doubt";
  readonly detail: string;
}

/** All nodes of other eras return at the same time, from one snapshot. Then all exchange what they hold. */
function heal(cluster: Cluster, winner: Node): void {
  const nodes = [winner, ...cluster.nodes.filter((node) => node !== winner)];
  const regions = [...Map.groupBy(nodes, (node) => node.region).values()];
  for (const [first, ...others] of [nodes, ...regions]) {
    if (first === undefined) continue;
    const snapshot = snapshotOf(first);
    for (const node of others) install(cluster, node, snapshot);
  }
  for (const [first, ...others] of [nodes, ...regions]) {
    if (first === undefined) continue;
    for (const { name } of others) take(cluster, { type: "pull", at: first.name, from: name });
    for (const { name } of others) take(cluster, { type: "pull", at: name, from: first.name });
  }
  for (const { name } of nodes) take(cluster, { type: "release", at: name });
}

/** Whether a client has deleted one copy of a row, and another copy of it lives. */
function hasDeletedCopy({ twin, keyChanges }: Cluster, store: Store, key: string): boolean {
  const isCopy = (slot: Slot): boolean => keyChanges.includes(birthOf(slot));
  const ends = [...twin.values()].flat().filter((one) => one.key === key && one.kind === "delete");
  return ends.some(isCopy) && namedLives(store.slots, key).some(isCopy);
}

function differencesOf(cluster: Cluster, name: string, store: Store): Difference[] {
  if (store.held.size === 0) return [];
  const [written, twin] = [replay(cluster.written, store), replay(cluster.twin, store)];
  const keys = new Set([...twin.values(), ...written.values()].map((slot) => slot.key));
  return [...keys].flatMap((key): Difference[] => {
    if (hasDeletedCopy(cluster, store, key))
      return [{ kind: "two copies", detail: `${name} has ${key}, which was deleted` }];
    const [row, expected] = [store.slots, twin].map((slots) => rowOf(slots, key, store.mutant));
    // Whatever the common slot does, no change of a named generation may be lost.
    const hasAllGenerations = isDeepStrictEqual(
      namedLives(store.slots, key),
      namedLives(written, key),
    );
    if (hasAllGenerations && isDeepStrictEqual(row, expected)) return [];
    const ofUnnamed = cluster.listed.has(key) ? "in doubt" : "unnamed generation";
    const kind = hasAllGenerations ? ofUnnamed : "named generations";
    const detail = `${name} has ${key} = ${JSON.stringify(row)}, the twin ${JSON.stringify(expected)}`;
    return [{ kind, detail }];
  });
}

/**
 * The gravest difference, or null. The cluster itself is not changed.
 * @param winner the position of the node whose era the others join
 */
export function judge(unhealed: Cluster, winner: number): Difference | null {
  if (unhealed.brokenPromise !== null) {
    const detail = `the writer does not see ${JSON.stringify(unhealed.brokenPromise)}`;
    return { kind: "own write", detail };
  }
  const cluster = cloneCluster(
    unhealed,
    unhealed.nodes.map(({ name }) => name),
  );
  const staying = cluster.nodes[winner] as Node;
  if (!isComplete(cluster, staying)) return null;
  heal(cluster, staying);
  const differences = cluster.nodes.flatMap((node) =>
    scopes.flatMap((scope) => differencesOf(cluster, node.name, node[scope])),
  );
  for (const id of cluster.written.keys()) {
    const holders = cluster.nodes.filter((node) =>
      scopes.some((scope) => node[scope].held.has(id)),
    );
    const isShared = holders.some((node) => node.shared.held.has(id));
    const owed = cluster.nodes.filter((node) => isShared || node.region === holders[0]?.region);
    if (holders.length !== owed.length || holders.length === 0)
      throw new Error(`${id} has not spread`);
  }
  return differences.find(({ kind }) => kind !== "in doubt") ?? differences[0] ?? null;
}
