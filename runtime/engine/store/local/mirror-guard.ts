/** Refuses clients' writes to the rows of `catalog_keys` that are read-only copies of agreed keys (decided by consensus). */
import { groupKey, reservedPrefix } from "../../../../core/agreement/checkpoint.ts";
import { claimsOf, parseGroup } from "../../../../core/agreement/mirror.ts";
import { isAgreed } from "../../../../core/agreement/state.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { CapturedChanges } from "../capture/capture.ts";
import { RowChanges } from "../capture/row-changes.ts";
import type { Engine } from "../database/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** @throws OpError */
export function guardMirror(engine: Engine, changes: CapturedChanges): void {
  const plan = engine.plans.get("catalog_keys");
  if (plan === undefined || !changes.streams.some((stream) => stream.plan === plan)) return;
  const refusalOf = mirrorRefusals(engine, plan);
  if (refusalOf === null) return;
  const rows = new RowChanges(plan, changes);
  for (const [i, stream] of changes.streams.entries()) if (stream.plan === plan) rows.add(i);
  rows.inBatches(engine.thresholds.commitRows, (batch) => {
    for (const row of batch) {
      const refusal = refusalOf(row.key[0]);
      if (refusal !== null) throw refusal;
    }
  });
}

/** Tells why a client may not write a key. Null if the table is not the catalog's. */
export function mirrorRefusals(
  engine: Engine,
  { schema, keyNames, dataNames }: TablePlan,
): ((key: Value | undefined) => OpError | null) | null {
  // Without the catalog, a table of this name is the user's own.
  if (schema.name !== "catalog_keys" || keyNames[0] !== '"key"' || !dataNames.includes('"value"'))
    return null;
  const text = engine.statements
    .pluck("SELECT value FROM catalog_keys WHERE key = ?")
    .get(groupKey);
  const group = typeof text === "string" ? parseGroup(text) : null;
  const claims = typeof text === "string" ? claimsOf(text) : [];
  return (key) => {
    if (typeof key !== "string") return null;
    if (key === groupKey || key.startsWith(reservedPrefix))
      return new OpError("SQLITE_AUTH", `key "${key}" is reserved`, "use patina agreement");
    if (group !== null && isAgreed(group, key))
      return new OpError(
        "SQLITE_AUTH",
        `key "${key}" is under an agreed prefix, and read-only in catalog_keys`,
        "write it through Consul's API",
      );
    if (claims.some((prefix) => key.startsWith(prefix)))
      return new OpError(
        "SQLITE_AUTH",
        `key "${key}" is under a prefix that is being added to the agreed ones`,
        "try again, or see patina agreement status",
      );
    return null;
  };
}
