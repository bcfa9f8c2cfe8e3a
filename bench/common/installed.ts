import { spawnSync } from "node:child_process";

/** Whether a program is on the PATH. */
export function has(program: string): boolean {
  return spawnSync(program, ["--version"]).error === undefined;
}
