/** Runs the functions of a user's module. An exception in one ends the run, and is reported as the module's error, not Patina's. */
import type { Rng } from "../../core/base/rng.ts";
import type { ClusterPort } from "./port.ts";
import { ambient, Sources } from "./ambient.ts";

export class UserCode {
  /** The name of the function that is running, such as `clients.buyer`; null between them. */
  running: string | null = null;
  failed = false;
  /** Real timers and I/O that the module has started, whose callbacks the run never sees. */
  readonly missed = new Set<string>();
  readonly #world: ClusterPort;
  readonly #rng: Rng;
  readonly #sources = new Map<string, Sources>();

  constructor(world: ClusterPort, rng: Rng) {
    this.#rng = rng;
    this.#world = world;
  }

  /** @returns undefined if `work` throws, or if something has thrown before */
  attempt<T>(name: string, work: () => T, sources = this.#sourcesOf(name)): T | undefined {
    if (this.failed) return undefined;
    const outer = this.running;
    const outerSources = ambient.sources;
    this.running = name;
    ambient.sources = sources;
    let result: T | undefined;
    try {
      result = work();
    } catch (error) {
      this.fail(`${name}: ${describeError(error)}`);
    }
    // Not restored in `finally`: a watchdog that aborts the function reads the name afterwards.
    this.running = outer;
    ambient.sources = outerSources;
    return result;
  }

  #sourcesOf(name: string): Sources {
    let sources = this.#sources.get(name);
    if (sources === undefined) {
      sources = new Sources(this.#world.kernel, this.#rng.fork(name));
      sources.startTimer = (timer) => {
        this.missed.add(timer);
        return null;
      };
      this.#sources.set(name, sources);
    }
    return sources;
  }

  fail(detail: string): void {
    if (this.failed) return;
    this.failed = true;
    this.#world.broken = true;
    this.#world.report("module", null, detail);
  }
}

/** The message, and the module's file and line. Without folders, so that the text is the same on every machine. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return `throws ${String(error)}`;
  const place = placeOf(error.stack ?? "");
  return place === null ? error.message : `${error.message} (${place})`;
}

const framePattern = /^\s+at (?:async )?(?:.*\()?(.*[/\\].*?):(\d+):\d+\)?$/;

/** The folder that holds `core`, `sim` and `runtime`, as stack traces write it. */
const ownRoot = (framesOf(new Error("here").stack ?? "")[0]?.[0] ?? "").replace(
  /([/\\][^/\\]+){3}$/,
  "",
);

/** The innermost frame that belongs to neither Patina nor a library, as `file:line`. */
export function placeOf(stack: string): string | null {
  const frame = framesOf(stack).find(([file]) => !isOwn(file) && !isLibrary(file));
  return frame === undefined ? null : shortPlace(frame);
}

/** The folder of the innermost frame that belongs to neither Patina nor a library. */
export function callersFolder(stack: string): string | undefined {
  const file = framesOf(stack).find(([one]) => !isOwn(one) && !isLibrary(one))?.[0];
  return file?.replaceAll("%20", " ").replace(/[/\\][^/\\]*$/, "");
}

/** As `placeOf`, but null if Patina itself made the call on the module's behalf. */
export function callerOf(stack: string): string | null {
  const frame = framesOf(stack).find(([file]) => isOwn(file) || !isLibrary(file));
  return frame === undefined || isOwn(frame[0]) ? null : shortPlace(frame);
}

/** Whether Patina itself made a call, rather than a module or a library. */
export function isOwnCall(stack: string): boolean {
  return isOwn(framesOf(stack)[0]?.[0] ?? "");
}

export function isOwnFile(url: string): boolean {
  return isOwn(url.replace(/^file:\/\//, ""));
}

export function isUsersFile(url: string): boolean {
  return !isOwnFile(url) && !isLibrary(url);
}

type Frame = readonly [file: string, line: string];

function framesOf(stack: string): Frame[] {
  return stack.split("\n").flatMap((line) => {
    const [, file, number = ""] = framePattern.exec(line) ?? [];
    return file === undefined ? [] : [[file.replace(/^file:\/\//, ""), number] as const];
  });
}

function isOwn(file: string): boolean {
  const inside = file.startsWith(ownRoot) ? file.slice(ownRoot.length) : "";
  return /^[/\\](core|sim|runtime|packaging)[/\\]/.test(inside);
}

function isLibrary(file: string): boolean {
  return /^node:|[/\\]node_modules[/\\]/.test(file);
}

function shortPlace([file, line]: Frame): string {
  return `${file.split(/[/\\]/).at(-1)}:${line}`;
}
