/** Porcupine's verdicts on histories of agreement, under the model in `porcupine.go`. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import type { Operation } from "../../../packaging/exports/sim.ts";

/** @returns for each history "Ok", "Illegal" or "Unknown" */
export const askPorcupine = (histories: readonly Operation[][]): string[] =>
  execFileSync("go", ["run", join(import.meta.dirname, "porcupine.go")], {
    // That module has the dependency.
    cwd: join(import.meta.dirname, "../../../bench/check/porcupine"),
    input: JSON.stringify(histories),
    encoding: "utf8",
  })
    .trim()
    .split("\n");
