/** Versions that wait: for a schema that knows their tables and columns, or for the release of a canary table. */
import { type ActorId, compareIds } from "../../../core/base/ids.ts";
import { heldFor, heldPattern, isHeld, whyHeld } from "../../../core/crdt/canary.ts";
import { isCopyStamp } from "../../../core/crdt/copy-stamp.ts";
import { whyCopiesLack } from "../../../core/crdt/schema-history.ts";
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

/** What they lack, the most frequent first: "no column c in table t here". */
export function missingInSchema(engine: Engine): string[] {
  const most =
    "SELECT why FROM patina_quarantine WHERE why NOT GLOB ? GROUP BY why ORDER BY count(*) DESC, why LIMIT 8";
  return engine.statements.get(most).pluck().all(heldPattern) as string[];
}

/** How many are held back, by canary table. */
export function heldVersions(engine: Engine): ReadonlyMap<string, number> {
  const all = "SELECT why, count(*) FROM patina_quarantine WHERE why GLOB ? GROUP BY why";
  const counts = engine.statements.get(all).raw().all(heldPattern) as [string, number][];
  return new Map(counts.map(([why, count]) => [heldFor(why) ?? why, count]));
}

function waitingIds(engine: Engine): number[] {
  return engine.statements.get("SELECT id FROM patina_quarantine").pluck().all() as number[];
}

/** Of those looked at for whether their time has come. */
const lookedAt = 256;

/** Some version is held back no longer by its table: time has gone by. */
export function isSomeDue(engine: Engine): boolean {
  const first = `SELECT id FROM patina_quarantine WHERE why = ? ORDER BY id LIMIT ${lookedAt}`;
  return [...engine.held.keys()].some((table) => {
    const ids = engine.statements.get(first).pluck().all(whyHeld(table)) as number[];
    return ids.some((id) => !isHeld(engine.held, table, engine.origins.get(id).hlc, engine.nowMs));
  });
}

/**
 * Applies those that nothing keeps waiting any more, by author and version.
 * @param wallMs null where the time is not known; their stamps were observed when they came.
 * @param only those that a canary table holds back no longer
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

/** Applies rows that were copied for a change of the schema, inside the transaction that makes their tables. */
export function releaseCopies(engine: Engine): VersionOutcome[] {
  const nowMs = engine.clock.last.ms;
  const ids = waitingIds(engine).filter((id) => isCopyStamp(engine.origins.get(id).hlc, nowMs));
  return ids.length === 0 ? [] : releaseSome(engine, null, ids);
}

/** Changes of the schema that wait for the rows which were copied for them. */
export function lackingCopies(engine: Engine): HeldVersion[] {
  const waiting = engine.statements.pluck("SELECT id FROM patina_quarantine WHERE why = ?");
  return (waiting.all(whyCopiesLack) as number[]).map((id) => engine.origins.get(id));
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
  // From now on pieces of state are counted; those that it won are added when this is folded.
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
