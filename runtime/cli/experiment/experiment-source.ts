/** Identifies the code that runs an experiment, so that its results can name it. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Source } from "../../../experiments/framework/results.ts";
import { programFolder } from "../../base/program-folder.ts";
import { programFingerprint } from "../common/version.ts";

/** The files that measurements depend on. Results and pages are left out, since a run rewrites them. */
const sources = ["core/*.ts", "sim/*.ts", "runtime/*.ts", "experiments/*.ts", "package-lock.json"];

export function programSource(): Source {
  return { patina: programFingerprint(), ...commitOf(programFolder) };
}

/** Empty unless `folder` is the root of a clone that Git can read. */
export function commitOf(folder: string): Pick<Source, "commit" | "modified"> {
  // An installed package often lies inside its user's repository, whose commit says nothing of Patina.
  if (!existsSync(join(folder, ".git"))) return {};
  const git = (...words: string[]): string =>
    execFileSync("git", words, { cwd: folder, encoding: "utf8", stdio: "pipe" }).trim();
  try {
    const commit = git("rev-parse", "HEAD");
    // Without locks, since the shards of a job array may share one clone.
    const changes = git("--no-optional-locks", "status", "--porcelain", "--", ...sources);
    return changes === "" ? { commit } : { commit, modified: true };
  } catch {
    return {};
  }
}
