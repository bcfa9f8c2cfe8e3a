/** Removes the simulator's frames from a simulated program's stack traces, since they would vary with how the run was started. */
import { pathToFileURL } from "node:url";

type Prepare = (error: Error, frames: NodeJS.CallSite[]) => unknown;

/** Larger than `shownFrames`, because V8 lists the callers of an `await` last, after the frames that are removed. */
export const stackTraceLimit = 50;
const shownFrames = 10;

/** In the package, the simulated system is one file. */
const ownPath = import.meta.filename.endsWith(".ts")
  ? import.meta.dirname.replace(/user$/, "")
  : import.meta.filename;

const ownUrl = pathToFileURL(ownPath).href;

export function isOfSimulatedSystem(file: string): boolean {
  return file.startsWith(ownPath) || file.startsWith(ownUrl);
}

function framesOfProgram(frames: NodeJS.CallSite[]): NodeJS.CallSite[] {
  const isOwn = (frame: NodeJS.CallSite): boolean => isOfSimulatedSystem(frame.getFileName() ?? "");
  const turn = frames.findIndex((frame) => frame.getFunctionName() === "runTurn" && isOwn(frame));
  // Such as `Array.flatMap`, or the `next` of a module's generator.
  const isHelperOfSystem = (frame: NodeJS.CallSite, caller?: NodeJS.CallSite): boolean =>
    (frame.getFileName() == null || frame.getFunctionName() === "cached") &&
    caller !== undefined &&
    isOwn(caller);
  return frames
    .filter((frame, i) => (turn < 0 || i < turn || frame.isAsync()) && !isOwn(frame))
    .filter(
      (frame) =>
        !/^node:(internal\/process\/task_queues|async_hooks)/.test(frame.getFileName() ?? ""),
    )
    .filter((frame) => !isHelperOfSystem(frame, frames[frames.indexOf(frame) + 1]))
    .slice(0, shownFrames);
}

function plainly(error: Error, frames: NodeJS.CallSite[]): string {
  return [Error.prototype.toString.call(error), ...frames].map(String).join("\n    at ");
}

/** A value for `Error.prepareStackTrace`. */
export function prepareStackTrace(format: Prepare = plainly): Prepare {
  return (error, frames) => format(error, framesOfProgram(frames));
}
