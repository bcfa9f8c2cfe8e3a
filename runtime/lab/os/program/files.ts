/** Keeps Patina's source files, compiled once for all simulated threads, and resolves their imports. */
import { createRequire, isBuiltin } from "node:module";
import { dirname } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { ownEntry } from "../../../engine/config/user-module.ts";
import { copiedPackages, packageOf, sharedModules } from "../builtins/modules.ts";
import { compile, type Compiled } from "./compile.ts";

/** The built-in modules that differ from thread to thread. */
export const ofThread: RegExp = /^(node:)?(process|worker_threads|module)$/;

const files = new Map<string, ProgramFile>();

export function fileAt(url: string): ProgramFile {
  return getOrAdd(files, url, () => new ProgramFile(url));
}

export class ProgramFile {
  readonly meta: { readonly url: string; readonly filename: string; readonly dirname: string };
  readonly compiled: Compiled;
  readonly #imports = new Map<string, ProgramFile | null>();
  #isConstant: boolean | undefined;

  constructor(url: string) {
    const filename = fileURLToPath(url);
    this.meta = { url, filename, dirname: dirname(filename) };
    this.compiled = compile(url);
  }

  /** Whether one evaluation can serve all threads. */
  get isConstant(): boolean {
    if (this.#isConstant === undefined) {
      // A provisional answer, which ends the recursion if the file is in an import cycle.
      this.#isConstant = false;
      const isConstant = (name: string): boolean =>
        this.find(name)?.isConstant ?? !ofThread.test(name);
      this.#isConstant = this.compiled.importsOfConstant?.every(isConstant) ?? false;
    }
    return this.#isConstant;
  }

  /** The file that an import names; null for a built-in module or a shared package. */
  find(specifier: string): ProgramFile | null {
    if (!this.#imports.has(specifier)) this.#imports.set(specifier, this.#resolve(specifier));
    return this.#imports.get(specifier) ?? null;
  }

  #resolve(specifier: string): ProgramFile | null {
    const { url } = this.meta;
    if (isBuiltin(specifier) || specifier.endsWith(".json")) return null;
    if (/^\.\.?\/.*\.[jt]s$/.test(specifier)) return fileAt(new URL(specifier, url).href);
    const name = packageOf(specifier);
    const isCopied = copiedPackages.has(name) || (isOfPackage(url) && !sharedModules.has(name));
    const own = ownEntry(specifier);
    if (own === null && !isCopied) return null;
    return fileAt(own ?? pathToFileURL(createRequire(url).resolve(specifier)).href);
  }
}

/** Whether the file belongs to a dependency. Patina itself may be installed among them. */
function isOfPackage(url: string): boolean {
  const folderOf = (file: string): unknown => /^.*\/node_modules\/[^/]+/.exec(file)?.[0];
  return folderOf(url) !== undefined && folderOf(url) !== folderOf(import.meta.url);
}
