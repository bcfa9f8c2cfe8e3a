/**
 * Keeps a simulated program that was given as a function from reaching the real machine through something made before the run,
 * such as a client. The redirections of `routes.ts` miss such calls, so these guards sit where Node.js performs real I/O.
 */
import { createHook } from "node:async_hooks";
import { ChildProcess } from "node:child_process";
import { Socket as UdpSocket } from "node:dgram";
import { createRequire } from "node:module";
import { Server, Socket } from "node:net";
import { refusal } from "../kernel/errors.ts";
import { nextTick } from "../kernel/turns.ts";
import type { Call, Members } from "../user/surface.ts";
import { isOnBehalfOfProgram } from "./callers.ts";
import { hasEscaped, runningClosure } from "./closure.ts";

const remedy = "make clients and servers within the function, or make the program a file";
export const escapeRemedy = "the function has awaited something real; make the program a file";

/** Node.js's types of resources that call back in real time, and that nothing below prevents. */
const realResources = /^(Timeout|Immediate|GETADDRINFOREQWRAP|QUERYWRAP|WORKER)$/;

export function guardRealCalls(): void {
  guard(Socket.prototype, ["connect"], "a real connection");
  guard(Server.prototype, ["listen"], "a real server");
  guard(UdpSocket.prototype, ["bind", "connect", "send"], "a real UDP socket");
  guard(ChildProcess.prototype, ["spawn"], "a real process");
  // Only `process.binding` gives access to the layer beneath the synchronous functions. It is deprecated (DEP0111).
  const binding = (name: string): Members => (process as Members)["binding"](name);
  guard(binding("spawn_sync"), ["spawn"], "a real process");
  const files = binding("fs");
  const calls = Object.keys(files).filter(
    (key) => /^[a-z]/.test(key) && typeof files[key] === "function",
  );
  guard(files, calls, "a real file", isOnBehalfOfProgram);
  for (const [path, addon] of Object.entries(createRequire(import.meta.url).cache))
    if (/better-sqlite3.*\.node$/.test(path))
      guard(addon?.exports, ["Database"], "the real better-sqlite3");
}

/** @param isMeant whether this call is the program's; by default all are */
function guard(
  owner: Members,
  keys: readonly string[],
  what: string,
  isMeant: (callee: Call) => boolean = () => true,
): void {
  const check = (callee: Call): void => {
    const isRunning = runningClosure() !== undefined;
    if ((isRunning || hasEscaped()) && isMeant(callee))
      throw refusal(what, isRunning ? remedy : escapeRemedy);
  };
  function apply(real: Call, self: unknown, args: unknown[]): unknown {
    check(apply);
    return Reflect.apply(real, self, args);
  }
  function construct(real: Call, args: unknown[]): object {
    check(construct);
    return Reflect.construct(real, args);
  }
  for (const key of keys) owner[key] = new Proxy(owner[key], { apply, construct });
}

function init(_id: number, type: string): void {
  if (!realResources.test(type) || runningClosure() === undefined) return;
  if (!isOnBehalfOfProgram(init)) return;
  const error = refusal(/^(Timeout|Immediate)/.test(type) ? "a real timer" : "real I/O", remedy);
  // An exception from a hook would end the real process.
  nextTick(() => {
    throw error;
  });
}

const hook = createHook({ init, trackPromises: false } as object);
let watches = 0;

/** Crashes such a program if it starts a real timer. Watching slows all timers. @returns a function that ends the watch */
export function watchRealResources(): () => void {
  if (watches++ === 0) hook.enable();
  return () => void (--watches === 0 && hook.disable());
}
