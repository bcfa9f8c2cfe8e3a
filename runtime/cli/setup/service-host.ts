/** Runs the programs through which `patina setup` inspects and changes its host. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { manualFolder } from "../common/version.ts";

/** Where a unit looks for programs (systemd.exec(5)). */
export const servicePath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin";

/** Null if the program is missing or fails. */
export function outputOf(program: string, ...args: readonly string[]): string | null {
  const { status, stdout } = spawnSync(program, args, {
    encoding: "utf8",
    env: { PATH: servicePath },
  });
  return status === 0 ? stdout.trim() : null;
}

/**
 * Takes steps of `packaging/host/service.sh`, which start the unit of the given name.
 * @returns null, or after a failure the end of that unit's log, as text to append to a message
 */
export function startUnit(
  name: string,
  steps: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): string | null {
  const since = `--since=@${Math.floor(Date.now() / 1000)}`;
  if (takeSteps(steps, variables)) return null;
  const log = outputOf("journalctl", "--output=cat", "--lines=3", since, `--identifier=${name}`);
  return log ? `. Its log ends with:\n${log}` : "";
}

/** @returns whether all the steps of `packaging/host/service.sh` have succeeded */
export function takeSteps(
  steps: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): boolean {
  const script = join(manualFolder(), "../packaging/host/service.sh");
  const env = { ...process.env, ...variables };
  return spawnSync("sh", [script, ...steps], { env, stdio: ["ignore", 2, 2] }).status === 0;
}
