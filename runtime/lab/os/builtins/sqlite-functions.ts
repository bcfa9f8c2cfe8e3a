/** Gives SQL's time and random functions the clock and the random numbers of the running thread. */
import Database from "better-sqlite3";
import type { Db } from "../../../base/sqlite/db.ts";
import { timeFunctions, timeKeywords, withNow } from "../../../base/sqlite/time-functions.ts";
import { running } from "../kernel/thread.ts";
import { randomBytes } from "./crypto.ts";

let originals: Db | undefined;

function callTimeFunction(name: string, given: readonly unknown[]): unknown {
  const { machine, nowUs } = running();
  const args = withNow(name, given, machine.clock.read(nowUs));
  originals ??= new Database(":memory:").defaultSafeIntegers();
  const call = originals.prepare(`SELECT ${name}(${args.map(() => "?").join()})`);
  return call.pluck().get(...args);
}

export function replaceFunctions(db: Db): void {
  db.function("random", () => randomBytes(8).readBigInt64LE());
  db.function("randomblob", (size) => randomBytes(Math.max(1, Math.floor(Number(size)) || 1)));
  const options = { deterministic: true, safeIntegers: true, varargs: true };
  for (const name of Object.keys(timeFunctions))
    db.function(name, options, (...args) => callTimeFunction(name, args));
  for (const [keyword, name] of Object.entries(timeKeywords))
    db.function(keyword, () => callTimeFunction(name, []));
}
