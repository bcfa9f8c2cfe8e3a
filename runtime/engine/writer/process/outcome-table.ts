/**
 * Stores the outcomes of client transactions. Each transaction writes its own as its last step, so the outcome is durable exactly
 * when the transaction is. `patina_outcome` keeps the last groups (transactions committed together), for a main thread that got no
 * answer because the process was killed. Answers under idempotency keys are kept separately.
 *
 * A transaction cannot know whether it will get a version, since that is decided after its last statement. So it records its
 * actor's head (last version number) from before it ran. If the next recorded head is higher, it got a version.
 */
import { assert } from "../../../../core/base/assert.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { inheritLegacyAnswers, LegacyAnswers } from "./legacy-answers.ts";
import { answerAt, inheritAnswers, KeptAnswers, type Keyed } from "./kept-answers.ts";
import type { CommittedGroup } from "../messages.ts";
import { packWithActor, packResult, unpackResult } from "./packed-result.ts";
import { failedResult, type PlainResult } from "../../service/result.ts";
import type { WholeResult } from "../../service/node-service.ts";
import type { Erasing } from "../../store/erase/free-space.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { isTable } from "../../store/tables/rowid-clocks.ts";
import { thresholds, usualThresholds } from "../../../base/process/thresholds.ts";

/** Two groups can be in flight when the process dies. */
const groupsKept = 4;
/** A purge leaves clients this long to retry a transaction and get its rows. */
const retriedMs = 30_000;
const maxGroupMembers = usualThresholds.groupTransactions;

const layout = `
CREATE TABLE IF NOT EXISTS patina_outcome (
  slot INTEGER PRIMARY KEY,
  grp INTEGER NOT NULL,
  member INTEGER NOT NULL,
  head INTEGER NOT NULL,
  key TEXT,
  result BLOB NOT NULL
);`;

interface OutcomeRow {
  readonly grp: number;
  readonly member: number;
  readonly head: number;
  readonly key: string | null;
  readonly result: Uint8Array;
}

type Committed = Extract<PlainResult, { type: "committed" }>;

/** This node's latest versions. */
export interface Heads {
  readonly own: number;
  /** The head of the separate actor that writes regional tables; null if there are no such tables. */
  readonly regional: { readonly actor: string; readonly version: number } | null;
}

/** The stored form if there are regional tables: includes the regional head before the transaction. */
interface KeptResult extends Committed {
  readonly before?: Heads["regional"];
}

const keyReused = {
  code: "key_reused",
  message: "this idempotency key was used for another transaction; nothing was changed",
  hint: "give each transaction a unique key, such as a random UUID",
} as const;

/** Takes the place of a result whose rows a purge may cover. */
function erasedResult({ before }: KeptResult): PlainResult {
  const error = {
    code: "key_reused",
    message:
      "this transaction was committed earlier, and a purge has erased the rows of its response",
    hint: "do not run it again; read the rows with a query",
  } as const;
  return Object.assign(failedResult(0, error, 0), { before });
}

/** Each table of results, with its column, the bytes that come before the result in it, and whether a client may retry. */
const resultColumns = [
  ["patina_outcome", "result", 0, false],
  ["patina_answer", "result", 0, false],
  ["patina_kept_answer", "answer", answerAt, true],
] as const;

export class OutcomeTable {
  readonly #db: Db;
  readonly #put: Statement;
  readonly #kept: KeptAnswers;
  readonly #first: LegacyAnswers | null;

  /** @param keptMs how long idempotency keys are remembered. */
  constructor(db: Db, keptMs: number) {
    this.#db = db;
    db.exec(layout);
    this.#put = db.prepare("REPLACE INTO patina_outcome VALUES (?, ?, ?, ?, ?, ?)");
    this.#kept = new KeptAnswers(db, keptMs);
    this.#first = LegacyAnswers.open(db);
  }

  get answers(): number {
    return this.#kept.size + (this.#first?.size ?? 0);
  }

  /** Call inside the transaction, as its last step. @param heads the heads before the transaction */
  write(
    group: number,
    member: number,
    { own, regional }: Heads,
    keyed: Keyed | null,
    result: Committed,
  ): void {
    assert(member < maxGroupMembers, "an outcome stays within the slots of its group");
    const slot = (group % groupsKept) * maxGroupMembers + member;
    const kept: KeptResult = regional === null ? result : { ...result, before: regional };
    this.#put.run(slot, group, member, own, keyed?.key ?? null, packResult(kept));
    if (keyed !== null) this.#kept.put(keyed, packResult({ ...result, version: own + 1 }));
  }

  /** Corrects the stored answer of a keyed transaction that changed nothing replicated, or changed regional tables. */
  change(key: string, result: Committed): void {
    this.#kept.change(key, packResult(result));
  }

  /**
   * The stored answer for this key; null if there is none.
   * @returns a failure if the key was used for a different transaction
   */
  answerOf(keyed: Keyed): PlainResult | null {
    const kept = this.#kept.find(keyed) ?? this.#first?.find(keyed) ?? null;
    if (kept === "other") return failedResult(0, keyReused, 0);
    return kept instanceof Uint8Array ? unpackResult(kept) : kept;
  }

  /** Recovers the results of the last groups at startup. @param heads the current heads */
  committed(heads: Heads): CommittedGroup[] {
    const rows = this.#db
      .prepare("SELECT grp, member, head, key, result FROM patina_outcome ORDER BY grp, member")
      .all() as OutcomeRow[];
    const groups = new Map<number, PlainResult[]>();
    const unpacked = rows.map(({ result }) => unpackResult(result) as KeptResult | PlainResult);
    const regionalBefore = (i: number): Heads["regional"] => {
      const result = unpacked[i];
      return result === undefined
        ? heads.regional
        : "before" in result
          ? (result.before ?? null)
          : null;
    };
    rows.forEach((row, i) => {
      const results = groups.get(row.grp) ?? [];
      groups.set(row.grp, results);
      const result = unpacked[i] as KeptResult | PlainResult;
      if (result.type !== "committed") {
        results[row.member] = result;
        return;
      }
      const next = rows[i + 1]?.head ?? heads.own;
      const isShared = next > row.head;
      const [before, after] = [regionalBefore(i), regionalBefore(i + 1)];
      const isRegional = !isShared && (after?.version ?? 0) > (before?.version ?? 0);
      const version = isShared ? row.head + 1 : isRegional ? (before?.version ?? 0) + 1 : null;
      const { results: answers, seconds } = result;
      const whole: Committed = {
        type: "committed",
        version,
        results: answers,
        seconds,
        ...(isRegional && after !== null ? { author: after.actor } : {}),
      };
      results[row.member] = whole;
      // After a switch to a fresh actor the heads cannot be compared, so the stored answer is left unchanged.
      const isRenewed = next < row.head || (before?.actor ?? null) !== (after?.actor ?? null);
      if (isShared || isRenewed || row.key === null) return;
      this.change(row.key, whole);
      if (version === null) this.#first?.hadNoVersion(row.key);
    });
    return [...groups].map(([group, results]) => ({ group, results }));
  }

  /** Erases the results that have rows, except those that `mayStay`. The transactions still cannot run twice. */
  *eraseRows(mayStay: (answer: WholeResult) => boolean): Erasing {
    const db = this.#db;
    const rowsIn = (result: PlainResult): WholeResult[] =>
      result.type === "committed" ? result.results.flatMap(({ answer }) => answer ?? []) : [];
    for (const [table, column, at, isRetried] of resultColumns) {
      if (!isTable(db, table)) continue;
      const select = db.prepare<[number, number], [number, Buffer]>(
        `SELECT rowid, ${column} FROM ${table} WHERE rowid >= ? ORDER BY rowid LIMIT ?`,
      );
      const ids: number[] = [];
      for (let [next, work] = [0, 1]; work > 0; yield null) {
        work = 0;
        for (const [id, bytes] of select.raw().iterate(next, thresholds.erasedPages)) {
          next = id + 1;
          const answers = rowsIn(unpackResult(bytes.subarray(at)));
          if (!answers.every(mayStay)) ids.push(id);
          work += answers.reduce((sum, { rows }) => sum + rows.length, 1);
          if (work >= thresholds.erasedPages) break;
        }
      }
      const untilMs = isRetried && ids.length > 0 ? machineMs() + retriedMs : 0;
      while (machineMs() < untilMs) yield "clients may still retry transactions that returned rows";
      const update = db.prepare(`UPDATE ${table} SET ${column} = ? WHERE rowid = ?`);
      const erase = db.transaction((some: readonly number[]): void => {
        for (const id of some) {
          const [found, bytes] = select.raw().get(id, 1) ?? [];
          if (found !== id || bytes === undefined) continue;
          const result = unpackResult(bytes.subarray(at));
          if (rowsIn(result).length === 0) continue;
          const instead = packResult(erasedResult(result as KeptResult));
          update.run(Buffer.concat([bytes.subarray(0, at), instead]), id);
        }
      });
      for (; ids.length > 0; yield null) erase.immediate(ids.splice(-thresholds.erasedPages));
    }
  }

  /** Discards some of the keys that are old, or too many. @returns whether there are more. */
  discardSome(wallMs: number, mayExpire = true): boolean {
    const more = mayExpire && this.#first?.discardSome(wallMs) === true;
    return this.#kept.discardSome(wallMs, mayExpire) || more;
  }
}

/** Replaces the outcomes that came with a snapshot with the answers of the `former` database. */
export function inheritOutcomes(
  db: Db,
  former: Db,
  convert: (answer: Committed) => Committed,
): void {
  db.transaction(() => {
    db.exec("DROP TABLE IF EXISTS patina_outcome");
    inheritAnswers(db, former, (bytes) => {
      const answer = unpackResult(bytes);
      return answer.type === "committed" ? packWithActor(convert(answer)) : bytes;
    });
    inheritLegacyAnswers(db, former);
  })();
}
