/**
 * The replication log, from which peers' requests are served. Versions are numbered by a local log id, and stored in `patina_log`,
 * with small ones packed in `patina_pack` and large ones split in `patina_chunk`. `patina_run` maps versions to their log ids.
 */
import { InconsistencyError } from "../../../base/sqlite/store-error.ts";
import { assert } from "../../../../core/base/assert.ts";
import type { Hlc } from "../../../../core/clock/hlc.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import type { ActorLog } from "./actor-table.ts";
import {
  placeholders,
  runWith,
  type Statement,
  type StatementCache,
} from "../../../base/sqlite/db.ts";
import type { ChunkList } from "./chunk-list.ts";
import type { RefCounts } from "./ref-counts.ts";
import type { LogOrigin } from "./log-origin.ts";
import { type PackedLog } from "./packed-log.ts";
import { type ChunkHead, loadPayload, storePayload, chunkStride } from "./payload.ts";
import type { TimestampLog, StrippedVersion } from "./timestamp-log.ts";
import type { PackedVersion } from "./version-pack.ts";
import { mark } from "../../../base/process/marks.ts";

/** A version of the log, without its payloads. */
export interface LoggedVersion {
  readonly id: number;
  readonly version: number;
  readonly hlc: Hlc;
  readonly count: number;
}

/** Consecutive versions of one actor, with consecutive log ids. */
interface Run {
  readonly actor: number;
  readonly version: number;
  readonly id: number;
  count: number;
}

interface StrippedRow extends StrippedVersion {
  readonly count: number;
  readonly isApplied: 0 | 1;
}

/** Deleting a chunk takes about as long as dropping this many clocks. */
const chunkWork = 16;

const runBelowSql =
  "SELECT version, id, count FROM patina_run WHERE actor = ? AND version <= ? ORDER BY version DESC LIMIT 1";

export class VersionLog {
  readonly #statements: StatementCache;
  readonly #packs: PackedLog;
  readonly #timestamps: TimestampLog;
  readonly #live: RefCounts;
  /** Runs that `patina_run` does not have yet, in order of ids. */
  #tail: Run[] = [];
  #tailSize = 0;
  /**
   * Fast INSERT statements for unsigned one-chunk versions of actor `#preparedActor`. The second is for a timestamp with
   * counter 0.
   */
  #insertUnsigned: Statement | null = null;
  #insertZeroCounter: Statement | null = null;
  #preparedActor = -1;

  constructor(
    statements: StatementCache,
    packs: PackedLog,
    timestamps: TimestampLog,
    live: RefCounts,
  ) {
    this.#statements = statements;
    this.#packs = packs;
    this.#timestamps = timestamps;
    this.#live = live;
  }

  /** The number of versions not listed in `patina_run` yet. */
  get tailSize(): number {
    return this.#tailSize;
  }

  /**
   * Writes a version's row. `live`: how many cells and tombstones refer to it, null while quarantined; `effects` as in
   * `redo-record.ts`, or null.
   */
  append(
    origin: LogOrigin,
    log: ActorLog,
    chunks: ChunkList,
    live: number | null,
    effects: Uint8Array | null,
  ): void {
    assert(chunks.length >= 1, "a version has a chunk");
    const { id, version, hlc } = origin;
    const first = chunks.at(0) as Chunk;
    const { payload, seal = null } = first;
    const { thresholds } = this.#statements;
    // A quarantined version may wait a long time, and is not packed.
    const small =
      chunks.length === 1 && live !== null && payload.length < thresholds.packBelowBytes;
    const single =
      chunks.length === 1
        ? storePayload(
            payload,
            small ? thresholds.packBelowBytes : thresholds.compressFromBytes,
            headOf(log.n, first),
          )
        : null;
    const most = small ? thresholds.redoUntilPackedBytes : thresholds.redoInRowBytes;
    const inRow = effects !== null && effects.length <= most;
    const told = inRow ? effects : null;
    if (single !== null && seal === null && live !== null) {
      // The common case gets a statement with fewer parameters, since binding each takes time.
      if (this.#preparedActor !== log.n) this.#prepareInserts(log.n);
      const { sum, bytes } = single;
      if (hlc.counter === 0)
        this.#insertZeroCounter?.run(id, version, hlc.ms, live, sum, told, bytes);
      else this.#insertUnsigned?.run(id, version, hlc.ms, hlc.counter, live, sum, told, bytes);
    } else {
      const insert = this.#statements.get(
        "INSERT INTO patina_log VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
      );
      insert.run(
        id,
        log.n,
        version,
        hlc.ms,
        hlc.counter,
        chunks.length,
        live,
        single === null ? 0 : single.sum,
        told,
        single === null ? null : single.bytes,
        single === null ? null : seal,
      );
    }
    if (effects !== null && !inRow) {
      mark("redo record: spilled");
      this.#statements.get("INSERT INTO patina_effects VALUES (?, ?)").run(id, effects);
    }
    if (single === null) this.#appendChunks(id, log.n, chunks);
    this.addTail(log.n, version, id);
    if (live !== null) this.#live.begin(id, live);
    if (small) this.#packs.add(origin, log.n, payload, seal);
  }

  #prepareInserts(actorNumber: number): void {
    const sql = (counter: string) =>
      `INSERT INTO patina_log VALUES (?, ${actorNumber}, ?, ?, ${counter}, 1, ?, ?, ?, ?, NULL)`;
    this.#insertUnsigned = this.#statements.get(sql("?"));
    this.#insertZeroCounter = this.#statements.get(sql("0"));
    this.#preparedActor = actorNumber;
  }

  #appendChunks(id: number, actorNumber: number, chunks: ChunkList): void {
    const { thresholds } = this.#statements;
    const insert = this.#statements.get("INSERT INTO patina_chunk VALUES (?, ?, ?, ?)");
    for (const chunk of chunks) {
      const { index, payload, seal } = chunk;
      const { sum, bytes } = storePayload(
        payload,
        thresholds.compressFromBytes,
        headOf(actorNumber, chunk),
      );
      insert.run(id * chunkStride + index, sum, bytes, seal ?? null);
    }
  }

  /** Writes a log row without content, for a stripped version or a timestamp from a repair. `live`: its reference count. */
  appendTimestamp(origin: LogOrigin, log: ActorLog, live: number): void {
    assert(live > 0, "a timestamp-only log row is referenced");
    this.#statements
      .get("INSERT INTO patina_log VALUES (?, ?, 0, ?, ?, 0, ?, ?, NULL, NULL, NULL)")
      .run(origin.id, log.n, origin.hlc.ms, origin.hlc.counter, live, origin.version);
    this.#live.begin(origin.id, live);
  }

  addTail(actor: number, version: number, id: number): void {
    this.#tailSize++;
    const last = this.#tail.at(-1);
    if (
      last?.actor === actor &&
      last.version + last.count === version &&
      last.id + last.count === id
    ) {
      last.count++;
    } else {
      this.#tail.push({ actor, version, id, count: 1 });
    }
  }

  clearTail(): void {
    this.#tail = [];
    this.#tailSize = 0;
  }

  /** Writes the pending runs to `patina_run`. */
  flush(): void {
    if (this.#tailSize === 0) return;
    const tail = this.#tail;
    // A run has consecutive log ids, so only the first can continue one that is stored.
    for (let from = this.#extendStored(tail[0] as Run) ? 1 : 0; from < tail.length; ) {
      const runs = tail.slice(from, from + this.#statements.stepOf(tail.length - from));
      const values: number[] = [];
      for (const { actor, version, id, count } of runs) values.push(actor, version, id, count);
      const sql = `INSERT INTO patina_run VALUES ${placeholders(4, runs.length)}`;
      runWith(this.#statements.get(sql), values);
      from += runs.length;
    }
    this.clearTail();
    this.#statements.get("DELETE FROM patina_effects").run();
  }

  /** @returns false if the run does not continue a stored one */
  #extendStored({ actor, version, id, count }: Run): boolean {
    const extend = this.#statements.get(
      "UPDATE patina_run SET count = count + :count WHERE actor = :actor AND version + count = :version AND id + count = :id " +
        "AND version = (SELECT max(version) FROM patina_run WHERE actor = :actor AND version < :version)",
    );
    return extend.run({ actor, version, id, count }).changes > 0;
  }

  /** The highest version from `from` to `to` whose content is held. */
  highest(actor: number, from: number, to: number): LoggedVersion | null {
    let best: LoggedVersion | null = null;
    for (const run of this.#tail) {
      if (run.actor !== actor) continue;
      const found = this.#highestIn(run, Math.max(from, (best?.version ?? 0) + 1), to);
      if (found !== null) best = found;
    }
    if (best?.version === to) return best;
    const low = Math.max(from, (best?.version ?? 0) + 1);
    const runBelow = this.#statements.get(runBelowSql).raw();
    for (let top = to; top >= low; ) {
      const row = runBelow.get(actor, top) as [number, number, number] | undefined;
      if (row === undefined) break;
      const [version, id, count] = row;
      const found = this.#highestIn({ actor, version, id, count }, low, top);
      if (found !== null) return found;
      top = version - 1;
    }
    return best;
  }

  /** The run's highest version from `from` to `to` whose content has not been dropped. */
  #highestIn({ version, id, count }: Run, from: number, to: number): LoggedVersion | null {
    const low = Math.max(from, version);
    const high = Math.min(to, version + count - 1);
    if (high < low) return null;
    const [first, last] = [id + low - version, id + high - version];
    const packed = this.#packs.highest(first, last);
    const found =
      packed?.id === last ? null : this.#highestRow((packed?.id ?? first - 1) + 1, last);
    const best = found ?? (packed === null ? null : loggedOf(packed));
    if (best !== null && best.version !== version + best.id - id) {
      throw new InconsistencyError(`log row ${best.id} does not hold the expected version`);
    }
    return best;
  }

  #highestRow(first: number, last: number): LoggedVersion | null {
    const row = this.#statements
      .get(
        "SELECT id, version, ms, counter, count FROM patina_log WHERE id BETWEEN ? AND ? AND version > 0 ORDER BY id DESC LIMIT 1",
      )
      .raw()
      .get(first, last) as [number, number, number, number, number] | undefined;
    if (row === undefined) return null;
    const [id, version, ms, counter, count] = row;
    return { id, version, hlc: { ms, counter }, count };
  }

  /** The number of chunks of log row `id`. */
  countOf(id: number): number {
    const count = this.#statements.get("SELECT count FROM patina_log WHERE id = ?").pluck().get(id);
    assert(typeof count === "number", "the version is in the log");
    return count;
  }

  /** Returns a chunk in its original form. @throws CorruptionError, InconsistencyError */
  chunk(
    { n: actorNumber, actor }: Pick<ActorLog, "n" | "actor">,
    logged: LoggedVersion,
    index: number,
  ): Chunk {
    const { id, version, hlc, count } = logged;
    assert(index >= 0 && index < count, "a version has the chunk asked for");
    const packed = this.#packs.find(id);
    if (packed !== null) {
      const { payload, seal } = this.#packs.content(packed);
      return withSeal({ actor, version, index, count, hlc, payload }, seal);
    }
    const row =
      count === 1
        ? this.#statements
            .get("SELECT sum, payload, seal FROM patina_log WHERE id = ?")
            .raw()
            .get(id)
        : this.#statements
            .get("SELECT sum, payload, seal FROM patina_chunk WHERE at = ?")
            .raw()
            .get(id * chunkStride + index);
    if (row === undefined) {
      throw new InconsistencyError(`chunk ${index} of log row ${id} is missing`);
    }
    const [sum, bytes, seal] = row as [number, Uint8Array, Uint8Array | null];
    const head = { actorNumber, version, index, count, ...hlc, seal };
    const payload = loadPayload(sum, bytes, head, `chunk ${index} of log row ${id}`);
    return withSeal({ actor, version, index, count, hlc, payload }, seal);
  }

  /** Drops the content of versions that no state refers to any more, in the log rows after `after` and up to `upTo`. @returns how many. */
  shrink(upTo = Infinity, after = 0): number {
    assert(this.#tailSize === 0, "the log is flushed before it shrinks");
    const dead = this.#live.dead(after).filter((id) => id <= upTo);
    if (dead.length === 0) return 0;
    const stripped = this.#timestamps.remove(dead);
    const whole = dead.filter((id) => !stripped.has(id));
    const packed = this.#packs.remove(whole);
    const inPacks = new Set(packed.map(({ id }) => id));
    const rows = whole.filter((id) => !inPacks.has(id)).flatMap((id) => this.#removeRow(id) ?? []);
    this.#packs.discard(new Set(dead));
    this.#live.discard(dead);
    this.#discardRuns([...packed, ...rows]);
    return dead.length;
  }

  /**
   * Drops the content of the applied versions that pass the test, up to log row `last`, even if state still refers to them. Such a
   * version is left in `patina_stripped`. Each batch runs in a transaction, with the log flushed.
   * @returns a generator of the work that each batch has done, measured as the number of clocks that a purge could drop in that
   *   time
   */
  *strip(
    last: number,
    isStripped: (actor: number, version: number) => boolean,
  ): Generator<number, void> {
    // Rows come first, since they move into packs between two batches.
    for (let after = 0; ; ) {
      const rows = this.#rowsToStrip(after, last);
      if (rows.length === 0) break;
      const taken = rows.filter((row) => row.isApplied === 1 && isStripped(row.actor, row.version));
      for (const { id } of taken) this.#removeRow(id);
      if (taken.some(({ count }) => count > 1)) mark("purge: chunks stripped");
      // A row still waiting to be packed would otherwise be packed with its content.
      this.#packs.discard(new Set(taken.map(({ id }) => id)));
      this.#keepTimestamps(taken);
      const first = after + 1;
      after = (rows.at(-1) as StrippedRow).id;
      this.#clearRedoRecords(first, after);
      yield taken.reduce((work, { count }) => work + count * chunkWork, rows.length);
    }
    for (let after = 0; after < last; ) {
      const pack = this.#packs.takeOut(after, ({ actor, version }) => isStripped(actor, version));
      if (pack === null) return;
      this.#keepTimestamps(pack.taken);
      after = pack.last;
      yield pack.count;
    }
  }

  /** Drops the redo records up to log row `last`, which must be flushed. Each step is a transaction of its own. */
  *dropRedoRecords(last: number): Generator<null, void> {
    for (let after = 0; ; ) {
      const row = this.#rowsToStrip(after, last).at(-1);
      if (row === undefined) return;
      this.#clearRedoRecords(after + 1, row.id);
      after = row.id;
      yield null;
    }
  }

  /** The redo record of a version that stays may hold keys and values that others wrote. */
  #clearRedoRecords(first: number, last: number): void {
    this.#statements
      .get("UPDATE patina_log SET effects = NULL WHERE id BETWEEN ? AND ? AND effects NOT NULL")
      .run(first, last);
  }

  /** Earlier releases left a stripped version in its row, with version 0, and its number in place of the checksum. */
  #rowsToStrip(after: number, last: number): StrippedRow[] {
    const select = this.#statements.get(
      "SELECT id, actor, iif(version = 0, sum, version) AS version, ms, counter, count, live IS NOT NULL AS isApplied " +
        "FROM patina_log WHERE id > ? AND id <= ? ORDER BY id LIMIT ?",
    );
    return select.all(after, last, this.#statements.thresholds.strippedVersions) as StrippedRow[];
  }

  /** Call once the contents of these versions are gone. One that nothing refers to needs no timestamp. */
  #keepTimestamps(versions: readonly StrippedVersion[]): void {
    this.#live.flush();
    const dead = new Set(this.#live.deadAmong(versions.map(({ id }) => id)));
    this.#live.discard([...dead]);
    this.#timestamps.add(versions.filter(({ id }) => !dead.has(id)));
    this.#discardRuns(versions);
  }

  #removeChunks(id: number, count: number): void {
    this.#statements
      .get("DELETE FROM patina_chunk WHERE at BETWEEN ? AND ?")
      .run(id * chunkStride, id * chunkStride + count - 1);
  }

  /** @returns null if the row was already deleted: an earlier release could count such a row again, as unused. */
  #removeRow(id: number): { readonly actor: number; readonly version: number } | null {
    const row = this.#statements
      .get("DELETE FROM patina_log WHERE id = ? RETURNING actor, version, count")
      .raw()
      .get(id) as [number, number, number] | undefined;
    if (row === undefined) return null;
    const [actor, version, count] = row;
    if (count > 1) this.#removeChunks(id, count);
    return { actor, version };
  }

  /** Deletes the runs that are empty now that these versions are gone. */
  #discardRuns(gone: readonly { readonly actor: number; readonly version: number }[]): void {
    const runOf = this.#statements.get(runBelowSql).raw();
    let seen = { actor: -1, from: 0, to: 0 };
    for (const { actor, version } of gone) {
      // A timestamp that came by repair belongs to no version.
      if (version === 0) continue;
      if (seen.actor === actor && version >= seen.from && version <= seen.to) continue;
      const run = runOf.get(actor, version) as [number, number, number] | undefined;
      // The run was already deleted for an earlier version in `gone`, with another actor's in between.
      if (run === undefined) continue;
      const [first, id, count] = run;
      const last = first + count - 1;
      seen = { actor, from: first, to: last };
      if (this.#highestIn({ actor, version: first, id, count }, first, last) !== null) continue;
      this.#statements
        .get("DELETE FROM patina_run WHERE actor = ? AND version = ?")
        .run(actor, first);
    }
  }
}

function loggedOf({ id, version, ms, counter }: PackedVersion): LoggedVersion {
  return { id, version, hlc: { ms, counter }, count: 1 };
}

export function headOf(
  actorNumber: number,
  { version, index, count, hlc: { ms, counter }, seal }: Omit<Chunk, "payload" | "actor">,
): ChunkHead {
  return { actorNumber, version, index, count, ms, counter, seal: seal ?? null };
}

/** @param seal the raw column value. */
export function withSeal(chunk: Chunk, seal: Uint8Array | null): Chunk {
  if (seal === null) return chunk;
  return { ...chunk, seal: new Uint8Array(seal.buffer, seal.byteOffset, seal.byteLength) };
}
