/** Simulates the functions of `node:fs` that change folders. They take real paths, and tell the simulated disk of each change. */
import real from "node:fs";
import { dirname, join, resolve } from "node:path";
import { systemError } from "../kernel/errors.ts";
import { running } from "../kernel/thread.ts";
import { copyFile } from "./fs-content.ts";

function entryAt(path: string): real.Stats | undefined {
  return real.lstatSync(path, { throwIfNoEntry: false });
}

/** @returns with `recursive`, the first folder that was made */
export function mkdir(path: string, options?: real.MakeDirectoryOptions): string | undefined {
  const missing: string[] = [];
  for (let at = path; !real.existsSync(at); at = dirname(at)) missing.unshift(at);
  const first = real.mkdirSync(path, options);
  for (const made of missing) running().machine.disk.created(made);
  return first;
}

export function mkdtemp(prefix: string): string {
  const path = prefix + running().rng.uint32().toString(36).padStart(6, "0").slice(-6);
  mkdir(path, { mode: 0o700 });
  return path;
}

export function link(from: string, to: string): void {
  real.linkSync(from, to);
  running().machine.disk.folders.created(to);
}

/** @param target as the program has given it. The link gets a real path, so that it cannot lead out of the machine */
export function symlink(target: string, path: string): void {
  const { disk } = running().machine;
  real.symlinkSync(disk.realPath(resolve(disk.hideFolder(dirname(path)) || "/", target)), path);
  disk.folders.created(path);
}

export function rename(from: string, to: string): void {
  running().machine.disk.folders.rename(from, to);
}

// Where a removal must fail, the real function is called, so that it throws the proper error.

export function unlink(path: string): void {
  if (entryAt(path)?.isDirectory() !== false) real.unlinkSync(path);
  else running().machine.disk.folders.remove(path);
}

export function rmdir(path: string): void {
  if (entryAt(path)?.isDirectory() !== true || real.readdirSync(path).length > 0)
    real.rmdirSync(path);
  else running().machine.disk.folders.remove(path);
}

export function rm(path: string, options?: real.RmOptions): void {
  const entry = entryAt(path);
  if (entry === undefined || (entry.isDirectory() && options?.recursive !== true))
    real.rmSync(path, options);
  else running().machine.disk.folders.remove(path);
}

export function cp(from: string, to: string, options: real.CopySyncOptions = {}): void {
  const { disk } = running().machine;
  const { filter, force = true, errorOnExist = false, recursive = false } = options;
  if (filter?.(disk.hideFolder(from), disk.hideFolder(to)) === false) return;
  if (real.statSync(from).isDirectory()) {
    if (!recursive) throw systemError("ERR_FS_EISDIR", "cp", `${from} is a directory`);
    const names = real.readdirSync(from);
    mkdir(to, { recursive: true });
    for (const name of names) cp(join(from, name), join(to, name), options);
  } else if (force || !real.existsSync(to)) {
    mkdir(dirname(to), { recursive: true });
    copyFile(from, to);
  } else if (errorOnExist) throw systemError("ERR_FS_CP_EEXIST", "cp", `${to} already exists`);
}
