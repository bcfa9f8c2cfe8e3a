/**
 * Refuses a transaction that deletes a registered health check but keeps its service instance (CA03). The instance would count as
 * healthy until its node had written the check again, which takes long if that node is cut off.
 */
import { OpError } from "../../../../core/crdt/op-values.ts";
import { reapedMark, removalMark } from "../../../../core/catalog/removals.ts";
import type { CapturedChanges } from "../capture/capture.ts";
import type { Engine } from "../database/engine.ts";

const leavesInstance = `SELECT 1 FROM catalog_instances WHERE node = :node AND (id = :instance OR :instance = '')
  AND NOT EXISTS (SELECT 1 FROM catalog_checks WHERE node = :node AND id = :id)
  AND NOT EXISTS (SELECT 1 FROM catalog_removals WHERE node = :node AND registration = '${removalMark}' || :registration)`;

/** @throws OpError */
export function guardChecks(engine: Engine, { streams, args }: CapturedChanges): void {
  const plan = engine.plans.get("catalog_checks");
  // Without the catalog, a table of this name is the user's own.
  if (plan === undefined || !engine.plans.has("catalog_removals")) return;
  const columns = [...plan.keyNames, ...plan.dataNames];
  for (const [i, stream] of streams.entries()) {
    if (stream.plan !== plan || stream.kind !== "delete") continue;
    // The row as it was deleted, not as the transaction found it: nodes overwrite `registration` before they drop a row.
    const [node, id, instance, registration] = ["node", "id", "instance", "registration"].map(
      (name) => args[i]?.[columns.indexOf(`"${name}"`)],
    );
    if (typeof registration !== "string" || ["", reapedMark].includes(registration)) continue;
    const row = { node, id, instance, registration };
    if (engine.statements.pluck(leavesInstance).get(row) === undefined) continue;
    throw new OpError(
      "SQLITE_AUTH",
      `check "${String(id)}" is registered at node "${String(node)}", and cannot be deleted while its instance stays`,
      "deregister the check through Consul's API, or its instance with patina services deregister",
    );
  }
}
