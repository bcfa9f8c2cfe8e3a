/** Decides which versions join a store's *baseline*: those that first showed it a row whose insert names no actor (CR39). */
import type { PreparedChange } from "../crdt/merge.ts";
import { schemaTable } from "./schema-rows.ts";

/**
 * Whether the change is the first that a store sees of a generation without a name. Rows of the cluster's schema do not count,
 * since they are never deleted.
 * @param held the causal length of the row's common slot (its state for unnamed inserts) before the change
 */
export function beginsUnnamedGeneration(
  { rules, inserter, causalLength }: PreparedChange,
  held: number,
): boolean {
  if (inserter !== undefined || rules.id === schemaTable) return false;
  return causalLength % 2 === 1 && causalLength > held;
}
