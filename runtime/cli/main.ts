#!/usr/bin/env node
/** The `patina` program. */
import { enableCompileCache } from "node:module";
import { compileCacheFolder } from "../base/process/compile-cache.ts";
import { hideTokenByTitle, takeArguments } from "../base/process/hidden-token.ts";

// Type stripping and compilation take longer than a short run, so cache them per version of the code.
const cache = compileCacheFolder(process.env);
if (cache !== undefined) enableCompileCache(cache);

const isNode = process.argv[2] === "agent";
// This replaces the process, so whatever was loaded before is loaded twice.
if (isNode) (await import("../base/process/v8-options.ts")).limitMemory();
const args = takeArguments();
if (!isNode) hideTokenByTitle(args);

// A reader that closes the pipe (`| head`) has read enough. Drop further output without an error.
for (const stream of [process.stdout, process.stderr]) {
  stream.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE") throw error;
  });
}

// Node.js 24 warns that `node:sqlite` is experimental, which a user can do nothing about.
const printers = process.listeners("warning");
process.removeAllListeners("warning").on("warning", (warning) => {
  if (warning.name !== "ExperimentalWarning") for (const print of printers) print(warning);
});

const { runCommandLine } = isNode
  ? await import("./agent/program.ts")
  : await import("./program.ts");
process.exitCode = await runCommandLine(args);
