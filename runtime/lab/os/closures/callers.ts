/** Tells from the stack whether a call comes from a simulated program (see `closure.ts`), or from the simulator or Node.js. */
import { isOwnFile } from "../../../../sim/protocol/user-code.ts";

/** Files of Node.js that only pass on a call of the program, as `promisify` does. */
const relays =
  /^node:(events|async_hooks|internal\/(util|async_local|per_context|event_target|streams))/;
const moduleLoader = /^node:internal\/(modules|source_map)\//;
/** Test runners need the real file system, because they read source maps for stack traces. */
const testRunners = /[/\\]node_modules[/\\](vitest|@vitest|vite|vite-node|source-map-support)[/\\]/;

type Call = (...args: never[]) => unknown;

/** The files on the stack beneath `callee`, the innermost first. */
function filesBeneath(callee: Call, limit: number): string[] {
  const { stackTraceLimit } = Error;
  const prepareStackTrace: unknown = Reflect.get(Error, "prepareStackTrace");
  const holder: { stack?: NodeJS.CallSite[] } = {};
  Error.stackTraceLimit = limit;
  Error.prepareStackTrace = (_error, frames) => frames;
  Error.captureStackTrace(holder, callee);
  const frames = holder.stack ?? [];
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  return frames.flatMap((frame) => frame.getFileName() ?? []);
}

/** The file that has called `callee`; empty if it is the callback of a promise. */
export function callerOf(callee: Call): string {
  return filesBeneath(callee, 6).find((file) => !relays.test(file)) ?? "";
}

/** Whether the code of this file must get the real Node.js. */
export function isSystem(file: string): boolean {
  return file.startsWith("node:") || isOwnFile(file) || testRunners.test(file);
}

/** Whether it is the program that has made Node.js call `callee`. */
export function isOnBehalfOfProgram(callee: Call): boolean {
  const files = filesBeneath(callee, 30);
  const origin = files.find((file) => !file.startsWith("node:") || moduleLoader.test(file));
  return origin !== undefined && !isSystem(origin);
}
