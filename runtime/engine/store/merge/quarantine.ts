/**
 * Lists and releases quarantined versions, which are stored but not merged. They wait for a schema with their tables and columns,
 * for the release of a canary table, or, if their merge failed, for a retry.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import { heldFor, heldPattern, isHeld, whyHeld } from "../../../../core/schema/canary.ts";
import { isCopyTimestamp } from "../../../../core/crdt/copy-timestamp.ts";
import type { Chunk, ReceiveOutcome, VersionOutcome } from "../../../../core/node/store.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import type { Engine } from "../database/engine.ts";
import { behindFailure, failedPrefix, versionKey } from "../database/isolation.ts";
import {
  type PreparedVersion,
  prepareVersion,
  type VersionCheck,
  VersionMerge,
} from "./merge-versions.ts";
import { type ChunkList, chunksOnDemand } from "../log/chunk-list.ts";
import type { LogOrigin } from "../log/log-origin.ts";
import {
  type Footprint,
  footprintOf,
  HeldBack,
  inReleaseOrder,
} from "../../../../core/order/held-back.ts";
import { EngineTables } from "./table-view.ts";

export interface HeldVersion {
  readonly actor: ActorId;
  readonly version: number;
  readonly why?: string;
}

/** The quarantined versions, in an order in which another store can receive them and hold back the same ones. */
export function quarantinedVersions(engine: Engine): HeldVersion[] {
  const whys = new Map(reasonsById(engine));
  return originsOf(engine, [...whys.keys()]).map(({ id, actor, version }) => ({
    actor,
    version,
    why: whys.get(id) as string,
  }));
}

/** The newest first. A version's content is read only when its `chunks` are taken. */
export function* quarantinedChunks(
  engine: Engine,
): Generator<FailedVersion & { readonly chunks: () => ChunkList }> {
  for (const [id, why] of reasonsById(engine).reverse()) {
    const origin = engine.origins.get(id);
    yield {
      actor: origin.actor,
      version: origin.version,
      why,
      chunks: () => contentOf(engine, origin),
    };
  }
}

function reasonsById(engine: Engine): [id: number, why: string][] {
  return engine.statements.get("SELECT id, why FROM patina_quarantine").raw().all() as [
    number,
    string,
  ][];
}

/** What quarantined versions need from the schema, most frequent first: "no column c in table t here". */
export function missingInSchema(engine: Engine): string[] {
  const most =
    "SELECT why FROM patina_quarantine WHERE why NOT GLOB ? AND why NOT GLOB ? GROUP BY why ORDER BY count(*) DESC, why LIMIT 8";
  return engine.statements.get(most).pluck().all(heldPattern, failedPattern) as string[];
}

/** How many versions each canary table holds back. */
export function heldVersions(engine: Engine): ReadonlyMap<string, number> {
  const all = "SELECT why, count(*) FROM patina_quarantine WHERE why GLOB ? GROUP BY why";
  const counts = engine.statements.get(all).raw().all(heldPattern) as [string, number][];
  return new Map(counts.map(([why, count]) => [heldFor(why) ?? why, count]));
}

const failedPattern = `${failedPrefix}*`;

export interface FailedVersion extends HeldVersion {
  readonly why: string;
}

/** The versions whose merge failed, oldest first. @param limit −1 for all */
export function failedVersions(engine: Engine, limit: number): FailedVersion[] {
  const failed = "SELECT id, why FROM patina_quarantine WHERE why GLOB ? ORDER BY id LIMIT ?";
  const rows = engine.statements.get(failed).raw().all(failedPattern, limit) as [number, string][];
  return rows.map(([id, why]) => {
    const { actor, version } = engine.origins.get(id);
    return { actor, version, why };
  });
}

export function countFailed(db: Db): number {
  const count = db.prepare("SELECT count(*) FROM patina_quarantine WHERE why GLOB ?").pluck();
  return count.get(failedPattern) as number;
}

/** Lets the next `releaseQuarantined` try the failed versions again, except those with this reason. @returns how many */
export function retryFailed(engine: Engine, except = ""): number {
  const retry = "UPDATE patina_quarantine SET why = 'a retry' WHERE why GLOB ? AND why <> ?";
  return engine.statements.get(retry).run(failedPattern, except).changes;
}

/** The log ids of the versions that `releaseQuarantined` may try. */
function waitingIds(engine: Engine): number[] {
  const waiting = engine.statements.pluck("SELECT id FROM patina_quarantine WHERE why NOT GLOB ?");
  return waiting.all(failedPattern) as number[];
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
 * Applies the quarantined versions that no longer need to wait.
 * @param wallMs null if the time is unknown; their timestamps were already observed on arrival.
 * @param only try only the versions that a canary table no longer holds back
 */
export function releaseQuarantined(
  engine: Engine,
  wallMs: number | null,
  only = false,
): ReceiveOutcome {
  if (wallMs !== null) engine.nowMs = wallMs;
  const ids = waitingIds(engine).filter((id) => {
    if (!only) return true;
    const origin = engine.origins.get(id);
    const { tables } = footprintIn(engine, origin);
    return !tables.some((table) => isHeld(engine.held, table, origin.hlc, engine.nowMs));
  });
  if (ids.length === 0) return { versions: [], farFuture: 0, summary: engine.summary() };
  const waiting = new Map(originsOf(engine, ids).map((origin) => [versionKey(origin), origin.id]));
  const isWaiting = engine.statements.pluck("SELECT 1 FROM patina_quarantine WHERE id = ?");
  const outcomes: VersionOutcome[][] = [];
  const merge = (keys: readonly string[], failure: string | null): void => {
    // An attempt may have failed after its commit.
    const some = keys
      .map((key) => waiting.get(key) as number)
      .filter((id) => isWaiting.get(id) === 1);
    const versions = engine.inFlushedTransaction(() => {
      engine.heldBack = null;
      if (failure !== null) for (const id of some) setReason(engine, id, failure);
      return failure === null ? releaseSome(engine, wallMs, some) : [];
    });
    outcomes.push(versions);
  };
  if (engine.isolation === null) merge([...waiting.keys()], null);
  else engine.isolation.run([...waiting.keys()], merge);
  return { versions: outcomes.flat(), farFuture: 0, summary: engine.summary() };
}

function setReason(engine: Engine, id: number, why: string): void {
  engine.statements.get("UPDATE patina_quarantine SET why = ? WHERE id = ?").run(why, id);
}

function originsOf(engine: Engine, ids: readonly number[]): LogOrigin[] {
  const origins = ids.map((id) => engine.origins.get(id));
  return inReleaseOrder(origins, (origin) => footprintIn(engine, origin));
}

/** Applies the rows copied for a schema change, inside the transaction that creates their tables. */
export function releaseCopies(engine: Engine): VersionOutcome[] {
  const nowMs = engine.clock.last.ms;
  const ids = waitingIds(engine).filter((id) => isCopyTimestamp(engine.origins.get(id).hlc, nowMs));
  return ids.length === 0 ? [] : releaseSome(engine, null, ids);
}

/** Tells which later versions must wait behind quarantined ones. Call before a transaction quarantines any more. */
export function heldBackIn(engine: Engine): HeldBack {
  return engine.heldBack ?? loadHeldBack(engine, new Set());
}

function loadHeldBack(engine: Engine, except: ReadonlySet<number>): HeldBack {
  const heldBack = new HeldBack();
  for (const [id, why] of reasonsById(engine))
    if (!except.has(id)) holdBack(engine, heldBack, engine.origins.get(id), why);
  engine.heldBack = heldBack;
  return heldBack;
}

/** Records a quarantined version. @param chunks its content, if that is not in the log yet */
export function holdBack(
  engine: Engine,
  heldBack: HeldBack,
  origin: LogOrigin,
  why: string,
  chunks?: ChunkList,
): void {
  const inherited = why.startsWith(failedPrefix) ? behindFailure : why;
  heldBack.add(origin, footprintIn(engine, origin, chunks).tables, inherited);
}

function footprintIn(engine: Engine, origin: LogOrigin, chunks?: ChunkList): Footprint {
  return getOrAdd(engine.quarantinedFootprints, versionKey(origin), () =>
    footprintOf(chunks ?? contentOf(engine, origin)),
  );
}

/** Like `prepareVersion`, but a version may also have to stay behind a quarantined one (OR05). */
export function prepareInOrder(
  engine: Engine,
  merging: VersionMerge,
  chunks: ChunkList,
  check: VersionCheck = "whole",
): PreparedVersion {
  const heldBack = heldBackIn(engine);
  const prepared = prepareVersion(engine, chunks, heldBack.isEmpty ? check : "whole");
  if (prepared.type !== "applicable" || heldBack.isEmpty) return prepared;
  // As with canary tables, a node holds back neither its own versions nor what a snapshot's source has applied.
  if (engine.roots !== null || engine.isOwn(chunks.at(0) as Chunk)) return prepared;
  const why = heldBack.whyBehind(new EngineTables(engine, merging), chunks);
  return why === null ? prepared : { type: "quarantined", why };
}

function releaseSome(
  engine: Engine,
  wallMs: number | null,
  ids: readonly number[],
): VersionOutcome[] {
  const versions: VersionOutcome[] = [];
  loadHeldBack(engine, new Set(ids));
  const waiting = originsOf(engine, ids);
  const merging = new VersionMerge(engine);
  const released = waiting.filter((origin) => release(engine, wallMs, origin, merging, versions));
  merging.flush();
  engine.settle();
  // Listeners tell commits apart by the last log id, and these versions have had theirs since they arrived.
  if (released.length > 0) engine.nextId();
  // Starts reference counting for these versions. The pieces they won are added at the next flush.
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
  const prepared = prepareInOrder(engine, merging, chunks);
  if (prepared.type !== "applicable") {
    holdBack(engine, heldBackIn(engine), origin, prepared.why);
    setReason(engine, origin.id, prepared.why);
    return false;
  }
  merging.add(origin, prepared, chunks, (won, lost) => {
    versions.push({ type: "applied", actor, version, won, lost });
  });
  if (wallMs !== null) engine.observe(wallMs, origin.hlc);
  engine.statements.get("DELETE FROM patina_quarantine WHERE id = ?").run(origin.id);
  engine.quarantinedFootprints.delete(versionKey(origin));
  return true;
}

function contentOf(engine: Engine, { id, actor, version, hlc }: LogOrigin): ChunkList {
  const count = engine.log.countOf(id);
  const logged = { id, version, hlc, count };
  const log = engine.actors.findOrAdd(actor);
  return chunksOnDemand(count, (index) => engine.log.chunk(log, logged, index));
}
