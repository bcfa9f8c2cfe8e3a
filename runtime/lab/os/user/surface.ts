/** Helpers that give a simulated Node.js module all the members of the real one. Those that are not simulated throw when used. */
import { promisify } from "node:util";
import type { Any } from "../../../../sim/protocol/api.ts";
import { splitCallback } from "../builtins/dgram.ts";
import { costs } from "../kernel/costs.ts";
import { notSimulated, refusal, requireFunction } from "../kernel/errors.ts";
import { running } from "../kernel/thread.ts";
import { nextTick } from "../kernel/turns.ts";

export type Call = (...args: Any[]) => Any;
export type Members = Record<string, Any>;

const refusals = new WeakSet<object>();

export function isRefusal(value: unknown): boolean {
  return refusals.has(value as object);
}

/** A function or class that may be imported and extended, but throws when it is called. */
export function refusedFunction(what: string, remedy?: string): Call {
  const refused = notSimulated(what, remedy);
  refusals.add(refused);
  return refused;
}

/** An object that may be imported, but throws when a member is read. */
export function refusedObject(what: string, remedy?: string): object {
  const get = (_target: object, key: string | symbol): undefined => {
    if (typeof key === "string" && key !== "then") throw refusal(`${what}.${key}`, remedy);
  };
  const refused = new Proxy({}, { get });
  refusals.add(refused);
  return refused;
}

export function defineLazy(target: object, name: string, make: () => unknown): void {
  const plain = { configurable: true, enumerable: true };
  Object.defineProperty(target, name, {
    ...plain,
    get() {
      const value = make();
      Object.defineProperty(target, name, { ...plain, value, writable: true });
      return value;
    },
    set(this: object, value: unknown) {
      Object.defineProperty(this, name, { ...plain, value, writable: true });
    },
  });
}

/**
 * Adds a throwing stub for each member of `real` that `own` lacks, so that none is silently undefined, also in a later version of
 * Node.js. Constants keep their values.
 */
export function refuseOthers<T extends object>(
  own: T,
  real: object,
  what: string,
  remedy?: string,
): T {
  const inherited = Object.getPrototypeOf(real) as object | null;
  const isInstance =
    inherited !== null && inherited !== Object.prototype && typeof real !== "function";
  const names = [
    ...Object.getOwnPropertyNames(real),
    ...(isInstance ? Object.keys(inherited) : []),
  ];
  for (const name of names) {
    if (name in own || /^(length|name|prototype)$/.test(name)) continue;
    defineLazy(own, name, () => {
      const value: unknown = Reflect.get(real, name);
      if (typeof value === "function") return refusedFunction(`${what}.${name}`, remedy);
      return Object(value) === value ? refusedObject(`${what}.${name}`, remedy) : value;
    });
  }
  return own;
}

/** Most classes of Node.js may be called without `new`. */
export function callable<T extends new (...args: Any[]) => unknown>(Class: T): T {
  return new Proxy(Class, { apply: (_target, _this, args) => new Class(...args) });
}

/** Wraps a function to run after a short simulated delay, where Node.js would run it on a thread of its pool. */
export function later(call: Call): (...args: unknown[]) => Promise<unknown> {
  return (...args) =>
    new Promise((resolve) => {
      running().post(() => resolve(Promise.try(call, ...args)), costs.fileUs);
    });
}

/** The form with a callback of a function that returns a promise. @param spread gives the callback's arguments */
export function withCallback(call: Call, spread = (result: Any): unknown[] => [result]): Call {
  const start = (...args: unknown[]): void => {
    const [given, callback] = splitCallback<Call>(args);
    requireFunction(callback);
    const answer = (...results: unknown[]): void => nextTick(() => callback?.(...results));
    (call(...given) as Promise<unknown>).then((result) => answer(null, ...spread(result)), answer);
  };
  return Object.assign(start, { [promisify.custom]: call });
}
