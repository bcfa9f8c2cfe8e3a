/**
 * Tells which writes and row generations a schema change did not see. Throughout, `held` is the version vector of the node that
 * made the change, at the time of the change. Writes that it does not cover are called late.
 */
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
 * Whether a node with the versions `held` has certainly had this generation (a row from its insert to its delete). If so, and the
 * row is now missing there, it was deleted and must not be copied back, even if its tombstone has been purged.
 */
export function hasHad({ baseline }: Engine, held: Versions, generation: Row): boolean {
  if (generation.inserter !== undefined) return includesInsert(held, generation);
  const isHeld = (actor: string, version: number) => version > 0 && version <= (held[actor] ?? 0);
  if (originsOf(generation).some(({ actor, version }) => isHeld(actor, version))) return true;
  // Neither its name nor its cells identify the insert. The baseline lists all versions that may have inserted such rows (CR39).
  const { ranges } = baseline;
  return ranges.length > 0 && ranges.every(({ actor, to }) => isHeld(actor, to));
}
