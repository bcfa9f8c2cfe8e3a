/**
 * Replaces SQL's time and random functions for a simulated node. They use the node's clock and the random ids that it
 * was opened with, so a seed gives the same run whatever the SQL and schema are.
 */
import { createHash } from "node:crypto";
import Database from "better-sqlite3";
import type { Db } from "../../base/sqlite/db.ts";
import { timeFunctions, timeKeywords, withNow } from "../../base/sqlite/time-functions.ts";

export class VirtualFunctions {
  readonly #seed: string;
  /** An in-memory database that computes the original functions, once "now" has been substituted. */
  readonly #scratchDb: Db = new Database(":memory:");
  #drawn = 0;
  /** The node's wall clock in the current transaction. */
  wallMs: number;

  /** @param seed must differ each time a file is opened. */
  constructor(seed: string, wallMs: number) {
    this.#seed = seed;
    this.wallMs = wallMs;
  }

  install(db: Db): void {
    const options = { varargs: true, safeIntegers: true, deterministic: true };
    for (const name of Object.keys(timeFunctions)) {
      db.function(name, options, (...args: unknown[]) => this.#callTimeFunction(name, args));
    }
    for (const [keyword, name] of Object.entries(timeKeywords)) {
      db.function(keyword, () => this.#callTimeFunction(name, []));
    }
    db.function("random", () => this.#randomBytes(8).readBigInt64LE());
    db.function("randomblob", (length: unknown) =>
      this.#randomBytes(Math.max(1, Math.trunc(Number(length)))),
    );
  }

  #callTimeFunction(name: string, given: readonly unknown[]): unknown {
    const args = withNow(name, given, this.wallMs);
    const places = args.map(() => "?").join(", ");
    return this.#scratchDb
      .prepare(`SELECT ${name}(${places})`)
      .safeIntegers()
      .pluck()
      .get(...args);
  }

  #randomBytes(length: number): Buffer {
    const hash = createHash("shake256", { outputLength: length });
    return hash.update(`${this.#seed} ${this.#drawn++}`).digest();
  }
}
