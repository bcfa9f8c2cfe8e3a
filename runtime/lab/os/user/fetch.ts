/**
 * Gives a user's simulated program `fetch`, `WebSocket` and their classes. Node.js's own bundle of undici is evaluated for each
 * process that uses one of them, and gets that process's simulated sockets and timers.
 */
import { refusal } from "../kernel/errors.ts";
import { compileScript, type CommonJsFile } from "./compile.ts";
import type { Members } from "./surface.ts";

const id = "internal/deps/undici/undici";

export const undiciGlobals: readonly string[] = [
  "CloseEvent",
  "ErrorEvent",
  "EventSource",
  "FormData",
  "Headers",
  "MessageEvent",
  "Request",
  "Response",
  "WebSocket",
];

let compiled: CommonJsFile | undefined;

function undiciSource(): string {
  // The only way to the source of Node.js's own modules. Its documentation deprecates it (DEP0111).
  const source: unknown = (process as Members)["binding"]?.("natives")[id];
  if (typeof source === "string") return source;
  throw refusal(`fetch of Node.js ${process.versions.node}`, "use Node.js 24 or 26");
}

export function loadUndici(globals: object, builtin: (name: string) => unknown): Members {
  compiled ??= compileScript(undiciSource(), `node:${id}`);
  const module = { exports: {} };
  compiled.bind(globals, {})(module.exports, builtin, module);
  return module.exports;
}
