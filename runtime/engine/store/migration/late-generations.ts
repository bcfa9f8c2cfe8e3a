/** Tells which of a node's writes a schema change did not see ("late" writes), and which generations its maker had. */
import { originsOf, type Row } from "../../../../core/crdt/row.ts";
import { includesInsert, type Versions } from "../../../../core/schema/schema-undo.ts";
import type { Engine } from "../database/engine.ts";

/** The actors under which this node has written versions that are not in `held`, also before a restore or rebuild. */
export function lateActors(engine: Engine, held: Versions): string[] {
  const late = [...engine.actors.logs].filter(
    (log) => engine.ownHeadOf(log) > (held[log.actor] ?? 0),
  );
  return late.map(({ actor }) => actor);
}

/**
 * Whether a node with these versions has certainly had this generation. If it lacks the generation, the generation was
 * deleted, although the tombstone may be purged.
 */
export function hasHad({ baseline }: Engine, held: Versions, generation: Row): boolean {
  if (generation.inserter !== undefined) return includesInsert(held, generation);
  const isHeld = (actor: string, version: number) => version > 0 && version <= (held[actor] ?? 0);
  if (originsOf(generation).some(({ actor, version }) => isHeld(actor, version))) return true;
  // All its cells are overwritten. But its insert is in the baseline (CR39).
  const { ranges } = baseline;
  return ranges.length > 0 && ranges.every(({ actor, to }) => isHeld(actor, to));
}
