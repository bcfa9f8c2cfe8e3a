/**
 * Replaces SQL's time and random functions for a simulated node. They use the node's clock and the random ids that it
 * was opened with, so a seed gives the same run whatever the SQL and schema are.
 */
import { createHash } from "node:crypto";
import Database from "better-sqlite3";
import type { Db } from "./file/db.ts";
import { timeFunctions } from "./time-functions.ts";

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
    for (const [name, times] of Object.entries(timeFunctions)) {
      db.function(name, options, (...args: unknown[]) => this.#callTimeFunction(name, times, args));
    }
    for (const name of ["date", "time", "timestamp"]) {
      const functionName = name === "timestamp" ? "datetime" : name;
      db.function(`current_${name}`, () => this.#callTimeFunction(functionName, [0], []));
    }
    db.function("random", () => this.#randomBytes(8).readBigInt64LE());
    db.function("randomblob", (length: unknown) =>
      this.#randomBytes(Math.max(1, Math.trunc(Number(length)))),
    );
  }

  #callTimeFunction(name: string, times: readonly number[], given: readonly unknown[]): unknown {
    const now = new Date(this.wallMs).toISOString();
    const args = [...given];
    for (const at of times) {
      const arg = args[at];
      if (typeof arg === "string" && /^now$/i.test(arg)) args[at] = now;
      // An omitted time means now, and so does a lone "subsec" modifier.
      const isLeftOut =
        args.length === at || (typeof arg === "string" && /^subsec(ond)?$/i.test(arg));
      if (isLeftOut && name !== "timediff") args.splice(at, 0, now);
    }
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
