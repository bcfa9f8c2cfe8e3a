/** Quarantined versions. They wait for a schema with their tables and columns, or for the release of a canary table. */
import { type ActorId, compareIds } from "../../../core/base/ids.ts";
import { heldFor, heldPattern, isHeld, whyHeld } from "../../../core/crdt/canary.ts";
import { isCopyStamp } from "../../../core/crdt/copy-stamp.ts";
import { missingCopiesReason } from "../../../core/crdt/schema-history.ts";
import type { Chunk, ReceiveOutcome, VersionOutcome } from "../../../core/node/store.ts";
import type { Engine } from "../engine/engine.ts";
import { VersionMerge, prepareVersion } from "./merge-versions.ts";
import type { LogOrigin } from "../log/log-origin.ts";

export interface HeldVersion {
  readonly actor: ActorId;
  readonly version: number;
}

export function quarantinedVersions(engine: Engine): HeldVersion[] {
  return waitingIds(engine).map((id) => {
    const { actor, version } = engine.origins.get(id);
    return { actor, version };
  });
}

/** What quarantined versions need from the schema, most frequent first: "no column c in table t here". */
export function missingInSchema(engine: Engine): string[] {
  const most =
    "SELECT why FROM patina_quarantine WHERE why NOT GLOB ? GROUP BY why ORDER BY count(*) DESC, why LIMIT 8";
  return engine.statements.get(most).pluck().all(heldPattern) as string[];
}

/** How many versions each canary table holds back. */
export function heldVersions(engine: Engine): ReadonlyMap<string, number> {
  const all = "SELECT why, count(*) FROM patina_quarantine WHERE why GLOB ? GROUP BY why";
  const counts = engine.statements.get(all).raw().all(heldPattern) as [string, number][];
  return new Map(counts.map(([why, count]) => [heldFor(why) ?? why, count]));
}

function waitingIds(engine: Engine): number[] {
  return engine.statements.get("SELECT id FROM patina_quarantine").pluck().all() as number[];
}

/** How many versions per canary table `isSomeDue` checks. */
const lookedAt = 256;

/** Whether enough time has passed for a canary table to release one of its versions. */
export function isSomeDue(engine: Engine): boolean {
  const first = `SELECT id FROM patina_quarantine WHERE why = ? ORDER BY id LIMIT ${lookedAt}`;
  return [...engine.held.keys()].some((table) => {
    const ids = engine.statements.get(first).pluck().all(whyHeld(table)) as number[];
    return ids.some((id) => !isHeld(engine.held, table, engine.origins.get(id).hlc, engine.nowMs));
  });
}

/**
 * Applies the quarantined versions that no longer need to wait, ordered by author and version.
 * @param wallMs null if the time is unknown; their stamps were already observed on arrival.
 * @param only try only the versions that a canary table no longer holds back
 */
export function releaseQuarantined(
  engine: Engine,
  wallMs: number | null,
  only = false,
): ReceiveOutcome {
  if (wallMs !== null) engine.nowMs = wallMs;
  const tables = [...engine.held.keys()];
  const ids = waitingIds(engine).filter((id) => {
    if (!only) return true;
    const { hlc } = engine.origins.get(id);
    return tables.some((table) => !isHeld(engine.held, table, hlc, engine.nowMs));
  });
  if (ids.length === 0) return { versions: [], farFuture: 0, summary: engine.summary() };
  engine.begin();
  try {
    const versions = releaseSome(engine, wallMs, ids);
    engine.commit(true);
    return { versions, farFuture: 0, summary: engine.summary() };
  } catch (error) {
    engine.rollback();
    throw error;
  }
}

/** Applies the rows copied for a schema change, inside the transaction that creates their tables. */
export function releaseCopies(engine: Engine): VersionOutcome[] {
  const nowMs = engine.clock.last.ms;
  const ids = waitingIds(engine).filter((id) => isCopyStamp(engine.origins.get(id).hlc, nowMs));
  return ids.length === 0 ? [] : releaseSome(engine, null, ids);
}

/** Schema changes that are still waiting for their copied rows. */
export function lackingCopies(engine: Engine): HeldVersion[] {
  const waiting = engine.statements.pluck("SELECT id FROM patina_quarantine WHERE why = ?");
  return (waiting.all(missingCopiesReason) as number[]).map((id) => engine.origins.get(id));
}

function releaseSome(
  engine: Engine,
  wallMs: number | null,
  ids: readonly number[],
): VersionOutcome[] {
  const versions: VersionOutcome[] = [];
  const waiting = ids.map((id) => engine.origins.get(id)).sort(compareVersions);
  const merging = new VersionMerge(engine);
  const released = waiting.filter((origin) => release(engine, wallMs, origin, merging, versions));
  merging.flush();
  engine.settle();
  // Starts reference counting for these versions. The pieces they won are added at the next fold.
  const count = engine.statements.get("UPDATE patina_log SET live = 0 WHERE id = ?");
  for (const { id } of released) {
    count.run(id);
    engine.live.begin(id, 0);
  }
  return versions;
}

function release(
  engine: Engine,
  wallMs: number | null,
  origin: LogOrigin,
  merging: VersionMerge,
  versions: VersionOutcome[],
): boolean {
  const { actor, version } = origin;
  const chunks = contentOf(engine, origin);
  const prepared = prepareVersion(engine, chunks);
  if (prepared.type !== "applicable") {
    engine.statements
      .get("UPDATE patina_quarantine SET why = ? WHERE id = ?")
      .run(prepared.why, origin.id);
    return false;
  }
  merging.add(origin, prepared, chunks, (won, lost) => {
    versions.push({ type: "applied", actor, version, won, lost });
  });
  if (wallMs !== null) engine.observe(wallMs, origin.hlc);
  engine.statements.get("DELETE FROM patina_quarantine WHERE id = ?").run(origin.id);
  return true;
}

function contentOf(engine: Engine, { id, actor, version, hlc }: LogOrigin): Chunk[] {
  const count = engine.log.countOf(id);
  const logged = { id, version, hlc, count };
  const log = engine.actors.findOrAdd(actor);
  return Array.from({ length: count }, (_, index) => engine.log.chunk(log, logged, index));
}

function compareVersions(a: LogOrigin, b: LogOrigin): number {
  return compareIds(a.actor, b.actor) || a.version - b.version;
}
