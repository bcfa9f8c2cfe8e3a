/** The files that `patina init` and `patina dev` write, and by which other commands find the node. */
import { statSync } from "node:fs";
import { dirname, join } from "node:path";
import { runningPid } from "../../node/pid-file.ts";
import type { ConfigFlags } from "./options.ts";

/** Lies beside a configuration file, and holds the token for that node. */
export const tokenFileName = "patina.token";

/** Holds the nodes of `patina dev`, in the working directory. */
export const devFolder = ".patina-dev";

export interface Project {
  readonly folder: string;
  /** The configuration of the first node of `patina dev`; null if the folder's `patina.toml` applies. */
  readonly devConfig: string | null;
}

/**
 * The nearest folder with a node, from `cwd` upwards. While `patina dev` is stopped, a `patina.toml` beside it takes
 * precedence. Null if there is none, or if the flags name a node.
 */
export function projectOf({ config, set }: ConfigFlags, cwd = process.cwd()): Project | null {
  if (config !== undefined || set !== undefined) return null;
  const isInEnvironment = "PATINA__API__ADDR" in process.env || "PATINA__DB__PATH" in process.env;
  for (let folder = cwd; ; folder = dirname(folder)) {
    const devConfig = join(folder, devFolder, "n1.toml");
    const [hasDev, hasOwn] = [devConfig, join(folder, "patina.toml")].map((file) =>
      isUsable(file, folder === cwd),
    );
    if (hasDev && (!hasOwn || isDevRunning(folder))) return { folder, devConfig };
    if (hasOwn) return { folder, devConfig: null };
    const runsWithoutFile = runningPid(join(folder, "state.db")) !== null;
    if (isInEnvironment || runsWithoutFile || folder === dirname(folder)) return null;
  }
}

export function isDevRunning(folder: string): boolean {
  return runningPid(join(folder, devFolder, "n1.db")) !== null;
}

/** Another user's file in a folder above, such as /tmp, must not decide where a token is sent or which modules are run. */
function isUsable(file: string, isInWorkingDirectory: boolean): boolean {
  try {
    const { uid } = statSync(file);
    return isInWorkingDirectory || uid === 0 || uid === (process.geteuid?.() ?? uid);
  } catch {
    return false;
  }
}

export const exampleTable = `CREATE TABLE notes (
  id   INTEGER PRIMARY KEY,
  body TEXT NOT NULL
);
`;
