/** A backup target that stores manifests and packs of blocks in a folder, which may be mounted from another machine. */
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, open, readdir, readFile, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { writeGently } from "../store/file/gentle-sync.ts";
import { syncFolder } from "../store/file/sync.ts";
import { BackupError, isNameOf, type Shelf, type Stored, type Target, timeOf } from "./target.ts";
import { closeToOthers, copyAccess, copyOwner } from "../store/copies/backup-access.ts";
import { closedFolderMode } from "../store/file/private-files.ts";

export class FolderTarget implements Target {
  readonly place: string;
  /** The path of the database file, whose permissions new files get. */
  readonly #database: string | null;

  /** @param path must already exist: a missing folder may mean that its disk is not mounted. */
  constructor(path: string, database: string | null = null) {
    this.#database = database;
    this.place = path;
  }

  async list(shelf: Shelf): Promise<readonly Stored[]> {
    return this.#explained("read", async () => {
      // The folder itself must exist.
      const shelves = await readdir(this.place);
      if (!shelves.includes(shelf)) return [];
      const names = await readdir(join(this.place, shelf));
      const stored: Stored[] = [];
      for (const name of names.filter((one) => isNameOf(shelf, one))) {
        const bytes = await sizeOf(join(this.place, shelf, name));
        if (bytes !== null) stored.push({ name, bytes });
      }
      return stored;
    });
  }

  async read(shelf: Shelf, name: string, from: number, length: number): Promise<Buffer> {
    return this.#explained(`read ${shelf}/${name} of`, async () => {
      const file = await open(join(this.place, shelf, name), "r");
      try {
        const { size } = await file.stat();
        const bytes = Buffer.alloc(Math.max(0, Math.min(length, size - from)));
        let at = 0;
        while (at < bytes.length) {
          const { bytesRead } = await file.read(bytes, at, bytes.length - at, from + at);
          if (bytesRead === 0) break;
          at += bytesRead;
        }
        return bytes.subarray(0, at);
      } finally {
        await file.close();
      }
    });
  }

  async write(shelf: Shelf, name: string, bytes: Buffer): Promise<void> {
    await this.#explained("write to", async () => {
      const folder = await this.#folderOf(shelf);
      // Write in a private folder, so that nobody can open the file before its permissions are set.
      const staging = await mkdtemp(join(folder, `.${name}.`));
      const partial = join(staging, name);
      try {
        if (this.#database !== null) copyOwner(this.#database, staging);
        writeGently(partial, bytes);
        if (this.#database !== null) copyAccess(this.#database, partial);
        await rename(partial, join(folder, name));
        syncFolder(folder);
      } finally {
        await rm(staging, { recursive: true, force: true }).catch(() => {});
      }
    });
  }

  async adopt(shelf: Shelf, name: string, file: string): Promise<void> {
    const isMoved = await this.#explained("write to", async () => {
      const folder = await this.#folderOf(shelf);
      if (this.#database !== null) copyAccess(this.#database, file);
      try {
        await rename(file, join(folder, name));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "EXDEV") return false;
        throw error;
      }
      syncFolder(folder);
      return true;
    });
    // The file is on another file system, so it is copied.
    if (!isMoved) await this.write(shelf, name, await readFile(file));
  }

  async remove(shelf: Shelf, name: string): Promise<void> {
    await this.#explained("remove from", async () => {
      const folder = join(this.place, shelf);
      await rm(join(folder, name), { force: true });
      // A backup must not come back after a power loss, since its packs are removed next.
      if (shelf === "backups" && existsSync(folder)) syncFolder(folder);
    });
  }

  async removeUnfinished(beforeMs: number): Promise<void> {
    await this.#explained("remove from", async () => {
      for (const shelf of await readdir(this.place)) {
        if (shelf !== "backups" && shelf !== "packs") continue;
        for (const entry of await readdir(join(this.place, shelf))) {
          const [, name = ""] = /^\.(.+)\.\w{6}$/.exec(entry) ?? [];
          if (!isNameOf(shelf, name) || timeOf(name) >= beforeMs) continue;
          await rm(join(this.place, shelf, entry), { recursive: true, force: true });
        }
      }
    });
  }

  async #folderOf(shelf: Shelf): Promise<string> {
    await readdir(this.place);
    const folder = join(this.place, shelf);
    const created = await mkdir(folder, { recursive: true, mode: closedFolderMode });
    // A new backup shares packs with older ones, whose modes may be wider.
    if (created === undefined) closeToOthers(folder);
    else if (this.#database !== null) copyOwner(this.#database, folder);
    // Also if the folder was there: the process that made it may have been killed.
    syncFolder(this.place);
    return folder;
  }

  async #explained<T>(what: string, act: () => Promise<T>): Promise<T> {
    try {
      return await act();
    } catch (error) {
      const { code = "", message } = error as NodeJS.ErrnoException;
      const remedy = remedies[code] ?? (code || message);
      const kind = code === "ENOENT" ? "missing" : "failed";
      throw new BackupError(kind, `cannot ${what} ${this.place}: ${remedy}`);
    }
  }
}

const remedies: Readonly<Record<string, string>> = {
  ENOENT: "the folder does not exist; create it, or mount its disk",
  ENOTDIR: "not a folder",
  EACCES: "permission denied; give the node's user access to the folder",
  EPERM: "permission denied; give the node's user access to the folder",
  EROFS:
    "the file system is read-only; under systemd, add the folder to ReadWritePaths= of the unit",
  ENOSPC: "the disk is full; free some space",
  EDQUOT: "disk quota exceeded; free some space",
};

async function sizeOf(path: string): Promise<number | null> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    // Retention has removed the file since it was listed.
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}
