#!/usr/bin/env node
/** The `patina` program. */
import { enableCompileCache } from "node:module";

// Type stripping and compilation take longer than a short run, so cache them per version of the code.
enableCompileCache();

// This replaces the process, so whatever was loaded before is loaded twice.
if (process.argv[2] === "agent") (await import("../base/process/v8-options.ts")).limitMemory();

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

const { runCommandLine } = await import("./program.ts");
process.exitCode = await runCommandLine(process.argv.slice(2));
