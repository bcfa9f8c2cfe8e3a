/** Saves the disks of simulated hosts in a folder, and gives them to the hosts of a later simulation. */
import { cpSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";

/** By path. A node tells its files from copies by their inode numbers, and ages some of them by their times. */
type Inodes = Record<string, { readonly number: number; readonly modifiedMs: number }>;

/** The host's node must have stopped. */
export function saveDisk({ name, machine: { disk } }: WholeHost, folder: string): void {
  const inodes: Inodes = {};
  // The others, such as `/proc`, do not outlast a boot.
  const kept = globSync("{etc,mnt,root,home,var}", { cwd: disk.folder });
  for (const top of kept) cpSync(disk.realPath(top), join(folder, name, top), { recursive: true });
  for (const path of globSync("**/*", { cwd: join(folder, name) }).sort()) {
    const { number, modifiedMs } = disk.inodeOf(disk.realPath(path));
    inodes[path] = { number, modifiedMs };
  }
  writeFileSync(join(folder, `${name}.inodes.json`), JSON.stringify(inodes));
}

/** The node then finds its own files, as after an upgrade, and not copies of them. */
export function loadDisk({ name, machine: { disk } }: WholeHost, folder: string): void {
  cpSync(join(folder, name), disk.folder, { recursive: true });
  const inodes = JSON.parse(readFileSync(join(folder, `${name}.inodes.json`), "utf8")) as Inodes;
  for (const [path, inode] of Object.entries(inodes))
    Object.assign(disk.inodeOf(disk.realPath(path)), inode);
}
