/** Answers that the first release stored under idempotency keys. They stay readable until they expire after a day. */
import { bytesEqual } from "../../../../core/crdt/value.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { firstAnswerKey } from "../../service/request-fingerprint.ts";
import type { Keyed } from "./kept-answers.ts";
import { unpackResult } from "./packed-result.ts";
import type { PlainResult } from "../../service/result.ts";
import { thresholds } from "../../../base/process/thresholds.ts";

const keptMs = 24 * 3_600_000;

interface Row {
  readonly version: number | null;
  readonly result: Uint8Array;
  /** Null if written by a build that stored no request fingerprint. */
  readonly print?: Uint8Array | null;
}

export class LegacyAnswers {
  readonly #db: Db;
  readonly #get: Statement;
  size: number;

  /** @returns null if the database has no such answers */
  static open(db: Db): LegacyAnswers | null {
    const table = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_answer'");
    if (table.get() === undefined) return null;
    const answers = new LegacyAnswers(db);
    if (answers.size > 0) return answers;
    db.exec("DROP TABLE patina_answer");
    return null;
  }

  private constructor(db: Db) {
    this.#db = db;
    this.#get = db.prepare("SELECT * FROM patina_answer WHERE key = ?");
    this.size = db.prepare("SELECT count(*) FROM patina_answer").pluck().get() as number;
  }

  /** @returns "other" if the key was used for a different request, null if it is unknown */
  find({ key, print }: Keyed): PlainResult | "other" | null {
    const row = this.#get.get(firstAnswerKey(key)) as Row | undefined;
    if (row === undefined) return null;
    if (row.print && !bytesEqual(row.print, print)) return "other";
    const result = unpackResult(row.result);
    return result.type === "committed" ? { ...result, version: row.version } : result;
  }

  /** @param key the key stored with the outcome of its group */
  hadNoVersion(key: string): void {
    this.#db.prepare("UPDATE patina_answer SET version = NULL WHERE key = ?").run(key);
  }

  /** @returns whether more expired answers remain */
  discardSome(wallMs: number): boolean {
    const { changes } = this.#db
      .prepare(
        "DELETE FROM patina_answer WHERE n IN " +
          "(SELECT n FROM (SELECT n, at FROM patina_answer ORDER BY n LIMIT ?) WHERE at < ?)",
      )
      .run(thresholds.expiredAnswers, Math.floor(wallMs) - keptMs);
    this.size -= changes;
    return changes === thresholds.expiredAnswers;
  }
}

/** Replaces the answers in `db` with those of the `former` database, without the versions of its actor. */
export function inheritLegacyAnswers(db: Db, former: Db): void {
  db.exec("DROP TABLE IF EXISTS patina_answer");
  const layout = former
    .prepare("SELECT sql FROM sqlite_schema WHERE tbl_name = 'patina_answer' AND sql IS NOT NULL")
    .pluck()
    .all() as string[];
  if (layout.length === 0) return;
  db.exec(layout.join(";"));
  const rows = former.prepare("SELECT * FROM patina_answer").raw();
  const places = rows.columns().map(() => "?");
  const put = db.prepare(`INSERT INTO patina_answer VALUES (${places.join()})`);
  for (const row of rows.iterate()) put.run(row);
  db.exec("UPDATE patina_answer SET version = NULL");
}
