/** The files that one simulated thread has evaluated. As with real threads, no variable is shared with another. */
import { createRequire, isBuiltin } from "node:module";
import { dirname } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { ownEntry } from "../../../engine/config/user-module.ts";
import { cached } from "../../loader/program.ts";
import { globals } from "../builtins/globals.ts";
import { copiedPackages, packageOf, replacedModules, sharedModules } from "../builtins/modules.ts";
import { processOf } from "../builtins/process.ts";
import { notSimulated } from "../kernel/errors.ts";
import type { Thread } from "../kernel/thread.ts";
import { compile, type Exports, type FileBody, type FileHost } from "./compile.ts";

/** A file, as all threads know it. */
interface ProgramFile {
  readonly url: string;
  readonly meta: { readonly url: string; readonly filename: string; readonly dirname: string };
  readonly body: FileBody;
  /** By specifier. Null stands for what is not evaluated for each thread. */
  readonly imports: Map<string, ProgramFile | null>;
}

interface Evaluation {
  readonly exports: Exports;
  /** The `module` of a CommonJS file. */
  commonJs?: { exports: unknown };
  /** While the file is evaluated: the importers in a cycle with it. */
  waiting: ((exports: Exports) => void)[] | null;
  done?: Promise<void> | undefined;
}

const programFiles = new Map<string, ProgramFile>();
const sharedValues = new Map<string, unknown>();
const namespaces = new WeakMap<object, Exports>();

function fileAt(url: string): ProgramFile {
  return cached(programFiles, url, () => {
    const filename = fileURLToPath(url);
    const meta = { url, filename, dirname: dirname(filename) };
    return { url, meta, body: compile(url), imports: new Map() };
  });
}

function resolve(parent: string, specifier: string): ProgramFile | null {
  if (isBuiltin(specifier) || specifier.endsWith(".json")) return null;
  const isCopied =
    /^[./]/.test(specifier) ||
    copiedPackages.has(packageOf(specifier)) ||
    (isOfPackage(parent) && !sharedModules.has(packageOf(specifier)));
  const own = ownEntry(specifier);
  if (own === null && !isCopied) return null;
  return fileAt(own ?? pathToFileURL(createRequire(parent).resolve(specifier)).href);
}

/** Whether the file belongs to a dependency. Patina itself may be installed among them. */
function isOfPackage(url: string): boolean {
  const folderOf = (file: string): unknown => /^.*\/node_modules\/[^/]+/.exec(file)?.[0];
  return folderOf(url) !== undefined && folderOf(url) !== folderOf(import.meta.url);
}

function namespaceOf(value: object): Exports {
  if (!namespaces.has(value)) namespaces.set(value, { default: value, ...value });
  return namespaces.get(value) as Exports;
}

export class ThreadModules {
  readonly #thread: Thread;
  readonly #globals: object;
  readonly #own: Readonly<Record<string, object>>;
  readonly #evaluations = new Map<ProgramFile, Evaluation>();

  /** @param worker `parentPort` and `workerData`, unless it is the main thread */
  constructor(thread: Thread, worker?: object) {
    const process = processOf(thread, (name) => this.#external(import.meta.url, name));
    const own = { ...globals, process };
    const scope = new Proxy(own, {
      get: (target, key) => Reflect.get(key in target ? target : globalThis, key),
    });
    this.#thread = thread;
    this.#globals = { ...own, globalThis: scope };
    this.#own = {
      process,
      worker_threads: { ...replacedModules["worker_threads"], isMainThread: !worker, ...worker },
      module: {
        ...replacedModules["module"],
        createRequire: (from: string) => this.#requireFrom(from),
        registerHooks: () => ({ deregister() {} }),
      },
    };
  }

  import(url: string): Promise<Exports> {
    return this.#import(fileAt(url));
  }

  async #import(file: ProgramFile): Promise<Exports> {
    // The importer goes on first.
    await Promise.resolve();
    const { exports, done } = this.#evaluate(file);
    await done;
    return exports;
  }

  #evaluate(file: ProgramFile): Evaluation {
    const known = this.#evaluations.get(file);
    if (known !== undefined) return known;
    const evaluation: Evaluation = { exports: Object.create(null), waiting: [] };
    this.#evaluations.set(file, evaluation);
    try {
      evaluation.done = file.body(this.#hostOf(file, evaluation), this.#globals);
    } catch (error) {
      this.#evaluations.delete(file);
      throw error;
    }
    for (const bind of evaluation.waiting ?? []) bind(evaluation.exports);
    evaluation.waiting = null;
    return evaluation;
  }

  #hostOf({ url, meta, imports }: ProgramFile, evaluation: Evaluation): FileHost {
    const find = (name: string): ProgramFile | null => {
      if (!imports.has(name)) imports.set(name, resolve(url, name));
      return imports.get(name) ?? null;
    };
    const external = (name: string): Exports => namespaceOf(this.#external(url, name) as object);
    return {
      meta,
      export: (exports) => void Object.assign(evaluation.exports, exports),
      import: async (name) => {
        const file = find(name);
        return file === null ? external(name) : await this.#import(file);
      },
      link: (name, bind) => {
        const file = find(name);
        if (file === null) return bind(external(name));
        const { exports, waiting } = this.#evaluate(file);
        waiting?.push(bind);
        bind(exports);
      },
      commonJs: (body) => {
        const module = { exports: {} };
        const require = (name: string): unknown => this.#require(url, name, find(name));
        evaluation.commonJs = module;
        body.call(module.exports, module.exports, require, module, meta.filename, meta.dirname);
        Object.assign(evaluation.exports, module.exports, { default: module.exports });
      },
    };
  }

  /** @param from the URL of one of the program's files, or the path of a user's file on the simulated disk */
  #requireFrom(from: string): (specifier: string) => unknown {
    if (from.startsWith("file:")) return (name) => this.#require(from, name, resolve(from, name));
    return (path) => {
      const { href } = pathToFileURL(this.#thread.machine.disk.realPath(path));
      const file = fileAt(href);
      // It may change before the next start.
      programFiles.delete(href);
      return this.#require(href, path, file);
    };
  }

  #require(parent: string, specifier: string, file: ProgramFile | null): unknown {
    if (file === null) return this.#external(parent, specifier);
    const { commonJs, exports } = this.#evaluate(file);
    return commonJs === undefined ? exports : commonJs.exports;
  }

  #external(parent: string, specifier: string): unknown {
    const name = specifier.replace(/^node:/, "");
    if (name in this.#own || name in replacedModules)
      return this.#own[name] ?? replacedModules[name];
    if (!sharedModules.has(packageOf(name)) && !name.endsWith(".json")) notSimulated(specifier)();
    return cached(sharedValues, `${parent} ${name}`, () => createRequire(parent)(specifier));
  }
}

/** Call once before a simulation. PostgreSQL's parser is WebAssembly, which loads in real time. */
export async function loadSharedPackages(): Promise<void> {
  const parser = createRequire(import.meta.url)("libpg-query") as typeof import("libpg-query");
  await parser.loadModule();
}
