#!/usr/bin/env node
/** The `patina` program. */
import { enableCompileCache } from "node:module";

// Type stripping and compilation take longer than a short run, so cache them per version of the code.
enableCompileCache();

// A reader that closes the pipe (`| head`) has read enough. Drop further output without an error.
for (const stream of [process.stdout, process.stderr]) {
  stream.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE") throw error;
  });
}

const { runCommandLine } = await import("./program.ts");
process.exitCode = await runCommandLine(process.argv.slice(2));
