/** Wraps `setTimeout` and the other timer functions, so that simulated code gets virtual timers and all other callers real ones. */
import timers from "node:timers";
import promises from "node:timers/promises";
import { ambient, type Sources } from "../../../sim/protocol/ambient.ts";
import type { Any } from "../../../sim/protocol/api.ts";
import { isOwnCall, placeOf } from "../../../sim/protocol/user-code.ts";

type Start = (due: () => unknown) => ReturnType<Sources["startTimer"]>;

/** The timers of each process that were converted to numbers, which `clearTimeout` also takes. */
const numbered = new WeakMap<Sources, VirtualTimer[]>();

/** Has the methods of Node's `Timeout`. */
class VirtualTimer {
  readonly #start: () => ReturnType<Start>;
  #cancel: ReturnType<Start>;

  constructor(start: Start, repeats: boolean, callback: () => unknown) {
    this.#start = () =>
      start(() => {
        if (repeats) this.refresh();
        return callback();
      });
    this.#cancel = this.#start();
  }

  get isOpen(): boolean {
    return this.#cancel !== null;
  }

  refresh(): this {
    this.#cancel?.();
    this.#cancel &&= this.#start();
    return this;
  }

  close(): this {
    this.#cancel?.();
    this.#cancel = null;
    return this;
  }

  readonly ref = (): this => this;
  readonly unref = this.ref;
  readonly hasRef = (): boolean => true;

  [Symbol.toPrimitive](): number {
    if (ambient.sources === null) return 0;
    const all = numbered.get(ambient.sources) ?? [];
    numbered.set(ambient.sources, all);
    return all.indexOf(this) + 1 || all.push(this);
  }
}

/** Told of each real timer, with the stack of its caller. */
export const realTimers: { watch?: (name: string, stack: string) => void } = {};

export function interceptTimers(): void {
  for (const kind of ["Timeout", "Interval", "Immediate"]) {
    const delayOf = (args: unknown[]): unknown => (kind === "Immediate" ? 0 : args.shift());
    for (const owner of [globalThis, timers]) {
      wrapSet(owner, `set${kind}`, (after, [callback, ...args]) => {
        if (typeof callback !== "function") return null;
        const call = (): unknown => callback.apply(timer, args);
        const timer = new VirtualTimer(after(delayOf(args)), kind === "Interval", call);
        return timer.isOpen ? timer : null;
      });
      wrap(owner, `clear${kind}`, (real, _self, [given]) => {
        const own = ambient.sources && numbered.get(ambient.sources);
        const timer: unknown = typeof given === "object" ? given : own?.[given - 1];
        if (timer instanceof VirtualTimer) timer.close();
        else real(given);
      });
    }
    if (kind === "Interval") continue;
    wrapSet(promises, `set${kind}`, (after, [...args]) => {
      const start = after(delayOf(args));
      const signal = args[1]?.signal as AbortSignal | undefined;
      if (signal?.aborted === true) return null;
      const { promise, resolve, reject } = Promise.withResolvers();
      signal?.addEventListener("abort", () => reject(signal.reason));
      return start(() => resolve(args[0])) && promise;
    });
  }
}

/** @param simulate returns null to leave the call to the real function */
function wrapSet(
  owner: object,
  name: string,
  simulate: (after: (ms: unknown) => Start, args: Any[]) => unknown,
): void {
  wrap(owner, name, (real, _self, args) => {
    const { sources } = ambient;
    if (sources === null && realTimers.watch === undefined) return real(...args);
    // Without the message and this function.
    const stack = (new Error(name).stack ?? "").split("\n").slice(2).join("\n");
    if (isOwnCall(stack)) return real(...args);
    const timer = `${name} at ${placeOf(stack) ?? "a library"}`;
    // As in Node.js, a delay out of range is 1 ms.
    const delayOf = (ms: number): number => (ms >= 1 && ms < 2 ** 31 ? ms : 1);
    const after =
      (ms: unknown): Start =>
      (due) =>
        sources?.startTimer(timer, name === "setImmediate" ? 0 : delayOf(Number(ms)), due) ?? null;
    const simulated = sources && simulate(after, args);
    if (simulated === null) realTimers.watch?.(name, stack);
    return simulated ?? real(...args);
  });
}

function wrap(
  owner: object,
  name: string,
  apply: (real: Any, self: unknown, args: Any[]) => unknown,
): void {
  Reflect.set(owner, name, new Proxy(Reflect.get(owner, name), { apply }));
}
