/** The files of a repository. All paths are from its root, with slashes; the root itself is ".". */
import { posix } from "node:path";

export class Tree {
  readonly files: ReadonlySet<string>;
  /** Gives an empty text for a deleted file. */
  readonly textOf: (path: string) => string;
  readonly #folders = new Map<string, string[]>();

  /** @param files includes the deleted ones, so that what still names them is found */
  constructor(files: Iterable<string>, textOf: (path: string) => string) {
    this.files = new Set(files);
    this.textOf = textOf;
    for (const file of this.files) {
      for (let folder = file; folder !== "."; ) {
        folder = posix.dirname(folder);
        if (!this.#folders.has(folder)) this.#folders.set(folder, []);
        this.#folders.get(folder)?.push(file);
      }
    }
  }

  /** The file itself, or all files below the folder. */
  at(path: string): readonly string[] {
    return this.files.has(path) ? [path] : (this.#folders.get(path) ?? []);
  }
}

export const isCode = (path: string): boolean => /\.([cm]?[jt]s|tsx)$/.test(path);
export const isTest = (path: string): boolean => /^test\/.*\.test\.ts$/.test(path);
