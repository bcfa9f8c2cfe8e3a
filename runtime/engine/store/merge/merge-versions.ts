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
import { decodeChanges } from "../../../../core/wire/changes.ts";
import { WireError } from "../../../../core/wire/wire-error.ts";
import type { Engine } from "../database/engine.ts";
import type { ChunkList } from "../log/chunk-list.ts";
import type { LogOrigin } from "../log/log-origin.ts";
import type { RowKeys, RowRoots } from "../database/roots.ts";
import { RowBatch } from "./row-batch.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { assert } from "../../../../core/base/assert.ts";
import { mark } from "../../../base/process/marks.ts";

export type PreparedVersion =
  /** `changes` is null if the version is too large to keep them in memory. */
  | {
      readonly type: "applicable";
      readonly changes: readonly PreparedChange[] | null;
      readonly bytes: number;
    }
  | { readonly type: "quarantined"; readonly why: string }
  | { readonly type: "rejected"; readonly why: string };

/** A deletion takes a few bytes of payload, but hundreds once it is decoded. */
const maxDecodedChanges = 10_000;

/** Decides whether a complete version is applied, quarantined or rejected, always as a whole. */
export function prepareVersion(engine: Engine, chunks: ChunkList): PreparedVersion {
  const { rules, gone, region, held, nowMs } = engine;
  const first = chunks.at(0) as Chunk;
  const isRegional = region.isKept && region.has(first.actor);
  // A store built from a snapshot holds back nothing that the snapshot's source has applied: later it could not tell
  // which of those rows were deleted.
  const mayBeHeld = held.size > 0 && engine.roots === null && !engine.isOwn(first);
  let bytes = 0;
  let kept: PreparedChange[] | null = [];
  try {
    for (const { payload } of chunks) {
      bytes += payload.length;
      if (bytes > engine.thresholds.decodedBytes || (kept?.length ?? 0) > maxDecodedChanges)
        kept = null;
      for (const sent of decodeChanges(payload)) {
        const change = prepareChange(rules, sent, gone);
        if (typeof change === "string") return { type: "quarantined", why: change };
        if (change === null) continue;
        const why = region.isKept ? whyNotWritten(change.rules.schema, isRegional) : null;
        if (why !== null) return { type: "quarantined", why };
        const { id } = change.rules;
        if (mayBeHeld && isHeld(held, id, first.hlc, nowMs))
          return { type: "quarantined", why: whyHeld(id) };
        kept?.push(change);
      }
    }
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { type: "rejected", why: error.message };
  }
  return { type: "applicable", changes: kept, bytes };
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
  readonly #tallies: Tally[] = [];
  /** Which of the gathered changes to merge, per table and in order; null means all. */
  #roots: Map<TableRules, { readonly has: RowRoots; at: number }> | null = null;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** @param done receives how many pieces won and lost, at the latest when `flush` returns. */
  add(
    origin: LogOrigin,
    prepared: Extract<PreparedVersion, { type: "applicable" }>,
    chunks: ChunkList,
    done: (won: number, lost: number) => void,
  ): void {
    const tally = { won: 0, pieces: 0, done };
    this.#tallies.push(tally);
    if (prepared.changes !== null) {
      this.#gather({ origin, changes: prepared.changes, tally }, prepared.bytes);
      return;
    }
    mark("merge: decoded twice");
    for (const { payload } of chunks) {
      const { rules, gone } = this.#engine;
      const changes = decodeChanges(payload).flatMap((sent) => {
        const change = prepareChange(rules, sent, gone);
        assert(typeof change !== "string", "a version that was found applicable still is");
        return change ?? [];
      });
      this.#gather({ origin, changes, tally }, payload.length);
    }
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
    for (const { won, pieces, done } of this.#tallies) done(won, pieces - won);
    this.#tallies.length = 0;
  }

  #mergeGathered(): void {
    this.#mergeBatch(this.#gathered, this.#count);
    this.#gathered = [];
    this.#merged += this.#count;
    this.#count = 0;
    this.#bytes = 0;
  }

  #mergeBatch(batch: readonly Gathered[], count: number): void {
    const sets = this.#loadRows(batch);
    if (sets === null) {
      // Small changes, such as deletions, to wide rows.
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
    for (const rows of sets.values()) {
      rows.flush();
    }
  }

  #shouldMerge({ rules }: PreparedChange, origin: LogOrigin): boolean {
    if (this.#roots === null) return true;
    const roots = this.#roots.get(rules);
    assert(roots !== undefined, "the roots of each row were read");
    return roots.has(roots.at++, origin);
  }

  /** Null if the rows are too large to hold together. */
  #loadRows(batch: readonly Gathered[]): Map<TableRules, RowBatch> | null {
    const wanted = new Map<TableRules, RowKeys>();
    for (const { changes } of batch) {
      for (const { rules, key, keyText } of changes) {
        let list = wanted.get(rules);
        if (list === undefined) {
          list = { keys: [], texts: [] };
          wanted.set(rules, list);
        }
        list.keys.push(key);
        list.texts.push(keyText);
      }
    }
    const { roots } = this.#engine;
    if (roots !== null) {
      this.#roots = new Map(
        [...wanted].map(([rules, rows]) => [rules, { has: roots.read(rules, rows), at: 0 }]),
      );
    }
    const sets = new Map<TableRules, RowBatch>();
    for (const [rules, { keys, texts }] of wanted) {
      const rows = new RowBatch(this.#engine, this.#engine.byId.get(rules.id) as TablePlan);
      if (!rows.load(keys, texts, false, this.#engine.thresholds.mergeBytes)) return null;
      sets.set(rules, rows);
    }
    for (const [{ id }, { keys }] of wanted) this.#engine.writes.add(id, "peer", keys.length);
    return sets;
  }
}
