/** Gives SQL's time and random functions a simulated clock and seeded random numbers. */
import Database from "better-sqlite3";
import type { Rng } from "../../../../core/base/rng.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { timeFunctions, timeKeywords, withNow } from "../../../base/sqlite/time-functions.ts";

let originals: Db | undefined;

function callTimeFunction(name: string, given: readonly unknown[], nowMs: number): unknown {
  const args = withNow(name, given, nowMs);
  originals ??= new Database(":memory:").defaultSafeIntegers();
  const call = originals.prepare(`SELECT ${name}(${args.map(() => "?").join()})`);
  return call.pluck().get(...args);
}

export function replaceFunctions(db: Db, rng: Rng, wallMs: () => number): void {
  const randomBytes = (size: number): Uint8Array => Buffer.alloc(size).map(() => rng.below(256));
  db.function("random", () => Buffer.from(randomBytes(8)).readBigInt64LE());
  db.function("randomblob", (size) => randomBytes(Math.max(1, Math.floor(Number(size)) || 1)));
  const options = { deterministic: true, safeIntegers: true, varargs: true };
  for (const name of Object.keys(timeFunctions))
    db.function(name, options, (...args) => callTimeFunction(name, args, wallMs()));
  for (const [keyword, name] of Object.entries(timeKeywords))
    db.function(keyword, () => callTimeFunction(name, [], wallMs()));
}
