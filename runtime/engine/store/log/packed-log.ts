/**
 * Saves space by compressing many small versions into one row of `patina_pack`, whose "head" lists them. A version is committed as
 * a row of `patina_log`, and moves into a pack once it has enough neighbours and its redo record is flushed.
 */
import { InconsistencyError } from "../../../base/sqlite/store-error.ts";
import { assert } from "../../../../core/base/assert.ts";
import type { Hlc } from "../../../../core/clock/hlc.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import { PackEntry, PackIndex } from "./pack-index.ts";
import { isWholePlain, loadPayload, storePayload } from "./payload.ts";
import { PackBuffer } from "./pack-buffer.ts";
import { encodeHead, HeadReader, type PackedVersion } from "./version-pack.ts";
import type { Thresholds } from "../../../base/process/thresholds.ts";
import { mark } from "../../../base/process/marks.ts";

/** A pack is compacted when more than this fraction of its content belongs to versions that were removed from it. */
const wasteOfPack = 0.5;

type PackRow = readonly [first: number, last: number, head: Uint8Array];

export class PackedLog {
  readonly #statements: StatementCache;
  readonly #thresholds: Thresholds;
  /** Rows of `patina_log` that are waiting to be packed, by id. */
  readonly #waiting = new PackBuffer();
  /** The payloads and seals (signatures) of the waiting rows, concatenated. */
  readonly #content: Writer;
  /** Log rows up to this id are already packed, or will never be. */
  #packed = 0;
  readonly #heads: PackIndex;
  /** The last pack content read: contents are large, and versions are usually read in sequence. */
  #unpacked: { readonly of: PackEntry; readonly bytes: Uint8Array } | null = null;

  constructor(statements: StatementCache) {
    assert(statements.thresholds.packVersions >= 1, "a pack holds a version");
    this.#statements = statements;
    this.#thresholds = statements.thresholds;
    this.#content = new Writer(this.#thresholds.packBytes);
    this.#heads = new PackIndex(this.#thresholds.cachedHeadBytes);
  }

  /** Log rows up to this id are already packed, or will never be. */
  get packed(): number {
    return this.#packed;
  }

  /** Bytes waiting to be packed. */
  get waitingBytes(): number {
    return this.#content.length;
  }

  /** Queues a version that was written as a log row, with its original payload. */
  add(
    { id, version, hlc }: { readonly id: number; readonly version: number; readonly hlc: Hlc },
    actor: number,
    payload: Uint8Array,
    seal: Uint8Array | null,
  ): void {
    this.#waiting.push(id, actor, version, hlc, payload.length, seal === null ? 0 : seal.length);
    this.#content.raw(payload);
    if (seal !== null) this.#content.raw(seal);
  }

  /** Reloads the queue from the file. @param packed the value stored in `patina_state`. */
  load(packed: number): void {
    this.#packed = packed;
    this.#heads.clear();
    this.#unpacked = null;
    this.#waiting.length = 0;
    this.#content.reset();
    const rows = this.#statements
      .get(
        "SELECT id, actor, version, ms, counter, sum, payload, seal FROM patina_log " +
          "WHERE id > ? AND count = 1 AND version > 0 AND live IS NOT NULL ORDER BY id",
      )
      .raw()
      .iterate(packed) as IterableIterator<
      [number, number, number, number, number, number, Uint8Array, Uint8Array | null]
    >;
    for (const [id, actor, version, ms, counter, sum, payload, seal] of rows) {
      // A damaged row is not packed; the damage is reported when the row is read.
      const head = { actorNumber: actor, version, index: 0, count: 1, ms, counter, seal };
      if (payload.length >= this.#thresholds.packBelowBytes || !isWholePlain(sum, payload, head))
        continue;
      this.add({ id, version, hlc: { ms, counter } }, actor, payload, seal);
    }
  }

  /**
   * Writes as many full packs as possible. Call at the end of a flush, in its transaction.
   * @param lastId the last log row.
   */
  pack(lastId: number): void {
    const waiting = this.#waiting;
    const content = this.#content.finish();
    let [from, begin] = [0, 0];
    for (let to = 0, end = 0; to < waiting.length; ) {
      end += waiting.bytesOf(to++);
      if (to - from < this.#thresholds.packVersions && end - begin < this.#thresholds.packBytes)
        continue;
      this.#writePack(from, to, content.subarray(begin, end));
      [from, begin] = [to, end];
    }
    if (from > 0) {
      waiting.filter((i) => i >= from);
      this.#content.reset();
      this.#content.raw(content.subarray(begin));
    }
    this.#packed = waiting.length === 0 ? lastId : waiting.idOf(0) - 1;
  }

  /** Packs the waiting versions at positions `from` to `to` (exclusive). */
  #writePack(from: number, to: number, content: Uint8Array): void {
    const waiting = this.#waiting;
    const head = waiting.headOf(from, to, content.length);
    this.#insert(waiting.idOf(from), waiting.idOf(to - 1), head, content);
    const remove = this.#statements.get("DELETE FROM patina_log WHERE id BETWEEN ? AND ?");
    for (let i = from; i < to; ) {
      const first = this.#waiting.idOf(i);
      let next = i + 1;
      while (next < to && this.#waiting.idOf(next) === first + next - i) next++;
      const { changes } = remove.run(first, first + next - i - 1);
      assert(changes === next - i, "a version being packed is in the log");
      i = next;
    }
  }

  #insert(first: number, last: number, head: Uint8Array, content: Uint8Array): void {
    const { sum, bytes } = storePayload(content, this.#thresholds.compressFromBytes, null);
    this.#statements
      .get("REPLACE INTO patina_pack VALUES (?, ?, ?, ?, ?)")
      .run(first, last, head, sum, bytes);
  }

  /** The version of log row `id`; null when it is in no pack. */
  find(id: number): PackedVersion | null {
    if (id > this.#packed) return null;
    return this.#headAt(id)?.find(id) ?? null;
  }

  /** The last version in packs whose log id is from `from` to `to`. */
  highest(from: number, to: number): PackedVersion | null {
    for (let top = Math.min(to, this.#packed); top >= from; ) {
      const head = this.#headAt(top);
      if (head === null || head.last < from) return null;
      const found = head.lastUpTo(top);
      if (found !== null) return found.id >= from ? found : null;
      top = head.first - 1;
    }
    return null;
  }

  /** @throws CorruptionError */
  content({ id, at, size, sealSize }: PackedVersion): {
    readonly payload: Uint8Array;
    readonly seal: Uint8Array | null;
  } {
    const head = this.#headAt(id);
    assert(head !== null, "a packed version has its pack");
    const content = this.#contentIn(head);
    const end = at + size;
    if (end + sealSize > content.length) {
      throw new InconsistencyError(`the content of ${nameOfPack(head.first)} is truncated`);
    }
    return {
      payload: content.slice(at, end),
      seal: sealSize === 0 ? null : content.slice(end, end + sealSize),
    };
  }

  #contentIn(head: PackEntry): Uint8Array {
    if (this.#unpacked?.of !== head) {
      this.#unpacked = { of: head, bytes: this.#contentOf(head.first) };
    }
    return this.#unpacked.bytes;
  }

  #contentOf(first: number): Uint8Array {
    const [sum, bytes] = this.#statements
      .get("SELECT sum, content FROM patina_pack WHERE id = ?")
      .raw()
      .get(first) as [number, Uint8Array];
    return loadPayload(sum, bytes, null, nameOfPack(first));
  }

  /** The head of the pack that spans log row `id`, or else of the pack before it. @throws CorruptionError */
  #headAt(id: number): PackEntry | null {
    return this.#heads.findOrRead(id, () => this.#rowAt(id), nameOfPack);
  }

  #rowAt(id: number): PackRow | null {
    const row = this.#statements
      .get("SELECT id, last, head FROM patina_pack WHERE id <= ? ORDER BY id DESC LIMIT 1")
      .raw()
      .get(id) as PackRow | undefined;
    return row ?? null;
  }

  /** All packed versions, by id. @throws CorruptionError */
  *all(): Generator<PackedVersion> {
    const heads = this.#statements
      .get("SELECT id, last, head FROM patina_pack WHERE id > ? ORDER BY id LIMIT 1")
      .raw();
    for (let after = 0; ; ) {
      const row = heads.get(after) as PackRow | undefined;
      if (row === undefined) return;
      after = row[0];
      for (const reader = new HeadReader(row[2], nameOfPack(row[0])); reader.next(); ) {
        yield reader.entry();
      }
    }
  }

  /** Packs, by their first log row, that may hold log rows from `first` to `last`. */
  packsOver(first: number, last: number): readonly number[] {
    return this.#statements
      .get("SELECT id FROM patina_pack WHERE last >= ? AND id <= ? ORDER BY id")
      .pluck()
      .all(first, last) as number[];
  }

  /** The log ids in the pack that begins with log row `first`, read from the file. @throws CorruptionError */
  idsIn(first: number): readonly number[] {
    const row = this.#rowAt(first);
    assert(row?.[0] === first, "a pack is requested by its first log row");
    const ids: number[] = [];
    const reader = new HeadReader(row[2], nameOfPack(first));
    while (reader.next()) ids.push(reader.id);
    return ids;
  }

  /** Verifies a pack's content in the file, if the pack still exists. @throws CorruptionError */
  checkContent(first: number): void {
    if (this.#rowAt(first)?.[0] === first) this.#contentOf(first);
  }

  /** Removes versions from their packs. @param ids ascending. @returns those that were in packs. */
  remove(ids: readonly number[]): PackedVersion[] {
    const removed: PackedVersion[] = [];
    for (let from = 0; from < ids.length; ) {
      const pack = this.#headAt(ids[from] as number);
      const last = pack === null ? 0 : pack.last;
      let to = from + 1;
      while (to < ids.length && (ids[to] as number) <= last) to++;
      const gone = new Set(ids.slice(from, to));
      from = to;
      if (pack === null) continue;
      const versions = pack.versions();
      const kept = versions.filter(({ id }) => !gone.has(id));
      if (kept.length === versions.length) continue;
      removed.push(...versions.filter(({ id }) => gone.has(id)));
      this.#rewrite(pack, kept, wasteOfPack);
    }
    return removed;
  }

  /** Removes deleted log rows from the queue. */
  discard(ids: ReadonlySet<number>): void {
    const waiting = this.#waiting;
    const content = this.#content.finish();
    this.#content.reset();
    let at = 0;
    waiting.filter((i) => {
      const end = at + waiting.bytesOf(i);
      const keep = !ids.has(waiting.idOf(i));
      if (keep) this.#content.raw(content.subarray(at, end));
      at = end;
      return keep;
    });
  }

  /**
   * Takes versions out of the first pack after log row `after`. It is left with no byte of a version that it does not list.
   * @returns null if there is no such pack
   */
  takeOut(
    after: number,
    isTaken: (version: PackedVersion) => boolean,
  ): { readonly last: number; readonly count: number; readonly taken: PackedVersion[] } | null {
    const next = this.#statements.pluck("SELECT min(id) FROM patina_pack WHERE id > ?");
    const first = next.get(after) as number | null;
    if (first === null) return null;
    const pack = this.#headAt(first) as PackEntry;
    const versions = pack.versions();
    const [taken, kept] = [versions.filter(isTaken), versions.filter((one) => !isTaken(one))];
    if (bytesOf(kept) < pack.contentSize) this.#rewrite(pack, kept, 0);
    return { last: pack.last, count: versions.length, taken };
  }

  /** @param maxWaste the fraction of the content that may belong to other versions than those kept */
  #rewrite(pack: PackEntry, kept: readonly PackedVersion[], maxWaste: number): void {
    const { first, contentSize } = pack;
    this.#heads.discard(pack);
    const head = kept[0];
    if (head === undefined) {
      this.#statements.get("DELETE FROM patina_pack WHERE id = ?").run(first);
      return;
    }
    const end = kept.at(-1) as PackedVersion;
    const used = bytesOf(kept);
    if (used >= contentSize * (1 - maxWaste)) {
      this.#statements
        .get("UPDATE patina_pack SET id = ?, last = ?, head = ? WHERE id = ?")
        .run(head.id, end.id, encodeHead(kept, contentSize), first);
      return;
    }
    const content = this.#contentIn(pack);
    mark("pack: compacted");
    const dense = new Writer(used + 1);
    const moved = kept.map((version) => {
      const at = dense.length;
      dense.raw(content.subarray(version.at, version.at + version.size + version.sealSize));
      return { ...version, at };
    });
    this.#statements.get("DELETE FROM patina_pack WHERE id = ?").run(first);
    const bytes = dense.finish();
    this.#insert(head.id, end.id, encodeHead(moved, bytes.length), bytes);
  }
}

function bytesOf(versions: readonly PackedVersion[]): number {
  return versions.reduce((sum, { size, sealSize }) => sum + size + sealSize, 0);
}

function nameOfPack(first: number): string {
  return `the versions packed from log row ${first} onward`;
}
