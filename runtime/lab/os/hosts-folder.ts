/** The real folder that holds the disks of a simulation's machines. */
import { mkdtempSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { join } from "node:path";
import { processExists } from "../../base/process/exists.ts";
import { fastFolder } from "../disk/fast-folder.ts";

/** Also removes the folders of interrupted runs. A run never yields to a signal handler, so it cannot clean up after a signal. */
export function makeHostsFolder(parent: string = fastFolder(2 ** 30)): string {
  for (const name of readdirSync(parent)) {
    const pid = /^patina-hosts-(\d+)-\w{6}$/.exec(name)?.[1];
    if (pid === undefined || processExists(Number(pid))) continue;
    try {
      rmSync(join(parent, name), { recursive: true, force: true });
    } catch {
      // It belongs to another user.
    }
  }
  // SQLite knows the real paths, so their length is kept the same in every run.
  const pid = String(process.pid).padStart(7, "0");
  return realpathSync(mkdtempSync(join(parent, `patina-hosts-${pid}-`)));
}
