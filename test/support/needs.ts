/**
 * Options for `test` and `describe` that skip them, with the reason, on a machine that lacks something:
 * `test("title", needs("haproxy"), () => …)`. `.ci/run` lists the reasons.
 */
import { accessSync, constants, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { TestOptions } from "vitest";

declare module "vitest" {
  interface TaskMeta {
    skipReason?: string;
  }
}

type Skip = Pick<TestOptions, "skip" | "meta">;

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** The path of a program on the PATH, or null. */
export function findProgram(name: string): string | null {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  return folders.map((folder) => join(folder, name)).find(isExecutable) ?? null;
}

/** @param reason null: the test runs. */
export function skipFor(reason: string | null): Skip {
  return reason === null ? {} : { skip: true, meta: { skipReason: reason } };
}

export function needs(...programs: readonly string[]): Skip {
  const missing = programs.filter((name) => findProgram(name) === null);
  return skipFor(missing.length === 0 ? null : `needs ${missing.join(", ")} on the PATH`);
}

export const needsLinux = skipFor(process.platform === "linux" ? null : "needs Linux");
export const needsUnix = skipFor(process.platform === "win32" ? "needs Unix" : null);
