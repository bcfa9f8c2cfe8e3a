/** Reads changed catalog rows into an `Update` for `CatalogState`. Rows that are neither cached nor watched are not read. */
import { groupKey, reservedPrefix } from "../../../../core/agreement/checkpoint.ts";
import type { CatalogState, Update } from "./catalog-state.ts";
import { noHost } from "./listing.ts";
import type { StaleNode, StaleRows } from "./stale-rows.ts";

/** The caller may pause at each step. It keeps one snapshot open throughout. */
type Steps = Generator<undefined, undefined>;

export function* readChanged(state: CatalogState, stale: StaleRows, update: Update): Steps {
  const { file } = state;
  for (const [name, node] of stale.nodes) yield* readNode(state, name, node, update);
  for (const key of stale.keys.keys()) {
    if (key === groupKey) update.groupText = groupTextOf(state);
    else if (key.startsWith(reservedPrefix)) update.reservedKeys.add(key);
    else update.keys.set(key, file.key(key));
    yield;
  }
}

/** Reads the rows that are always kept in memory: all nodes, this node's own instances, and the record of the voters' group. */
export function* readWhole(state: CatalogState, update: Update): Steps {
  const { file, self, nodes, own } = state;
  for (const name of new Set([...nodes.keys(), ...file.reader.nodeNames()])) {
    update.hosts.set(name, file.host(name));
    yield;
  }
  const stored = [...file.reader.instanceIds(self), ...file.reader.checkedIds(self)];
  const ids = new Set([...own.instances.keys(), ...own.checksOf.keys(), ...stored]);
  ids.delete("");
  update.instances.set(self, ids);
  for (const id of ids) yield readInstance(state, self, id, update);
  update.groupText = groupTextOf(state);
}

function groupTextOf({ file }: CatalogState): string {
  return file.reader.key(groupKey)?.value.toString() ?? "";
}

function* readNode(state: CatalogState, node: string, stale: StaleNode, update: Update): Steps {
  const { file, held } = state;
  const ids = new Set([...stale.instances.keys(), ...formerOwners(state, node, stale)]);
  for (const check of stale.checks.keys()) {
    const owner = file.reader.instanceOfCheck(node, check);
    if (owner !== undefined) ids.add(owner);
    yield;
  }
  if (ids.delete("") || stale.hasRow) update.hosts.set(node, file.host(node));
  if (stale.checks.size > 0) update.checks.set(node, new Set(stale.checks.keys()));
  if (ids.size + stale.checks.size > 0) update.instances.set(node, ids);
  // Answers show a node's row with each of its instances. Cached (held) instances get the new row without being read again.
  const isWanted = state.wantsInstancesOn(node);
  const unchanged = isWanted && stale.hasRow ? file.reader.instanceIds(node) : [];
  for (const id of new Set([...ids, ...unchanged])) {
    const service = state.needsServices ? file.reader.serviceOf(node, id) : undefined;
    if (service !== undefined) update.services.add(service);
    const isHeld = held.has(node, id) || (service !== undefined && held.get(service) !== undefined);
    if (isWanted || isHeld) readInstance(state, node, id, update);
    yield;
  }
}

/** The instances that the changed checks belonged to ("" for the node), from memory, since the file no longer shows that. */
function formerOwners(state: CatalogState, node: string, { checks }: StaleNode): string[] {
  if (checks.size === 0) return [];
  const owners: string[] = [];
  for (const id of node === state.self ? checks.keys() : []) {
    const check = state.own.checks.get(id);
    if (check !== undefined) owners.push(check.instance);
  }
  if (state.nodes.get(node)?.checks.some(({ id }) => checks.has(id)) === true) owners.push("");
  for (const { host, instance, checks: own } of state.held.on(node)) {
    if (own.some(({ id }) => checks.has(id))) owners.push(instance.id);
    if (host.checks.some(({ id }) => checks.has(id))) owners.push("");
  }
  return owners;
}

function readInstance(state: CatalogState, node: string, id: string, update: Update): undefined {
  const host = update.hosts.get(node) ?? state.nodes.get(node) ?? noHost;
  const [instance, checks] = [state.file.instance(node, id), state.file.checks(node, id)];
  update.read.push({ node, id, placed: instance && { host, instance, checks }, checks });
}
