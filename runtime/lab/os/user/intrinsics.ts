/**
 * All simulated processes share JavaScript's prototypes and Node.js's classes, and some of their members lead to the real globals.
 * This file replaces those members while a user's program is running, so that it cannot reach the real machine through them.
 */
import { SimulatedDate } from "../builtins/clocks.ts";
import { storingHeaderWith } from "./http.ts";
import { prepareStackTrace, stackTraceLimit } from "./stacks.ts";
import { type Call, type Members, refusedFunction } from "./surface.ts";

type Replacement = readonly [object: object, key: string, value: unknown];

/** The globals of the program that is running. */
let globals: Members = globalThis;
let replaced: Replacement[] = [];

/** `Function`, or one of its async and generator kinds, whose code sees the program's globals. */
function simulatedConstructor(real: Call): Call {
  const make = (args: unknown[]): Call => {
    const [own, source] = [globals, String(real(...args))];
    const made = own["eval"](`(${source})`) as Call;
    if (!/\bthis\b/.test(source) || /\{\s*["']use strict["']/.test(source)) return made;
    // Outside strict mode, `this` would be the real global object.
    return new Proxy(made, {
      apply: (_target, self, rest) => Reflect.apply(made, self ?? own, rest),
    });
  };
  return new Proxy(real, {
    apply: (_target, _this, args) => make(args),
    construct: (_target, args, target) => Object.setPrototypeOf(make(args), target.prototype),
  });
}

export const SimulatedFunction: Call = simulatedConstructor(Function);

/** Node.js's own stream of a blob waits for a real `setImmediate`. */
function streamBlob(this: Blob): ReadableStream {
  return new ReadableStream({
    type: "bytes",
    pull: async (stream) => {
      if (this.size > 0) stream.enqueue(await this.bytes());
      stream.close();
      stream.byobRequest?.respond(0);
    },
  });
}

function streamText(this: Blob): ReadableStream {
  return streamBlob.call(this).pipeThrough(new TextDecoderStream());
}

/** Drops the warnings that Node.js gives only once in the real process, since only the first run would have them. */
function emitWarning(warning: unknown, kind?: string | Members, ...rest: unknown[]): void {
  const type: unknown = typeof kind === "object" ? kind["type"] : kind;
  if (type !== "DeprecationWarning" && type !== "ExperimentalWarning")
    globals["process"].emitWarning(warning, kind, ...rest);
}

const wanted: readonly Replacement[] = [
  [Function.prototype, "constructor", SimulatedFunction],
  ...[async function () {}, function* () {}, async function* () {}].map(
    ({ constructor }): Replacement => [
      constructor.prototype,
      "constructor",
      simulatedConstructor(constructor as Call),
    ],
  ),
  [Date.prototype, "constructor", SimulatedDate],
  [Blob.prototype, "stream", streamBlob],
  [Blob.prototype, "textStream", streamText],
  [URL, "createObjectURL", refusedFunction("URL.createObjectURL")],
  [Error, "stackTraceLimit", stackTraceLimit],
  [process, "emitWarning", emitWarning],
  [
    process.getBuiltinModule("node:http").OutgoingMessage.prototype,
    "_storeHeader",
    storingHeaderWith(() => new SimulatedDate()),
  ],
];

const replacements = wanted.filter(([object, key]) => key in object);

/** @returns what undoes it */
function replace([object, key, value]: Replacement): Replacement {
  const before: unknown = Reflect.get(object, key);
  if (!Reflect.set(object, key, value)) Object.defineProperty(object, key, { value });
  return [object, key, before];
}

/** @param isFile whether the program is a file. A function has been compiled by the test runner, which maps its stacks. */
export function replaceIntrinsics(ofProgram: Members, isFile: boolean): void {
  const prepare = prepareStackTrace(isFile ? undefined : Reflect.get(Error, "prepareStackTrace"));
  globals = ofProgram;
  replaced = [...replacements, [Error, "prepareStackTrace", prepare] as const].map(replace);
}

export function restoreIntrinsics(): void {
  for (const replacement of replaced) replace(replacement);
  globals = globalThis;
}
