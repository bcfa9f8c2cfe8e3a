/** Simulates Node.js for one process of a user's program: its globals, its modules, and how it begins and ends. */
import { isBuiltin } from "node:module";
import { inspect } from "node:util";
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { ambient, type Sources } from "../../../../sim/protocol/ambient.ts";
import { costs } from "../kernel/costs.ts";
import type { EventLoop, Thread } from "../kernel/thread.ts";
import { nextTick } from "../kernel/turns.ts";
import { userGlobals } from "./globals.ts";
import { replaceIntrinsics, restoreIntrinsics } from "./intrinsics.ts";
import { Loader } from "./loader.ts";
import { makeModule } from "./modules.ts";
import { type ProcessObject, userProcess } from "./process.ts";
import { resolveMain } from "./resolve.ts";
import type { Members } from "./surface.ts";

/** Node.js's exit codes. */
const [uncaughtCode, failedHandlerCode, unsettledCode] = [1, 7, 13];

/** Undefined unless the thread is that of a user's program. */
export function nodeJsOf(thread: Thread): NodeJs | undefined {
  return thread.loop instanceof NodeJs ? thread.loop : undefined;
}

export class NodeJs implements EventLoop {
  /** The process's `globalThis`. Read its members only while the thread is running. */
  readonly globals: Members;
  readonly loader: Loader;
  /** Set if the program was given as a function rather than a file. See `../closures/sources.ts`. */
  sources: Sources | null = null;
  readonly #thread: Thread;
  readonly #process: ProcessObject;
  readonly #main: string | (() => unknown);
  readonly #modules = new Map<string, unknown>();
  #isSettled = false;
  #outerSources: Sources | null = null;
  #realExitCode: typeof process.exitCode;

  /** @throws if there is no such file */
  constructor(thread: Thread, main: URL | (() => unknown)) {
    this.#thread = thread;
    this.#main = main instanceof URL ? resolveMain(main) : main;
    this.#process = userProcess(thread, (name) =>
      isBuiltin(name) ? this.builtin(name) : undefined,
    );
    this.globals = userGlobals(this.#process, this.builtin);
    this.loader = new Loader(
      this.globals,
      this.builtin,
      typeof this.#main === "string" ? this.#main : null,
    );
  }

  /** The process's own copy of a built-in module. @throws if it is not simulated */
  readonly builtin = (specifier: string): Members => {
    const name = specifier.replace(/^node:/, "");
    return getOrAdd(this.#modules, name, () => makeModule(name, this)) as Members;
  };

  start(): void {
    const [thread, main] = [this.#thread, this.#main];
    const run = async (): Promise<void> => {
      try {
        await (typeof main === "string" ? this.loader.import(main) : main());
      } catch (error) {
        nextTick(() => {
          throw error;
        });
      }
      this.#isSettled = true;
    };
    thread.loop = this;
    thread.uncaught = (error, promise) => this.#uncaught(error, promise);
    thread.post(() => void run(), costs.processStartUs);
  }

  enter(): void {
    replaceIntrinsics(this.globals, typeof this.#main === "string");
    this.#realExitCode = process.exitCode;
    [this.#outerSources, ambient.sources] = [ambient.sources, this.sources];
  }

  leave(): void {
    // A program given as a function sets `exitCode` on the real `process`, since that member cannot be redirected.
    if (process.exitCode !== this.#realExitCode) {
      this.#process["exitCode"] = process.exitCode;
      process.exitCode = this.#realExitCode;
    }
    ambient.sources = this.#outerSources;
    restoreIntrinsics();
  }

  beforeExit(): void {
    this.#process.emit("beforeExit", this.#process["exitCode"] ?? 0);
  }

  exit(): void {
    if (!this.#isSettled) {
      const text = "Warning: the program awaits a promise that nothing can settle\n";
      this.#thread.process.options.print(2, text);
      this.#process["exitCode"] ??= unsettledCode;
    }
    this.#process["exit"]();
  }

  #uncaught(error: unknown, promise?: Promise<unknown>): void {
    const process = this.#process;
    if (promise !== undefined && process.listenerCount("unhandledRejection") > 0)
      return nextTick(() => process.emit("unhandledRejection", error, promise));
    const origin = promise === undefined ? "uncaughtException" : "unhandledRejection";
    try {
      process.emit("uncaughtExceptionMonitor", error, origin);
      if (process.emit("uncaughtException", error, origin)) return;
      process["exitCode"] = uncaughtCode;
      process.emit("exit", uncaughtCode);
      this.#crash(error, uncaughtCode);
    } catch (another) {
      this.#crash(another, failedHandlerCode);
    }
  }

  #crash(error: unknown, code: number): void {
    if (!this.#thread.hasHalted) this.#thread.process.crash(error, inspect(error), code);
  }
}
