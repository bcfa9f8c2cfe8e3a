/** The global object of a user's simulated program. Each global of Node.js is listed here, as pure, simulated or refused. */
import { performance, wallMs } from "../builtins/clocks.ts";
import { globals as ofNodes, withMembers } from "../builtins/globals.ts";
import { words } from "../builtins/modules.ts";
import { requireFunction } from "../kernel/errors.ts";
import { running } from "../kernel/thread.ts";
import { nextTick } from "../kernel/turns.ts";
import { evaluatorFor } from "./compile.ts";
import { loadUndici, undiciGlobals } from "./fetch.ts";
import { SimulatedFunction } from "./intrinsics.ts";
import { type ProcessObject, userConsole } from "./process.ts";
import {
  type Call,
  callable,
  defineLazy,
  type Members,
  refusedFunction,
  refusedObject,
  refuseOthers,
} from "./surface.ts";
import { compressionStreams } from "./zlib.ts";

/** These only compute, so all processes share the real ones. */
export const pureGlobals: readonly string[] = words(
  "undefined Infinity NaN Object Array Number Boolean String Symbol BigInt Promise RegExp JSON Proxy Reflect Iterator",
  "Error AggregateError EvalError RangeError ReferenceError SuppressedError SyntaxError TypeError URIError",
  "Map Set WeakMap WeakSet DisposableStack AsyncDisposableStack ArrayBuffer SharedArrayBuffer DataView",
  "Int8Array Uint8Array Uint8ClampedArray Int16Array Uint16Array Int32Array Uint32Array BigInt64Array BigUint64Array",
  "Float16Array Float32Array Float64Array parseFloat parseInt isFinite isNaN escape unescape atob btoa structuredClone",
  "decodeURI decodeURIComponent encodeURI encodeURIComponent Buffer Blob URL URLPattern URLSearchParams",
  "DOMException QuotaExceededError AbortController Event EventTarget CustomEvent TextEncoder TextDecoder CryptoKey",
  "ReadableStream ReadableStreamDefaultReader ReadableStreamBYOBReader ReadableStreamBYOBRequest",
  "ReadableByteStreamController ReadableStreamDefaultController WritableStream WritableStreamDefaultController",
  "WritableStreamDefaultWriter TransformStream TransformStreamDefaultController ByteLengthQueuingStrategy",
  "CountQueuingStrategy TextEncoderStream TextDecoderStream",
).filter((name) => name in globalThis);

const refusedClasses = words(
  "BroadcastChannel MessageChannel MessagePort Crypto SubtleCrypto Navigator Storage Performance PerformanceEntry",
  "PerformanceMark PerformanceMeasure PerformanceObserver PerformanceObserverEntryList PerformanceResourceTiming",
);

/** The names whose values differ from the real ones. */
export const replacedGlobals: readonly string[] = [
  ...new Set([
    ...Object.keys({ ...ofNodes, ...compressionStreams }),
    ...undiciGlobals,
    ...refusedClasses,
    ...words(
      "File Function Intl Temporal WebAssembly console eval global globalThis localStorage navigator process sessionStorage",
    ),
  ]),
].filter((name) => name in globalThis);

/** Defaults to the simulated time. Given no date, the real `Intl.DateTimeFormat` would format the real time. */
class DateTimeFormat extends Intl.DateTimeFormat {
  static {
    const { get } = Object.getOwnPropertyDescriptor(
      Intl.DateTimeFormat.prototype,
      "format",
    ) as Members;
    Object.defineProperty(DateTimeFormat.prototype, "format", {
      get(this: object): Call {
        const format = get.call(this) as Call;
        return (date: unknown = wallMs()) => format(date);
      },
    });
  }

  override formatToParts(date: Date | number = wallMs()): Intl.DateTimeFormatPart[] {
    return super.formatToParts(date);
  }
}

function simulatedTemporal(real: Members): object {
  const instant = (): Members => real["Instant"].fromEpochMilliseconds(wallMs());
  const { timeZoneId } = real["Now"];
  const zoned = (zone: unknown = timeZoneId()): Members => instant()["toZonedDateTimeISO"](zone);
  const Now = {
    instant,
    timeZoneId,
    zonedDateTimeISO: zoned,
    plainDateISO: (zone?: unknown) => zoned(zone)["toPlainDate"](),
    plainDateTimeISO: (zone?: unknown) => zoned(zone)["toPlainDateTime"](),
    plainTimeISO: (zone?: unknown) => zoned(zone)["toPlainTime"](),
  };
  return withMembers(real, { Now });
}

/** Compiles synchronously. V8 would otherwise compile on other threads, in real time. */
function simulatedWebAssembly(real: Members): object {
  const { Module, Instance } = real;
  const instantiate = (given: unknown, imports?: object): object => {
    if (given instanceof Module) return new Instance(given, imports);
    const module = new Module(given);
    return { module, instance: new Instance(module, imports) };
  };
  return withMembers(real, {
    compile: (bytes: unknown) => Promise.try(() => new Module(bytes)),
    instantiate: (given: unknown, imports?: object) => Promise.try(instantiate, given, imports),
    compileStreaming: refusedFunction("WebAssembly.compileStreaming"),
    instantiateStreaming: refusedFunction("WebAssembly.instantiateStreaming"),
  });
}

function simulatedPerformance(): object {
  const own = {
    ...performance,
    timeOrigin: wallMs() - performance.now(),
    // `fetch` reports each request here. Nothing can read such entries.
    markResourceTiming() {},
  };
  return refuseOthers(own, globalThis.performance, "performance");
}

/** Defaults `lastModified` to the simulated time, where the real `File` would take the real time. */
const SimulatedFile: typeof File = new Proxy(File, {
  construct: (real, [parts, name, options], target) =>
    Reflect.construct(real, [parts, name, { lastModified: wallMs(), ...options }], target),
});

function queueMicrotask(callback: () => void): void {
  requireFunction(callback);
  void Promise.resolve()
    .then(() => callback())
    .catch((error: unknown) =>
      nextTick(() => {
        throw error;
      }),
    );
}

export function userGlobals(process: ProcessObject, builtin: (name: string) => unknown): Members {
  const real: Members = globalThis;
  // A global that the test or another process has made is not the program's.
  const hidden = Object.fromEntries(
    Object.getOwnPropertyNames(real).map((name) => [name, undefined]),
  );
  const own: Members = Object.create(hidden);
  let undici: Members | undefined;
  const web = (): Members => (undici ??= loadUndici(own, builtin));
  Object.assign(own, ofNodes, compressionStreams, {
    globalThis: own,
    global: own,
    process,
    queueMicrotask,
    File: SimulatedFile,
    Function: SimulatedFunction,
    Math: withMembers(Math, { random: () => running().rng.unit() }),
    fetch: (...args: unknown[]) => web()["fetch"](...args),
  });
  const lazy: Record<string, () => unknown> = {
    Atomics: () => ({
      ...(ofNodes["Atomics"] as object),
      waitAsync: refusedFunction("Atomics.waitAsync"),
    }),
    Intl: () => withMembers(Intl, { DateTimeFormat: callable(DateTimeFormat) }),
    Temporal: () => real["Temporal"] && simulatedTemporal(real["Temporal"]),
    WebAssembly: () => simulatedWebAssembly(real["WebAssembly"]),
    console: () => userConsole(process),
    crypto: () => (builtin("crypto") as Members)["webcrypto"],
    eval: () => evaluatorFor(own),
    navigator() {
      const { userAgent, platform } = navigator;
      const facts = {
        userAgent,
        platform,
        language: "en-US",
        languages: ["en-US"],
        hardwareConcurrency: 2,
      };
      return refuseOthers(facts, navigator, "navigator");
    },
    performance: simulatedPerformance,
    // As in Node.js without --localstorage-file.
    localStorage: () => undefined,
    sessionStorage: () => refusedObject("sessionStorage"),
  };
  for (const name of pureGlobals) lazy[name] = () => real[name];
  for (const name of refusedClasses) lazy[name] = () => refusedFunction(name);
  for (const name of undiciGlobals) lazy[name] = () => web()[name];
  for (const [name, make] of Object.entries(lazy)) if (name in real) defineLazy(own, name, make);
  return own;
}
