/**
 * Makes the clocks and random numbers of JavaScript and Node.js return simulated values while a function of the user's module is
 * running, so that the libraries it uses are deterministic. At other times the real functions answer.
 *
 * Also finds the calls that a run cannot answer. Two equal runs do not prove that there are none: the value may be read once when
 * the file is loaded, or matter only for another seed.
 */
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { ambient, type Sources } from "../../../sim/protocol/ambient.ts";
import type { Any } from "../../../sim/protocol/api.ts";
import { callerOf } from "../../../sim/protocol/user-code.ts";
import { interceptTimers, realTimers } from "./global-timers.ts";

/** Gets the result of the real function, which has checked the arguments. */
type Answer = (sources: Sources, real: Any, ...args: Any[]) => unknown;

const clock = "use sim.nowMs";
const chance = "use sim.rng";

/** What has been found on this thread, by call and place; null unless calls are watched. */
let found: Set<string> | null = null;
let isIntercepting = false;

/** Wraps the functions until the thread ends. Call it before libraries are loaded, since they may keep references. */
export function interceptOutsideCalls(): void {
  if (isIntercepting) return;
  isIntercepting = true;
  wrap(Math, "Math.random", chance, (sources) => sources.stream("unit").unit());
  wrap(globalThis.crypto, "crypto.getRandomValues", chance, (sources, real) => fill(sources, real));
  wrap(globalThis.crypto, "crypto.randomUUID", chance, uuid);
  wrap(crypto, "crypto.randomUUID", chance, uuid);
  wrap(crypto, "crypto.randomBytes", chance, (sources, real) => fill(sources, real));
  wrap(crypto, "crypto.randomFillSync", chance, (sources, real, _buffer, offset, size) =>
    fill(sources, real, offset, size),
  );
  wrap(crypto, "crypto.randomInt", chance, (sources, _real, first: number, second?: number) => {
    const [min, max] = second === undefined ? [0, first] : [first, second];
    return min + Number((fill(sources, new BigUint64Array(1))[0] as bigint) % BigInt(max - min));
  });
  wrap(Date, "Date.now", clock, ({ wallMs }) => wallMs);
  wrap(performance, "performance.now", clock, ({ monotonicMs }) => monotonicMs);
  wrap(process, "process.uptime", clock, ({ monotonicMs }) => monotonicMs / 1000);
  wrap(process.hrtime, "process.hrtime.bigint", clock, (sources) => BigInt(nanoseconds(sources)));
  wrap(process, "process.hrtime", clock, (sources, _real, [s, ns]: [number, number] = [0, 0]) => {
    const elapsed = nanoseconds(sources) - s * 1e9 - ns;
    return [Math.floor(elapsed / 1e9), elapsed % 1e9];
  });
  globalThis.Date = new Proxy(Date, {
    construct(target, args, newTarget) {
      if (args.length === 0) {
        if (ambient.sources === null) record("new Date()", clock);
        else args.push(ambient.sources.wallMs);
      }
      return Reflect.construct(target, args, newTarget) as object;
    },
    apply(target) {
      if (ambient.sources !== null) return new target(ambient.sources.wallMs).toString();
      record("Date()", clock);
      return target();
    },
  });
  // Libraries recognize a date by `value.constructor === Date`.
  Reflect.set(Date.prototype, "constructor", Date);
  interceptTimers();
  syncBuiltinESMExports();
}

/** Begins to record the calls that get a real answer. */
export function watchOutsideCalls(): void {
  if (found !== null) return;
  found = new Set();
  realTimers.watch = (name, stack) => {
    const caller = callerOf(stack);
    if (caller !== null) found?.add(`${caller} calls ${name}(); use yield* client.sleep(ms)`);
  };
}

/** Ends the watch, which costs a stack trace for each call, and discards what it has found. */
export function unwatchOutsideCalls(): void {
  found = null;
  delete realTimers.watch;
}

/** One line for each place, such as "mine.ts:7 calls Math.random(); use sim.rng". */
export function outsideCalls(): string[] {
  return [...(found ?? [])].toSorted();
}

function wrap(owner: object, path: string, remedy: string, answer: Answer): void {
  const name = path.slice(path.lastIndexOf(".") + 1);
  const call = `${path}()`;
  const value = new Proxy(Reflect.get(owner, name) as () => unknown, {
    apply(target, self, args: unknown[]) {
      const real: unknown = Reflect.apply(target, self, args);
      // The forms that take a callback return nothing.
      if (ambient.sources !== null && real !== undefined) {
        return answer(ambient.sources, real, ...args);
      }
      record(call, remedy);
      return real;
    },
  });
  Object.defineProperty(owner, name, { value, configurable: true, writable: true });
}

function record(call: string, remedy: string): void {
  if (found === null) return;
  // Skip the stack's first lines: the message, this function and the wrapper.
  const frames = (new Error(call).stack ?? "").split("\n").slice(3);
  // The installed program is a bundle, so a module that imports `patina/sim` adds a second wrapper.
  const caller = callerOf(frames.filter((line) => !/outside-calls\.[jt]s/.test(line)).join("\n"));
  if (caller !== null) found.add(`${caller} calls ${call}; ${remedy}`);
}

function nanoseconds({ monotonicMs }: Sources): number {
  return Math.round(monotonicMs * 1e6);
}

/** `offset` and `size` count the elements of `target`. */
function fill<T extends ArrayBufferView | ArrayBuffer>(
  sources: Sources,
  target: T,
  offset = 0,
  size = Infinity,
): T {
  const view = ArrayBuffer.isView(target) ? target : new Uint8Array(target);
  const width = (view as Partial<Uint8Array>).BYTES_PER_ELEMENT ?? 1;
  const whole = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  const bytes = whole.subarray(offset * width, (offset + size) * width);
  // A stream for each length: what a library draws only once in a thread's life, as for a hash table, must not shift
  // the ids that it draws in every run.
  const rng = sources.stream(`bytes/${bytes.length}`);
  for (let i = 0; i < bytes.length; i++) bytes[i] = rng.below(256);
  return target;
}

/** Version 4 of RFC 9562. */
function uuid(sources: Sources): string {
  const rng = sources.stream("uuid");
  return "xxxxxxxx-xxxx-4xxx-vxxx-xxxxxxxxxxxx".replace(/[xv]/g, (digit) =>
    (digit === "x" ? rng.below(16) : 8 + rng.below(4)).toString(16),
  );
}
