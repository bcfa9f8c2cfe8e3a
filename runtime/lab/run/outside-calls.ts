/**
 * Finds a module's calls of the real clock and of real randomness. Two equal runs do not prove that there are none: the
 * value may be read once when the file is loaded, or matter only for another seed.
 */
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { callerOf } from "../../../sim/protocol/user-code.ts";

const clock = "use sim.nowMs";
const chance = "use sim.rng";

/** What has been found on this thread, by call and place. */
const found = new Set<string>();
let isWatching = false;

/** Wraps the functions until the thread ends, since a module may keep references to them. */
export function watchOutsideCalls(): void {
  if (isWatching) return;
  isWatching = true;
  watch(Math, "Math", ["random"], chance);
  watch(globalThis.crypto, "crypto", ["getRandomValues", "randomUUID"], chance);
  watch(crypto, "crypto", ["randomBytes", "randomInt", "randomUUID", "randomFillSync"], chance);
  watch(Date, "Date", ["now"], clock);
  watch(performance, "performance", ["now"], clock);
  watch(process.hrtime, "process.hrtime", ["bigint"], clock);
  watch(process, "process", ["hrtime", "uptime"], clock);
  watch(globalThis, "", ["setTimeout", "setInterval"], "use yield* client.sleep(ms)");
  globalThis.Date = new Proxy(Date, {
    construct(target, args, newTarget) {
      if (args.length === 0) record("new Date()", clock);
      return Reflect.construct(target, args, newTarget) as object;
    },
    apply(target) {
      record("Date()", clock);
      return target();
    },
  });
  syncBuiltinESMExports();
}

/** One line for each place, such as "mine.ts:7 calls Math.random(); use sim.rng". */
export function outsideCalls(): string[] {
  return [...found].toSorted();
}

function watch(owner: object, ownerName: string, names: readonly string[], remedy: string): void {
  for (const name of names) {
    const value = new Proxy(Reflect.get(owner, name) as () => unknown, {
      apply(target, self, args) {
        record(`${ownerName === "" ? "" : `${ownerName}.`}${name}()`, remedy);
        return Reflect.apply(target, self, args) as unknown;
      },
    });
    Object.defineProperty(owner, name, { value, configurable: true, writable: true });
  }
}

function record(call: string, remedy: string): void {
  // Skip the stack's first lines: the message, this function and the wrapper.
  const caller = callerOf((new Error(call).stack ?? "").split("\n").slice(3).join("\n"));
  if (caller !== null) found.add(`${caller} calls ${call}; ${remedy}`);
}
