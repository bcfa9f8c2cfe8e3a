/**
 * Stores stripped versions: those whose content a purge has dropped, but to which row clocks still refer. Each keeps its actor,
 * number and timestamp, in a few bytes. A row of `patina_stripped` lists neighbouring log ids, in the form of a pack's head
 * (`version-pack.ts`).
 */
import type { StatementCache } from "../../../base/sqlite/db.ts";
import { mark } from "../../../base/process/marks.ts";
import { PackEntry, PackIndex } from "./pack-index.ts";
import { encodeHead, HeadReader, type PackedVersion } from "./version-pack.ts";

export type StrippedVersion = Pick<PackedVersion, "id" | "actor" | "version" | "ms" | "counter">;

/** `id` and `last`: the row's first and last log id. */
const tableSql =
  "CREATE TABLE IF NOT EXISTS patina_stripped (id INTEGER PRIMARY KEY, last INTEGER NOT NULL, head BLOB NOT NULL)";

type TimestampRow = readonly [first: number, last: number, head: Uint8Array];

export class TimestampLog {
  readonly #statements: StatementCache;
  readonly #heads: PackIndex;
  /** No later log row is stripped; 0 if none is, and the table may not exist. */
  #last = 0;

  constructor(statements: StatementCache) {
    this.#statements = statements;
    this.#heads = new PackIndex(statements.thresholds.cachedHeadBytes);
  }

  get isEmpty(): boolean {
    return this.#last === 0;
  }

  load(): void {
    this.#heads.clear();
    const columns = "SELECT count(*) FROM pragma_table_info('patina_stripped', 'main')";
    const exists = this.#statements.pluck(columns).get() !== 0;
    this.#last = exists ? (this.#rowAt(Number.MAX_SAFE_INTEGER)?.[1] ?? 0) : 0;
  }

  /** Null unless log row `id` is stripped. @throws CorruptionError */
  find(id: number): StrippedVersion | null {
    if (id > this.#last) return null;
    return this.#headAt(id)?.find(id) ?? null;
  }

  /** The stripped versions up to a log id, in the order of the log. @throws CorruptionError */
  *all(upTo = Infinity): Generator<StrippedVersion> {
    for (let row = this.#rowAfter(0); row !== undefined; row = this.#rowAfter(row[0])) {
      for (const reader = new HeadReader(row[2], nameOfRow(row[0])); reader.next(); ) {
        if (reader.id > upTo) return;
        yield reader.entry();
      }
    }
  }

  /** The stripped log ids in the rows that reach from `first` to `last`, read from the file. @throws CorruptionError */
  idsOver(first: number, last: number): number[] {
    if (first > this.#last) return [];
    const ids: number[] = [];
    let row = this.#rowAt(first) ?? this.#rowAfter(first);
    for (; row !== undefined && row[0] <= last; row = this.#rowAfter(row[0])) {
      const reader = new HeadReader(row[2], nameOfRow(row[0]));
      while (reader.next()) ids.push(reader.id);
    }
    return ids;
  }

  /** @param versions ascending by id */
  add(versions: readonly StrippedVersion[]): void {
    if (versions.length === 0) return;
    if (this.isEmpty) this.#statements.get(tableSql).run();
    this.#last = Math.max(this.#last, (versions.at(-1) as StrippedVersion).id);
    for (const [head, some] of this.#byRow(versions, ({ id }) => id)) {
      const all = [...(head?.versions() ?? []), ...some];
      this.#replace(
        head,
        all.sort((a, b) => a.id - b.id),
      );
    }
  }

  /** @param ids ascending. @returns those that were stripped versions. */
  remove(ids: readonly number[]): Set<number> {
    const removed = new Set<number>();
    const early = ids.filter((id) => id <= this.#last);
    for (const [head, some] of this.#byRow(early, (id) => id)) {
      const gone = some.filter((id) => (head?.find(id) ?? null) !== null);
      if (head === null || gone.length === 0) continue;
      for (const id of gone) removed.add(id);
      this.#replace(
        head,
        head.versions().filter(({ id }) => !removed.has(id)),
      );
    }
    return removed;
  }

  /** Groups items by the last row that begins at or before them; null if there is none. That row may then be replaced. */
  *#byRow<T>(items: readonly T[], idOf: (item: T) => number): Generator<[PackEntry | null, T[]]> {
    for (let from = 0; from < items.length; ) {
      const id = idOf(items[from] as T);
      const next = this.#rowAfter(id)?.[0] ?? Infinity;
      let to = from + 1;
      while (to < items.length && idOf(items[to] as T) < next) to++;
      yield [this.#headAt(id), items.slice(from, to)];
      from = to;
    }
  }

  /** A row that has become short is joined with the one before, so that rows stay well filled. */
  #replace(old: PackEntry | null, versions: readonly StrippedVersion[]): void {
    const most = this.#statements.thresholds.timestampsInRow;
    let all = versions;
    if (old !== null) this.#delete(old);
    const before = old !== null && all.length < most / 2 ? this.#headAt(old.first - 1) : null;
    if (before !== null && all.length > 0) {
      mark("timestamps: joined");
      all = [...before.versions(), ...all];
      this.#delete(before);
    }
    const insert = this.#statements.get("INSERT INTO patina_stripped VALUES (?, ?, ?)");
    const size = Math.ceil(all.length / Math.ceil(all.length / most));
    for (let at = 0; at < all.length; at += size) {
      const some = all.slice(at, at + size).map(withoutContent);
      insert.run(some[0]?.id, some.at(-1)?.id, encodeHead(some, 0));
    }
  }

  #delete(head: PackEntry): void {
    this.#heads.discard(head);
    this.#statements.get("DELETE FROM patina_stripped WHERE id = ?").run(head.first);
  }

  /** The row that spans log row `id`, or else the one before it. */
  #headAt(id: number): PackEntry | null {
    return this.#heads.findOrRead(id, () => this.#rowAt(id) ?? null, nameOfRow);
  }

  #rowAt(id: number): TimestampRow | undefined {
    const sql = "SELECT id, last, head FROM patina_stripped WHERE id <= ? ORDER BY id DESC LIMIT 1";
    return this.#statements.get(sql).raw().get(id) as TimestampRow | undefined;
  }

  #rowAfter(id: number): TimestampRow | undefined {
    if (id >= this.#last) return undefined;
    const sql = "SELECT id, last, head FROM patina_stripped WHERE id > ? ORDER BY id LIMIT 1";
    return this.#statements.get(sql).raw().get(id) as TimestampRow | undefined;
  }
}

function withoutContent({ id, actor, version, ms, counter }: StrippedVersion): PackedVersion {
  return { id, actor, version, ms, counter, at: 0, size: 0, sealSize: 0 };
}

function nameOfRow(first: number): string {
  return `the timestamps from log row ${first} onward`;
}
