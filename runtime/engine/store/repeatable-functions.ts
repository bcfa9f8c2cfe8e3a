/**
 * Makes SQL's time and random functions repeat when a statement is run again, also in defaults and triggers. SQLite
 * has no hook for its clock, so the functions are replaced on the connection. That cannot be undone, and a call into
 * JavaScript is slower, so each is replaced only once a repeatable statement may call it.
 */
import { createHash, randomFillSync } from "node:crypto";
import Database from "better-sqlite3";
import type { Db, Statement } from "../../base/sqlite/db.ts";
import { wordsOf } from "../../../core/sql/token-lists.ts";
import { tableClauses } from "../../../core/sql/outline-table.ts";
import { callAt } from "../../../core/sql/outline-expression.ts";
import { timeFunctions, timeKeywords, withNow } from "../../base/sqlite/time-functions.ts";

/** What the functions return during one statement. */
export interface Fixed {
  readonly timeMs: number;
  readonly seed: string;
}

const alwaysVarying = /\b(?:current_(?:date|time|timestamp)|random|randomblob)\b/gi;
const timeCall = new RegExp(`\\b(?:${Object.keys(timeFunctions).join("|")})(?=\\s*\\()`, "gi");
/** A time function reads the clock only if its time is "now" or left out. */
const mayMeanNow = /'now'|'subsec|\(\s*\)|strftime\s*\(\s*(?:'[^']*'|[^,()]*)\s*\)/i;

const poolBytes = 4096;

export class RepeatableFunctions {
  readonly #db: Db;
  readonly #version: Statement;
  /** An empty database, which computes the original functions. */
  readonly #originals: Db = new Database(":memory:").defaultSafeIntegers();
  /** The prepared statements of `#originals`, by function and number of arguments. */
  readonly #calls = new Map<string, Statement[]>();
  /** Random bytes, fetched in bulk. The first `#pooled` are unused. */
  readonly #pool = Buffer.alloc(poolBytes);
  #pooled = 0;
  readonly #replaced = new Set<string>();
  /** The cached result of `#readSchema`, with the schema version that it is valid for (-1 for none). */
  #schema = { version: -1, varying: new Set<string>(), pure: new Set<string>() };
  #fixed: Fixed | null = null;
  #drawn = 0;
  /** The time of a statement that is not fixed. As in SQLite, it is read once. */
  #nowMs: number | null = null;
  #isResetDue = false;

  constructor(db: Db) {
    this.#db = db;
    this.#version = db.prepare("PRAGMA schema_version").pluck() as Statement;
  }

  /** Call before the connection closes, if the process goes on. */
  close(): void {
    this.#originals.close();
  }

  /** Whether a schema change now needs an original function that was replaced. Only a new connection has it. */
  get isOutdated(): boolean {
    if (!Object.keys(timeFunctions).some((name) => this.#replaced.has(name))) return false;
    return !this.#readSchema().pure.isDisjointFrom(this.#replaced);
  }

  /** Replaces the functions that these statements may call, directly or through the schema. */
  prepare(statements: readonly { readonly sql: string; readonly parameters: object }[]): void {
    const { varying, pure } = this.#readSchema();
    const names = statements.flatMap(({ sql, parameters }) => varyingIn(sql, parameters));
    for (const name of [...varying, ...names]) {
      if (!this.#replaced.has(name) && !pure.has(name)) this.#replace(name);
    }
  }

  /** Call after a schema change was rolled back: another may get the same version. */
  discardSchema(): void {
    this.#schema.version = -1;
  }

  /** Call before each statement. @param fixed null for the real clock and real randomness */
  begin(fixed: Fixed | null): void {
    this.#fixed = fixed;
    this.#drawn = 0;
    this.#nowMs = null;
  }

  /**
   * `varying`: the functions through which the schema may read the clock or draw a number. `pure`: the time functions
   * in indexes, generated columns and CHECKs. SQLite refuses "now" there, which a replacement could not do.
   */
  #readSchema(): { readonly varying: Set<string>; readonly pure: Set<string> } {
    const version = this.#version.get() as number;
    if (version === this.#schema.version) return this.#schema;
    const objects = this.#db
      .prepare("SELECT type, sql FROM sqlite_schema WHERE sql IS NOT NULL")
      .all() as { readonly type: string; readonly sql: string }[];
    const varying = new Set(objects.flatMap(({ sql }) => varyingIn(sql, [])));
    const stored = objects.filter(({ type }) => type === "table" || type === "index");
    const pure = new Set(stored.flatMap(({ sql }) => timeCallsOutsideDefaults(sql)));
    this.#schema = { version, varying, pure };
    return this.#schema;
  }

  /** Each replacement has the original's number of arguments: only then does SQLite prepare its statements again. */
  #replace(name: string): void {
    this.#replaced.add(name);
    const define = (options: Database.RegistrationOptions, call: (...args: never[]) => unknown) =>
      this.#db.function(name, { safeIntegers: true, ...options }, call as () => unknown);
    const keyword = timeKeywords[name];
    if (name === "random") {
      define({}, () => this.#draw(8).readBigInt64LE());
    } else if (name === "randomblob") {
      define({}, (length: unknown) => {
        const isPlain = typeof length === "bigint" && length > 0 && length <= poolBytes;
        return this.#draw(
          isPlain ? Number(length) : (this.#original(name, [length]) as Buffer).length,
        );
      });
    } else if (keyword !== undefined) {
      const call = this.#timeFunction(keyword);
      define({}, () => call());
    } else if (name === "timediff") {
      const call = this.#timeFunction(name);
      define({ deterministic: true }, (a: unknown, b: unknown) => call(a, b));
    } else {
      define({ deterministic: true, varargs: true }, this.#timeFunction(name));
    }
  }

  /** Remembers its last result: a default is computed many times within a millisecond. */
  #timeFunction(name: string): (...args: unknown[]) => unknown {
    let last = { nowMs: Number.NaN, args: [] as unknown[], result: null as unknown };
    return (...args) => {
      const nowMs = this.#now();
      const isSame =
        args.length === last.args.length && args.every((arg, i) => arg === last.args[i]);
      if (nowMs !== last.nowMs || !isSame) {
        last = { nowMs, args, result: this.#original(name, withNow(name, args, nowMs)) };
      }
      return last.result;
    };
  }

  #now(): number {
    if (this.#fixed !== null) return this.#fixed.timeMs;
    if (!this.#isResetDue) {
      this.#isResetDue = true;
      // Merges and schema changes do not call `begin`. Each runs without yielding.
      queueMicrotask(() => {
        this.#isResetDue = false;
        this.#nowMs = null;
      });
    }
    return (this.#nowMs ??= Date.now());
  }

  /** @returns bytes that are valid only until the next call */
  #draw(length: number): Buffer {
    if (this.#fixed !== null) {
      const hash = createHash("shake256", { outputLength: length });
      return hash.update(`${this.#fixed.seed} ${this.#drawn++}`).digest();
    }
    if (length > poolBytes) return randomFillSync(Buffer.allocUnsafe(length));
    if (length > this.#pooled) this.#pooled = randomFillSync(this.#pool).length;
    this.#pooled -= length;
    return this.#pool.subarray(this.#pooled, this.#pooled + length);
  }

  #original(name: string, args: readonly unknown[]): unknown {
    let calls = this.#calls.get(name);
    if (calls === undefined) this.#calls.set(name, (calls = []));
    const call = (calls[args.length] ??= this.#originals
      .prepare(`SELECT ${name}(${args.map(() => "?").join(", ")})`)
      .pluck() as Statement);
    return call.get(...args);
  }
}

/** The time and random functions that a statement may call. There may be false positives, such as a word in a string. */
function varyingIn(sql: string, parameters: object): string[] {
  const calls = sql.match(timeCall) ?? [];
  const isNow = (value: unknown): boolean => typeof value === "string" && /^now$/i.test(value);
  const asks = calls.length > 0 && (mayMeanNow.test(sql) || Object.values(parameters).some(isNow));
  return [...(sql.match(alwaysVarying) ?? []), ...(asks ? calls : [])].map((name) =>
    name.toLowerCase(),
  );
}

function timeCallsOutsideDefaults(sql: string): string[] {
  if (sql.match(timeCall) === null) return [];
  const tokens = wordsOf(sql);
  const inDefaults = new Set(tableClauses(tokens, "DEFAULT").flatMap(({ body }) => body));
  const names = tokens.flatMap((token, at) =>
    inDefaults.has(token) ? [] : callAt(tokens, at).toLowerCase(),
  );
  return names.filter((name) => Object.hasOwn(timeFunctions, name));
}
