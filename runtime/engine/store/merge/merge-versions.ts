/**
 * Merges prepared versions into the tables, grouped by row: rows are read many at once, all
 * versions are merged in order, and each row is written once. Memory stays bounded: when enough
 * rows are gathered they are written, and a large version is decoded chunk by chunk.
 */
import { isHeld, whyHeld } from "../../../../core/schema/canary.ts";
import { piecesOf, type PreparedChange } from "../../../../core/crdt/merge.ts";
import { prepareChange } from "../../../../core/crdt/prepare.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import { whyNotWritten } from "../../../../core/node/region.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import { decodeCensus, isCensus } from "../../../../core/wire/census.ts";
import { decodeChanges } from "../../../../core/wire/changes.ts";
import { WireError } from "../../../../core/wire/wire-error.ts";
import type { Engine } from "../database/engine.ts";
import type { ChunkList } from "../log/chunk-list.ts";
import type { LogOrigin } from "../log/log-origin.ts";
import type { RowKeys, RowRoots } from "../database/roots.ts";
import { Retries } from "../database/retries.ts";
import { RowBatch } from "./row-batch.ts";
import { settlePostponed } from "./row-places.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { assert } from "../../../../core/base/assert.ts";
import { mark } from "../../../base/process/marks.ts";

type Refusal =
  | { readonly type: "quarantined"; readonly why: string }
  | { readonly type: "rejected"; readonly why: string };

interface PreparedChunk {
  readonly type: "applicable";
  readonly changes: readonly PreparedChange[];
  readonly bytes: number;
  readonly isCensus: boolean;
}

interface Applicable {
  readonly type: "applicable";
  /** The first chunks only: a whole version may not fit in memory. */
  readonly beginning: readonly PreparedChunk[];
}

export type PreparedVersion = Applicable | Refusal;

/** How much of a version is checked before its merge begins. */
export type VersionCheck = "beginning" | "whole";

/** A merge has reached a chunk that cannot be applied. The caller must roll back, and check the whole version. */
export class NotApplicableError extends Error {
  override name = "NotApplicableError";
}

/** Decides whether a complete version is applied, quarantined or rejected, always as a whole. */
export function prepareVersion(
  engine: Engine,
  chunks: ChunkList,
  check: VersionCheck,
): PreparedVersion {
  const beginning: PreparedChunk[] = [];
  let bytes = 0;
  for (let index = 0; index < chunks.length; index++) {
    const isKept = bytes <= engine.thresholds.decodedBytes;
    const isOfCensus = beginning[0]?.isCensus;
    if (!isKept && check === "beginning" && isOfCensus !== true) break;
    const prepared = prepareChunk(engine, chunks.at(index) as Chunk);
    if (prepared.type !== "applicable") return prepared;
    if (isOfCensus === true && !prepared.isCensus)
      return { type: "rejected", why: "payload is not part of a census" };
    if (isKept) beginning.push(prepared);
    bytes += prepared.bytes;
  }
  return { type: "applicable", beginning };
}

function prepareChunk(engine: Engine, chunk: Chunk): PreparedChunk | Refusal {
  const { rules, gone, region, held, nowMs } = engine;
  const isRegional = region.isKept && region.has(chunk.actor);
  // A store built from a snapshot holds back nothing that the snapshot's source has applied: later it could not tell
  // which of those rows were deleted.
  const mayBeHeld = held.size > 0 && engine.roots === null && !engine.isOwn(chunk);
  const changes: PreparedChange[] = [];
  try {
    if (isCensus(chunk.payload)) decodeCensus(chunk.payload);
    for (const sent of decodeChanges(chunk.payload, chunk)) {
      const change = prepareChange(rules, sent, gone);
      if (typeof change === "string") return { type: "quarantined", why: change };
      if (change === null) continue;
      const why = region.isKept ? whyNotWritten(change.rules.schema, isRegional) : null;
      if (why !== null) return { type: "quarantined", why };
      const { id } = change.rules;
      if (mayBeHeld && isHeld(held, id, chunk.hlc, nowMs))
        return { type: "quarantined", why: whyHeld(id) };
      changes.push(change);
    }
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { type: "rejected", why: error.message };
  }
  return {
    type: "applicable",
    changes,
    bytes: chunk.payload.length,
    isCensus: isCensus(chunk.payload),
  };
}

interface Gathered {
  readonly origin: LogOrigin;
  readonly changes: readonly PreparedChange[];
  readonly tally: Tally;
}

interface Tally {
  won: number;
  pieces: number;
  readonly done: (won: number, lost: number) => void;
}

export class VersionMerge {
  readonly #engine: Engine;
  #gathered: Gathered[] = [];
  #count = 0;
  #bytes = 0;
  /** The number of changes merged in earlier batches. */
  #merged = 0;
  #tallies: Tally[] = [];
  /** The retries since the last flush, unless this is part of a long merge. */
  #retries: Retries | null = null;
  /** In a rebuild, tests whether the source's rows still reflect each change, so that purged rows do not return. Otherwise null. */
  #roots: Map<TableRules, { readonly has: RowRoots; at: number }> | null = null;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /**
   * @param done receives how many pieces (cells, or changes without cells) won and lost, at the latest when `flush` returns.
   * @throws NotApplicableError
   */
  add(
    origin: LogOrigin,
    { beginning }: Applicable,
    chunks: ChunkList,
    done: (won: number, lost: number) => void,
  ): void {
    const tally = { won: 0, pieces: 0, done };
    this.#tallies.push(tally);
    for (let index = 0; index < chunks.length; index++) {
      const prepared = beginning[index] ?? prepareChunk(this.#engine, chunks.at(index) as Chunk);
      if (prepared.type !== "applicable") throw new NotApplicableError(prepared.why);
      this.#gather({ origin, changes: prepared.changes, tally }, prepared.bytes);
    }
    if (beginning[0]?.isCensus === true) this.#engine.censuses.add(origin, chunks);
  }

  #gather(gathered: Gathered, bytes: number): void {
    const { mergeChanges, mergeBytes } = this.#engine.thresholds;
    const { changes } = gathered;
    if (changes.length > 2 * mergeChanges) {
      for (let at = 0; at < changes.length; at += mergeChanges)
        this.#gather({ ...gathered, changes: changes.slice(at, at + mergeChanges) }, 0);
      return;
    }
    this.#gathered.push(gathered);
    this.#count += gathered.changes.length;
    this.#bytes += bytes;
    if (this.#count >= mergeChanges || this.#bytes >= mergeBytes) this.#mergeGathered();
  }

  flush(): void {
    this.#mergeGathered();
    if (this.#retries !== null) settlePostponed(this.#engine, this.#retries);
    this.#retries = null;
    for (const { won, pieces, done } of this.#tallies) done(won, pieces - won);
    this.#tallies = [];
  }

  #mergeGathered(): void {
    if (this.#gathered.length === 0) return;
    this.#mergeBatch(this.#gathered, this.#count);
    this.#gathered = [];
    this.#merged += this.#count;
    this.#count = 0;
    this.#bytes = 0;
  }

  #mergeBatch(batch: readonly Gathered[], count: number): void {
    const sets = this.#loadRows(batch);
    if (sets === null) {
      // The rows do not fit in memory together, which happens if small changes, such as deletions, go to wide rows.
      mark("merge: batch halved");
      const singles = batch.flatMap((all) =>
        all.changes.map((one) => ({ ...all, changes: [one] })),
      );
      for (const half of [singles.slice(0, count >> 1), singles.slice(count >> 1)])
        this.#mergeBatch(half, half.length);
      return;
    }
    if (this.#merged + this.#count >= this.#engine.thresholds.silenceAtChanges) {
      mark("merge: capture off");
      for (const { plan } of sets.values()) this.#engine.capture?.silence(plan);
    }
    for (const { origin, changes, tally } of batch) {
      for (const change of changes) {
        const rows = sets.get(change.rules);
        assert(rows !== undefined, "the rows of each change were read");
        if (this.#shouldMerge(change, origin)) tally.won += rows.merge(change, origin);
        tally.pieces += piecesOf(change);
      }
    }
    for (const rows of sets.values())
      rows.flush(rows.plan.hasAside ? this.#currentRetries() : null);
  }

  #currentRetries(): Retries {
    return this.#engine.retries ?? (this.#retries ??= new Retries());
  }

  #shouldMerge(change: PreparedChange, origin: LogOrigin): boolean {
    if (this.#roots === null) return true;
    const roots = this.#roots.get(change.rules);
    assert(roots !== undefined, "the roots of each row were read");
    return roots.has(roots.at++, change, origin);
  }

  /** Null if the rows are too large to hold together. */
  #loadRows(batch: readonly Gathered[]): Map<TableRules, RowBatch> | null {
    const wanted: (RowKeys & { readonly rules: TableRules })[] = [];
    let list: (typeof wanted)[number] | undefined;
    for (const { changes } of batch) {
      for (const { rules, key, keyText } of changes) {
        if (list?.rules !== rules) list = wanted.find((one) => one.rules === rules);
        if (list === undefined) wanted.push({ rules, keys: [key], texts: [keyText] });
        else {
          list.keys.push(key);
          list.texts.push(keyText);
        }
      }
    }
    const { roots } = this.#engine;
    if (roots !== null) {
      this.#roots = new Map(
        wanted.map((rows) => [rows.rules, { has: roots.read(rows.rules, rows), at: 0 }]),
      );
    }
    const sets = new Map<TableRules, RowBatch>();
    for (const { rules, keys, texts } of wanted) {
      const rows = new RowBatch(this.#engine, this.#engine.byId.get(rules.id) as TablePlan);
      if (!rows.load(keys, texts, false, this.#engine.thresholds.mergeBytes)) return null;
      sets.set(rules, rows);
    }
    for (const { rules, keys } of wanted) this.#engine.writes.add(rules.id, "peer", keys.length);
    return sets;
  }
}
