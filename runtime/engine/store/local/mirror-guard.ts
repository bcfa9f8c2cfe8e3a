/** Refuses clients' writes to the rows of `catalog_keys` that mirror agreed keys, whichever statement or trigger made them. */
import { groupKey, reservedPrefix } from "../../../../core/agreement/checkpoint.ts";
import { claimsOf, parseGroup } from "../../../../core/agreement/mirror.ts";
import { isAgreed } from "../../../../core/agreement/state.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";
import type { CapturedChanges } from "../capture/capture.ts";
import { RowChanges } from "../capture/row-changes.ts";
import type { Engine } from "../database/engine.ts";

/** @throws OpError */
export function guardMirror(engine: Engine, changes: CapturedChanges): void {
  const plan = engine.plans.get("catalog_keys");
  if (plan === undefined || !changes.streams.some((stream) => stream.plan === plan)) return;
  // Without the catalog, a table of this name is the user's own.
  if (plan.keyNames[0] !== '"key"' || !plan.dataNames.includes('"value"')) return;
  const text = engine.statements
    .pluck("SELECT value FROM catalog_keys WHERE key = ?")
    .get(groupKey);
  const group = typeof text === "string" ? parseGroup(text) : null;
  const claims = typeof text === "string" ? claimsOf(text) : [];
  const rows = new RowChanges(plan, changes);
  for (const [i, stream] of changes.streams.entries()) if (stream.plan === plan) rows.add(i);
  rows.inBatches(engine.thresholds.commitRows, (batch) => {
    for (const row of batch) {
      const [key] = row.key;
      if (typeof key !== "string") continue;
      if (key === groupKey || key.startsWith(reservedPrefix))
        throw new OpError("SQLITE_AUTH", `key "${key}" is reserved`, "use patina agreement");
      if (group !== null && isAgreed(group, key))
        throw new OpError(
          "SQLITE_AUTH",
          `key "${key}" is under an agreed prefix, and read-only in catalog_keys`,
          "write it through Consul's API",
        );
      if (claims.some((prefix) => key.startsWith(prefix)))
        throw new OpError(
          "SQLITE_AUTH",
          `key "${key}" is under a prefix that is being added to the agreed ones`,
          "try again, or see patina agreement status",
        );
    }
  });
}
