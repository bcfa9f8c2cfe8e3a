/** The folder of a demo's nodes and their logs. */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { NodeStartError } from "../../lab/cluster/node-process.ts";
import { WaitTimeout } from "../../lab/cluster/until.ts";
import { runningPid } from "../../node/pid-file.ts";
import { CliError, exitCodes, orUsageError, usageError } from "../common/exit-codes.ts";

/** A file that marks a folder as a demo's, so that no other folder is ever removed. */
const markerName = "patina-demo";

/** Creates the folder, or empties that of an earlier demo. @throws CliError */
export function prepareFolder(dir: string): void {
  const marker = join(dir, markerName);
  if (existsSync(dir)) {
    if (!existsSync(marker) && readdirSync(dir).length > 0) {
      throw usageError(
        `--dir: ${dir} was not created by a demo; choose another folder, or move it away`,
      );
    }
    for (const name of readdirSync(dir).filter((file) => file.endsWith(".pid"))) {
      const pid = runningPid(join(dir, name.slice(0, -".pid".length)));
      if (pid === null) continue;
      throw usageError(
        `--dir: a node of another demo is still running there (process ${pid}); stop it, ` +
          "or choose another folder",
      );
    }
    rmSync(dir, { recursive: true });
  }
  createFolder(dir);
  writeFileSync(marker, "The nodes of `patina demo`. The next demo with this folder removes it.\n");
  writeFileSync(join(dir, ".gitignore"), "*\n");
}

export function createFolder(dir: string): void {
  orUsageError(`--dir: cannot create ${dir}`, () => mkdirSync(dir, { recursive: true }));
}

/** Gives a failure of the nodes in `dir` its message and exit code. */
export function demoError(error: unknown, dir: string): unknown {
  if (error instanceof NodeStartError)
    return new CliError(exitCodes.failure, `node ${error.node} did not start: ${error.message}`);
  if (error instanceof WaitTimeout)
    return new CliError(exitCodes.timeout, `${error.message}; the logs are in ${dir}`);
  return error;
}
