/**
 * Moves a store to another region. Its regional tables are recreated empty, and their versions no longer count as held.
 * So it can later return to a region like any new node.
 */
import { withRegion } from "../../../../core/node/purge-state.ts";
import { leavingMs } from "../../../../core/node/region.ts";
import type { Engine } from "../database/engine.ts";
import type { SchemaSource } from "../../../../core/schema/schema-source.ts";
import type { TableChanges } from "./table-changes.ts";

/** Whether this node's regional versions end at `upTo`. If not, regional writes are refused for a while (`Store.mayLeaveRegion`). */
export function mayLeaveRegion(engine: Engine, wallMs: number, upTo: number): boolean {
  const { region, actors } = engine;
  if ((actors.find(engine.regionalActor)?.head ?? 0) === upTo) return true;
  region.closedUntilMs = wallMs + leavingMs;
  return false;
}

/** Whether the store has no regional rows or versions, and so can switch region at once. */
export function holdsNoRegion(engine: Engine): boolean {
  const { plans, actors, region } = engine;
  for (const { schema, known } of plans.values())
    if (schema.regional === true && known > 0) return false;
  for (const { actor, head } of actors.logs) if (head > 0 && region.has(actor)) return false;
  return true;
}

export function enterRegion(engine: Engine, tables: TableChanges, name: string): void {
  const { region, plans } = engine;
  region.closedUntilMs = -Infinity;
  if (holdsNoRegion(engine)) {
    if (region.isKept) engine.inTransaction(() => begin(engine, name));
    else region.name = name;
    return;
  }
  // After the checkpoint, the content of overwritten versions may be dropped.
  engine.checkpoint();
  const regional = [...plans.values()].filter(({ schema }) => schema.regional === true);
  const emptied = {
    tables: new Set(regional.map(({ schema }) => schema.name)),
    done: () => {
      discardVersions(engine);
      begin(engine, name);
      for (const { schema } of regional) engine.changes.addTable(schema.name);
    },
  };
  tables.apply(storedSources(engine), { mayDrop: () => false, emptied });
}

/** Records the new region, and that no purge has covered its rows on this node yet. Call in a transaction. */
function begin({ region, purges }: Engine, name: string): void {
  region.keep(name);
  const collection = withRegion(purges.collection);
  if (collection !== purges.collection) purges.keep(collection);
}

function storedSources({ db }: Engine): readonly SchemaSource[] {
  const objects = db
    .prepare("SELECT kind, name, local, sql FROM patina_object WHERE sql <> '' ORDER BY n")
    .all() as { kind: string; name: string; local: number; sql: string }[];
  return objects.map(({ kind, name, local, sql }) => {
    // The `patina: local` comment may have come before the statement, and so be missing from its stored text.
    const before = local === 1 ? "/* patina: local */ " : "";
    return { name: `${kind} ${name}`, text: before + sql };
  });
}

/** Discards the region's versions. Everything must be flushed, and no row may refer to them any more. */
function discardVersions(engine: Engine): void {
  const { actors, db, live, log, origins, region } = engine;
  const waiting = db.prepare("SELECT id FROM patina_quarantine").pluck().all() as number[];
  for (const id of waiting) {
    if (!region.has(origins.get(id).actor)) continue;
    // Treats the version as applied and then overwritten.
    db.prepare("DELETE FROM patina_quarantine WHERE id = ?").run(id);
    db.prepare("UPDATE patina_log SET live = 0 WHERE id = ?").run(id);
    live.begin(id, 0);
  }
  engine.heldBack = null;
  engine.censuses.drop(({ actor }) => region.has(actor));
  live.flush();
  log.shrink();
  for (const actor of actors.logs) {
    if (!region.has(actor.actor)) continue;
    db.prepare("DELETE FROM patina_part WHERE actor = ?").run(actor.n);
    actor.discard();
  }
  engine.flush();
}
