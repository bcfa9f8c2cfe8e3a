/** Builds the `process` and the `console` that a user's program sees on a simulated machine. */
import { Console } from "node:console";
import type { EventEmitter } from "node:events";
import { format, parseEnv } from "node:util";
import { performance } from "../builtins/clocks.ts";
import { fs } from "../builtins/fs.ts";
import { processOf, residentBytes } from "../builtins/process.ts";
import { requireFunction } from "../kernel/errors.ts";
import type { Thread } from "../kernel/thread.ts";
import { nextTick } from "../kernel/turns.ts";
import { type Call, type Members, refuseOthers } from "./surface.ts";

export type ProcessObject = EventEmitter & Members;

/** The real process has these only if it was forked, as by a test runner, or has run CommonJS. */
const absent = {
  channel: undefined,
  connected: undefined,
  disconnect: undefined,
  mainModule: undefined,
};

export function userProcess(thread: Thread, builtin: (name: string) => unknown): ProcessObject {
  const own = processOf(thread, builtin) as ProcessObject;
  const halt = own["exit"] as Call;
  let isExiting = false;
  Object.assign(own, absent, {
    [Symbol.toStringTag]: "process",
    allowedNodeEnvironmentFlags: process.allowedNodeEnvironmentFlags,
    argv0: "node",
    config: process.config,
    domain: null,
    features: process.features,
    ppid: 1,
    release: process.release,
    sourceMapsEnabled: false,
    title: "node",
    availableMemory: () => 64 * residentBytes,
    getegid: () => 0,
    getgroups: () => [0],
    hasUncaughtExceptionCaptureCallback: () => false,
    setSourceMapsEnabled() {},
    ref: (target?: Members) => void target?.["ref"]?.(),
    unref: (target?: Members) => void target?.["unref"]?.(),
    abort(): void {
      thread.process.kill("SIGABRT");
      halt();
    },
    exit(code: unknown = own["exitCode"]): void {
      own["exitCode"] = code;
      if (!isExiting) {
        isExiting = true;
        own.emit("exit", Number(code ?? 0));
      }
      halt(Number(own["exitCode"] ?? 0) & 255);
    },
    nextTick(callback: Call, ...args: unknown[]): void {
      requireFunction(callback);
      nextTick(callback, ...args);
    },
    emitWarning(warning: string | Error, kind?: string | Members, code?: string): void {
      const { type = "Warning", ...rest } = typeof kind === "object" ? kind : { type: kind, code };
      const name = typeof type === "string" ? type : "Warning";
      const error =
        typeof warning === "string" ? Object.assign(new Error(warning), { name }, rest) : warning;
      nextTick(() => {
        fs.writeSync(2, `(node:${thread.process.pid}) ${String(error)}\n`);
        own.emit("warning", error);
      });
    },
    loadEnvFile(path = ".env"): void {
      const text = (builtin("fs") as Members)["readFileSync"](path, "utf8");
      for (const [name, value] of Object.entries(parseEnv(text))) own["env"][name] ??= value;
    },
  });
  // As in Node.js, the environment holds only strings.
  own["env"] = new Proxy(own["env"], {
    set: (env, name, value) => Reflect.set(env, name, String(value)),
  });
  Reflect.deleteProperty(own, "execve");
  return refuseOthers(own, process, "process");
}

export function userConsole({ stdout, stderr }: ProcessObject): object {
  const own = new Console({ stdout, stderr, colorMode: false, ignoreErrors: false });
  const startedMs = new Map<string, number>();
  const timeLog = (label = "default", ...rest: unknown[]): void => {
    const ms = performance.now() - (startedMs.get(label) ?? NaN);
    own.log(format("%s: %sms", label, ms.toFixed(3), ...rest));
  };
  // Without an inspector these do nothing in Node.js either.
  const inspectors = { profile() {}, profileEnd() {}, timeStamp() {} };
  Object.assign(own, inspectors, {
    Console,
    createTask: () => ({ run: (work: Call) => work() }),
    time: (label = "default") => void startedMs.set(label, performance.now()),
    timeLog,
    timeEnd(label = "default"): void {
      timeLog(label);
      startedMs.delete(label);
    },
  });
  return refuseOthers(own, process.getBuiltinModule("node:console"), "console");
}
