/**
 * Which rows this node's own versions have inserted. Versions do not tell: an update of all columns looks like an insert,
 * and an insert that was overwritten has lost its content. A node that was left behind has to know, to tell its new rows
 * from those that the others have deleted and forgotten (`core/node/write-unseen.ts`).
 *
 * A row is kept as a fingerprint: one byte where integer keys follow each other, else seven. It goes when all members
 * have agreed that they hold its version.
 */
import { hashText, mix32 } from "../../../core/base/hash.ts";
import { encodeKeyText } from "../../../core/crdt/key.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { Reader } from "../../../core/wire/reader.ts";
import { Writer } from "../../../core/wire/writer.ts";
import type { StatementCache } from "../file/db.ts";

/** A row holds the versions `first` to `last`. In the row with `last` 0, `first` is the first one that was recorded. */
export const insertLogTable = `CREATE TABLE IF NOT EXISTS patina_inserted (
  actor INTEGER NOT NULL,
  last INTEGER NOT NULL,
  first INTEGER NOT NULL,
  fingerprints BLOB NOT NULL,
  PRIMARY KEY (actor, last)
);`;

/** Integer keys within such a range have neighbouring fingerprints. */
const neighbours = 2 ** 16;

/** 48 bits for one life of a row. @param table a hash of its id. @param keyText where it is at hand */
export function fingerprintOf(
  table: number,
  key: readonly Value[],
  causalLength: number,
  keyText?: string,
): number {
  const salt = mix32(table ^ causalLength);
  const [only] = key;
  if (key.length > 1 || typeof only !== "number" || !Number.isInteger(only)) {
    const { hi, lo } = hashText(keyText ?? encodeKeyText(key));
    return (mix32(hi ^ salt) >>> 0) * neighbours + (mix32(lo + salt) >>> 16);
  }
  const range = Math.floor(only / neighbours);
  const hash = mix32(mix32(range ^ salt) + Math.floor(range / 2 ** 32));
  return (hash >>> 0) * neighbours + (only - range * neighbours);
}

/** Each as its difference from the one before, with the sign in the lowest bit. */
export function writeFingerprints(w: Writer, fingerprints: readonly number[], before = 0): void {
  w.varint(fingerprints.length);
  for (let i = 0; i < fingerprints.length; i++) {
    const step = (fingerprints[i] as number) - (i === 0 ? before : (fingerprints[i - 1] as number));
    w.varint(step < 0 ? -2 * step - 1 : 2 * step);
  }
}

export function readFingerprints(r: Reader, before = 0): number[] {
  let last = before;
  return Array.from({ length: r.varint() }, () => {
    const step = r.varint();
    last += step % 2 === 1 ? -(step + 1) / 2 : step / 2;
    return last;
  });
}

export class InsertLog {
  readonly #statements: StatementCache;
  /** What is not in the table yet, but in redo records: for each version that inserted, its distance and its rows. */
  readonly #waiting = new Writer();
  /** Of what waits: the first version, the last one that inserted, and its last row. */
  #first = 0;
  #last = 0;
  #lastFingerprint = 0;

  constructor(statements: StatementCache) {
    this.#statements = statements;
  }

  /** Is told of every version that this node commits, in their order. */
  add(version: number, fingerprints: readonly number[]): void {
    if (this.#first === 0) this.#first = this.#last = version;
    if (fingerprints.length === 0) return;
    this.#waiting.varint(version - this.#last);
    writeFingerprints(this.#waiting, fingerprints, this.#lastFingerprint);
    this.#last = version;
    this.#lastFingerprint = fingerprints.at(-1) as number;
  }

  /** Writes what waits. Inside a transaction. @param actor number of this node's author */
  fold(actor: number): void {
    if (this.#first === 0) return;
    this.markOwn(actor, this.#first);
    if (this.#waiting.length > 0) {
      this.#statements
        .get("INSERT INTO patina_inserted VALUES (?, ?, ?, ?)")
        .run(actor, this.#last, this.#first, this.#waiting.view());
    }
    this.clear();
  }

  /** This node has written as this author. @param first version from which on inserts are recorded, unless one is known */
  markOwn(actor: number, first: number): void {
    this.#statements
      .get("INSERT OR IGNORE INTO patina_inserted VALUES (?, 0, ?, x'')")
      .run(actor, first);
  }

  clear(): void {
    this.#waiting.reset();
    this.#first = this.#last = this.#lastFingerprint = 0;
  }

  /** The first recorded version of this author; null: there is none. */
  firstOf(actor: number): number | null {
    const sql = "SELECT first FROM patina_inserted WHERE actor = ? AND last = 0";
    return (this.#statements.pluck(sql).get(actor) as number | undefined) ?? null;
  }

  /** The rows that these versions inserted, as far as they are folded. */
  *read(actor: number, from: number, to: number): Generator<number> {
    const sql =
      "SELECT first, fingerprints FROM patina_inserted WHERE actor = ? AND last >= ? AND first <= ?";
    const blocks = this.#statements.get(sql).raw().all(actor, from, to) as [number, Uint8Array][];
    for (const [first, bytes] of blocks) {
      const r = new Reader(bytes);
      for (let [version, before] = [first, 0]; r.remaining > 0; ) {
        version += r.varint();
        const fingerprints = readFingerprints(r, before);
        before = fingerprints.at(-1) as number;
        if (version >= from && version <= to) yield* fingerprints;
      }
    }
  }

  /** All members hold the versions of this author up to `version`. */
  forget(actor: number, version: number): void {
    this.#statements
      .get("DELETE FROM patina_inserted WHERE actor = ? AND last BETWEEN 1 AND ?")
      .run(actor, version);
  }

  /** The file is another node's from now on. */
  forgetAll(): void {
    this.#statements.get("DELETE FROM patina_inserted").run();
  }
}
