/** The files that `patina init` and `patina dev` write, and by which other commands find the node. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { runningPid } from "../../node/pid-file.ts";
import type { ConfigFlags } from "./options.ts";

/** Lies beside a configuration file, and holds the token for that node. */
export const tokenFileName = "patina.token";

/** Holds the nodes of `patina dev`, in the working directory. */
export const devFolder = ".patina-dev";

/** The configuration of the first node of `patina dev`. While it is stopped, a `patina.toml` takes precedence. */
export function devConfigFile(): string | null {
  const file = join(devFolder, "n1.toml");
  if (!existsSync(file)) return null;
  return runningPid(join(devFolder, "n1.db")) !== null || !existsSync("patina.toml") ? file : null;
}

/** For commands that read the node's configuration themselves. */
export function orOfDev<Flags extends ConfigFlags>(flags: Flags): Flags {
  const config = flags.config === undefined && flags.set === undefined ? devConfigFile() : null;
  return config === null ? flags : { ...flags, config };
}

export const exampleTable = `CREATE TABLE notes (
  id   INTEGER PRIMARY KEY,
  body TEXT NOT NULL
);
`;
