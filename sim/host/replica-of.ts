/** Creates the replica of a simulated process that has opened its disk, and keeps it informed of schema changes. */
import { assert } from "../../core/base/assert.ts";
import type { Rng } from "../../core/base/rng.ts";
import type { ReplicaConfig } from "../../core/node/config.ts";
import { Replica } from "../../core/node/replica.ts";
import type { SimStore } from "../store/store-factory.ts";
import type { SimNode } from "./node.ts";
import type { SharedByReplicas } from "./replica-config.ts";
import { schemaHash } from "./schema-hash.ts";

export function replicaOf(
  node: SimNode,
  store: SimStore,
  config: ReplicaConfig,
  rng: Rng,
  shared: SharedByReplicas,
): Replica {
  const replica = new Replica({
    self: node.identity,
    actor: node.actor,
    holdings: store.holdings(),
    staged: store.gate.staged(),
    summary: node.summary,
    config,
    schema: schemaHash(store.tables),
    rng,
    doubt: node.doubt,
    collection: store.collection,
    beganMs: node.beganMs,
    moves: store.region !== node.region,
    ...shared,
  });
  if (store.quarantined > 0 || store.regionalDrops.length > 0) tellSchema(replica, store);
  return replica;
}

/** Migrates a running node's store to its changed schema files. */
export function migrate({ store, replica, schema }: SimNode, wallMs: number): void {
  assert(store !== null && replica !== null, "only a running node can reload its schema");
  store.migrate(wallMs, schema);
  tellSchema(replica, store);
}

export function tellSchema(
  replica: Replica,
  { tables, quarantined, regionalDrops }: SimStore,
): void {
  replica.schemaChanged(schemaHash(tables), quarantined > 0, regionalDrops);
}
