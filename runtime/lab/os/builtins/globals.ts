/** Replacements for the globals through which a simulated program could reach the real machine, such as `Date` and the timers. */
import { notSimulated } from "../kernel/errors.ts";
import { acting, running } from "../kernel/thread.ts";
import { anySignal } from "./any-signal.ts";
import { performance, SimulatedDate } from "./clocks.ts";
import { webcrypto } from "./crypto.ts";
import { timeoutSignal, timers } from "./timers.ts";

/** A copy of one of JavaScript's namespaces, whose members are not enumerable. */
export function withMembers(namespace: object, members: object): object {
  const names = Object.getOwnPropertyNames(namespace);
  const own = Object.fromEntries(names.map((name) => [name, Reflect.get(namespace, name)]));
  return { ...own, ...members };
}

/** Replaces `WeakRef` and never drops its target. Otherwise the real garbage collector would decide what a program does. */
class StrongRef<T> {
  readonly #target: T;

  constructor(target: T) {
    this.#target = target;
  }

  deref(): T {
    return this.#target;
  }
}

/** The replacement globals that all simulated threads share. */
export const globals: Readonly<Record<string, unknown>> = {
  ...timers,
  performance,
  crypto: webcrypto,
  fetch: notSimulated("fetch"),
  // An exception from the real one would end the real process.
  queueMicrotask: (callback: () => void) => void Promise.resolve().then(callback),
  Date: SimulatedDate,
  Math: withMembers(Math, { random: () => running().rng.unit() }),
  Atomics: withMembers(Atomics, {
    wait(_array: Int32Array, _index: number, _value: number, ms: number): string {
      acting().block(ms * 1000);
      return "timed-out";
    },
  }),
  AbortSignal: new Proxy(AbortSignal, {
    get(target, key) {
      if (key === "timeout") return timeoutSignal;
      return key === "any" ? anySignal : Reflect.get(target, key);
    },
  }),
  WeakRef: StrongRef,
  FinalizationRegistry: class {
    register(): void {}
    unregister(): void {}
  },
  WebSocket: undefined,
};

export const globalNames: readonly string[] = [...Object.keys(globals), "process", "globalThis"];
