/**
 * Stores the answers of transactions under their idempotency keys, in about 40 bytes each. Only a hash of the key is kept, and
 * most of it forms the rowid, so no index is needed. Rows are grouped into time buckets, called *ages*. Each age has its own rowid
 * range and is deleted once all its rows have expired.
 */
import { createHash } from "node:crypto";
import { isInFuture } from "../../../../core/clock/stored-time.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { thresholds } from "../../../base/process/thresholds.ts";

/** Above this many answers the oldest are deleted, even if they have not expired. */
const maxAnswers = 10_000_000;
/** The retention time is split into this many ages. A key outlives it by at most one of them. */
const parts = 4;

/** Rowids per age, out of the 53 bits that a number holds. */
const places = 2 ** 40;
const ageNumbers = 2 ** 12;
/** Colliding keys (about once in millions of days) take the next rowid, so the end of each range is spare. */
const lastPlace = places - 64;
const keyBytes = 3;
const printBytes = 4;
/** A stored answer comes after those bytes of its key and of its fingerprint. */
export const answerAt = keyBytes + printBytes;

const layout = `
CREATE TABLE IF NOT EXISTS patina_kept_answer (id INTEGER PRIMARY KEY, answer BLOB NOT NULL);
CREATE TABLE IF NOT EXISTS patina_kept_age (
  age INTEGER PRIMARY KEY,
  since INTEGER NOT NULL,
  answers INTEGER NOT NULL
);`;

interface Age {
  readonly age: number;
  /** When this age began, by the wall clock. */
  readonly since: number;
  answers: number;
}

interface Row {
  readonly id: number;
  readonly answer: Uint8Array;
}

/** A transaction with an idempotency key. */
export interface Keyed {
  readonly key: string;
  /** The fingerprint of the request (`request-fingerprint.ts`). */
  readonly print: Uint8Array;
}

export class KeptAnswers {
  readonly #db: Db;
  readonly #keptMs: number;
  readonly #get: Statement;
  readonly #put: Statement;
  readonly #change: Statement;
  /** The ages, oldest first. New answers go into the last one. */
  #ages: Age[];

  constructor(db: Db, keptMs: number) {
    db.exec(layout);
    this.#db = db;
    this.#keptMs = keptMs;
    this.#get = db.prepare("SELECT id, answer FROM patina_kept_answer WHERE id = ?");
    this.#put = db.prepare("INSERT INTO patina_kept_answer VALUES (?, ?)");
    this.#change = db.prepare("UPDATE patina_kept_answer SET answer = ? WHERE id = ?");
    this.#ages = db.prepare("SELECT * FROM patina_kept_age ORDER BY age").all() as Age[];
    if (this.#ages.length === 0) this.#startAge(0);
    // Only the last age needs counting: the others' counts were stored when they were closed.
    const last = this.#last;
    const [from, to] = rangeOf(last);
    const counted = db.prepare("SELECT count(*) FROM patina_kept_answer WHERE id >= ? AND id < ?");
    last.answers = counted.pluck().get(from, to) as number;
  }

  get size(): number {
    return this.#ages.reduce((sum, { answers }) => sum + answers, 0);
  }

  /** @returns the answer; "other" if the key was used for a different request, null if it is unknown */
  find({ key, print }: Keyed): Uint8Array | "other" | null {
    const row = this.#find(key);
    if (row === null) return null;
    const kept = row.answer.subarray(keyBytes, answerAt);
    return startsWith(print, kept) ? row.answer.subarray(answerAt) : "other";
  }

  put({ key, print }: Keyed, answer: Uint8Array): void {
    const { place, rest } = hashOf(key);
    let id = rangeOf(this.#last)[0] + place;
    while (this.#get.get(id) !== undefined) id++;
    this.#put.run(id, Buffer.concat([rest, print.subarray(0, printBytes), answer]));
    this.#last.answers++;
  }

  change(key: string, answer: Uint8Array): void {
    const row = this.#find(key);
    if (row === null) return;
    const head = row.answer.subarray(0, answerAt);
    this.#change.run(Buffer.concat([head, answer]), row.id);
  }

  /**
   * Deletes some expired answers. Call it outside transactions.
   * @param mayExpire if false, answers are deleted only when there are too many
   * @returns whether there is more to delete
   */
  discardSome(wallMs: number, mayExpire = true): boolean {
    const last = this.#last;
    const partMs = this.#keptMs / parts;
    // A clock that was set back also closes the age.
    const isOver = Math.abs(wallMs - last.since) >= partMs || last.answers >= maxAnswers / parts;
    if (isOver && last.answers > 0) {
      const ended = this.#db.prepare("UPDATE patina_kept_age SET answers = ? WHERE age = ?");
      ended.run(last.answers, last.age);
      this.#startAge(wallMs);
    }
    const [oldest, ...later] = this.#ages as [Age, ...Age[]];
    // An age that seems to have begun before the oldest one was dated by a clock that was behind.
    const leastMs = isInFuture(oldest.since, wallMs) ? -Infinity : oldest.since;
    const isOld =
      mayExpire && later.some(({ since }) => since >= leastMs && since <= wallMs - this.#keptMs);
    if (later.length === 0 || (!isOld && this.size <= maxAnswers)) return false;
    const discard = this.#db.prepare(
      "DELETE FROM patina_kept_answer WHERE id IN " +
        "(SELECT id FROM patina_kept_answer WHERE id >= ? AND id < ? LIMIT ?)",
    );
    const { changes } = discard.run(...rangeOf(oldest), thresholds.expiredAnswers);
    oldest.answers = Math.max(0, oldest.answers - changes);
    if (changes === thresholds.expiredAnswers) return true;
    this.#db.prepare("DELETE FROM patina_kept_age WHERE age = ?").run(oldest.age);
    this.#ages = later;
    return true;
  }

  get #last(): Age {
    return this.#ages.at(-1) as Age;
  }

  #startAge(since: number): void {
    const age = (this.#ages.at(-1)?.age ?? -1) + 1;
    const began = { age, since: Math.floor(since), answers: 0 };
    this.#db.prepare("INSERT INTO patina_kept_age VALUES (@age, @since, @answers)").run(began);
    this.#ages.push(began);
  }

  #find(key: string): Row | null {
    const { place, rest } = hashOf(key);
    for (const age of this.#ages) {
      let id = rangeOf(age)[0] + place;
      for (let row = this.#row(id); row !== undefined; row = this.#row(++id)) {
        if (startsWith(row.answer, rest)) return row;
      }
    }
    return null;
  }

  #row(id: number): Row | undefined {
    return this.#get.get(id) as Row | undefined;
  }
}

/** Replaces the answers in `db` with those of the `former` database, each as `convert` returns it. */
export function inheritAnswers(
  db: Db,
  former: Db,
  convert: (answer: Uint8Array) => Uint8Array,
): void {
  db.exec(`${layout} DELETE FROM patina_kept_answer; DELETE FROM patina_kept_age`);
  if (!former.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_kept_age'").get()) return;
  const putAge = db.prepare("INSERT INTO patina_kept_age VALUES (@age, @since, @answers)");
  for (const age of former.prepare("SELECT * FROM patina_kept_age").all()) putAge.run(age);
  const put = db.prepare("INSERT INTO patina_kept_answer VALUES (?, ?)");
  const rows = former.prepare("SELECT id, answer FROM patina_kept_answer");
  for (const { id, answer } of rows.iterate() as Iterable<Row>) {
    const head = answer.subarray(0, answerAt);
    put.run(id, Buffer.concat([head, convert(answer.subarray(head.length))]));
  }
}

/** The rowids of an age: `from` inclusive, `to` exclusive. */
function rangeOf({ age }: Age): readonly [from: number, to: number] {
  const from = (age % ageNumbers) * places;
  return [from, from + places];
}

function hashOf(key: string): { readonly place: number; readonly rest: Uint8Array } {
  const hash = createHash("sha256").update(key).digest();
  const place = Math.min(hash.readUIntBE(0, 5), lastPlace);
  return { place, rest: hash.subarray(5, 5 + keyBytes) };
}

function startsWith(bytes: Uint8Array, begin: Uint8Array): boolean {
  return begin.every((byte, i) => bytes[i] === byte);
}
