/**
 * Loads Patina's own modules for one simulated thread. As with real threads, no variable is shared with another. A file without
 * state is evaluated only once, and its imports are pointed at a thread's own files whenever that thread runs.
 */
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { memoizeWeakly } from "../../../../core/base/memoize.ts";
import { globals } from "../builtins/globals.ts";
import { packageOf, replacedModules, sharedModules } from "../builtins/modules.ts";
import { processOf } from "../builtins/process.ts";
import { notSimulated } from "../kernel/errors.ts";
import type { Thread } from "../kernel/thread.ts";
import type { Exports, FileHost } from "./compile.ts";
import { fileAt, ofThread, ProgramFile } from "./files.ts";

type Bind = (exports: Exports) => void;

/** One import of a file. */
interface Link {
  readonly specifier: string;
  readonly bind: Bind;
  /** The exports that the importing file's variables now point at. */
  bound: Exports | null;
}

interface Evaluation {
  readonly exports: Exports;
  readonly links: Link[];
  /** The `module` of a CommonJS file. */
  commonJs?: { exports: unknown };
  /** The importers in a cycle with the file, which are bound again when its exports are complete. Null once it is evaluated. */
  waiting: Bind[] | null;
  done?: Promise<void> | undefined;
}

const constants = new WeakMap<ProgramFile, Evaluation>();
const sharedValues = new Map<string, unknown>();
const namespaceOf = memoizeWeakly((value: object): Exports => ({ default: value, ...value }));

export class ThreadModules {
  /** The modules of the thread that is running. */
  static #entered: ThreadModules;

  readonly #thread: Thread;
  readonly #sharesFiles: boolean;
  readonly #globals: object;
  readonly #own: Readonly<Record<string, object>>;
  readonly #evaluations = new Map<ProgramFile, Evaluation>();
  /** The imports by which shared files refer to this thread's own modules. They are rebound whenever this thread runs. */
  readonly #bindings: { readonly link: Link; readonly exports: Exports }[] = [];

  /** Call while the thread is running. @param worker `parentPort` and `workerData`, unless it is the main thread */
  constructor(thread: Thread, sharesFiles: boolean, worker?: object) {
    const process = processOf(thread, (name) => this.#external(import.meta.url, name));
    const own = { ...globals, process };
    const scope = new Proxy(own, {
      get: (target, key) => Reflect.get(key in target ? target : globalThis, key),
    });
    this.#thread = thread;
    this.#sharesFiles = sharesFiles;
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
    thread.beforeTurn = () => this.#enter();
    this.#enter();
  }

  async import(file: ProgramFile): Promise<Exports> {
    // As with a real `import()`, the caller continues before the file is evaluated.
    await Promise.resolve();
    const { exports, done } = this.#evaluate(file);
    await done;
    return exports;
  }

  #enter(): void {
    if (ThreadModules.#entered === this) return;
    ThreadModules.#entered = this;
    for (const { link, exports } of this.#bindings)
      if (link.bound !== exports) link.bind((link.bound = exports));
  }

  #isShared(file: ProgramFile): boolean {
    return this.#sharesFiles && file.isConstant;
  }

  #evaluate(file: ProgramFile): Evaluation {
    const known = this.#evaluations.get(file);
    if (known !== undefined) return known;
    const shared = this.#isShared(file) ? constants.get(file) : undefined;
    if (shared === undefined) return this.#run(file);
    this.#evaluations.set(file, shared);
    for (const link of shared.links) this.#link(file, link);
    return shared;
  }

  #run(file: ProgramFile): Evaluation {
    const evaluation: Evaluation = { exports: {}, links: [], waiting: [] };
    const scope = this.#isShared(file) ? globals : this.#globals;
    this.#evaluations.set(file, evaluation);
    try {
      evaluation.done = file.compiled.body(ThreadModules.#hostOf(file, evaluation), scope);
    } catch (error) {
      this.#evaluations.delete(file);
      throw error;
    }
    for (const bind of evaluation.waiting ?? []) bind(evaluation.exports);
    evaluation.waiting = null;
    if (this.#isShared(file)) constants.set(file, evaluation);
    return evaluation;
  }

  #link(importer: ProgramFile, link: Link): void {
    const { specifier, bind } = link;
    const file = importer.find(specifier);
    const evaluation = file && this.#evaluate(file);
    const exports = evaluation?.exports ?? this.#namespace(importer, specifier);
    evaluation?.waiting?.push(bind);
    bind((link.bound = exports));
    const isOwn = file === null ? ofThread.test(specifier) : !file.isConstant;
    if (isOwn && this.#isShared(importer)) this.#bindings.push({ link, exports });
  }

  /** Static, since a shared file outlives the thread that has evaluated it. */
  static #hostOf(file: ProgramFile, evaluation: Evaluation): FileHost {
    const { meta } = file;
    return {
      meta,
      export: (exports) => void Object.assign(evaluation.exports, exports),
      async import(specifier) {
        const [modules, found] = [ThreadModules.#entered, file.find(specifier)];
        return found === null ? modules.#namespace(file, specifier) : await modules.import(found);
      },
      link(specifier, bind) {
        const link = { specifier, bind, bound: null };
        evaluation.links.push(link);
        ThreadModules.#entered.#link(file, link);
      },
      commonJs(body) {
        const module = { exports: {} };
        const require = (name: string): unknown => ThreadModules.#entered.#require(file, name);
        evaluation.commonJs = module;
        body.call(module.exports, module.exports, require, module, meta.filename, meta.dirname);
        Object.assign(evaluation.exports, module.exports, { default: module.exports });
      },
    };
  }

  /** @param from the URL of one of the program's files, or the path of a user's file on the simulated disk */
  #requireFrom(from: string): (specifier: string) => unknown {
    if (from.startsWith("file:")) return (specifier) => this.#require(fileAt(from), specifier);
    // A user's file is read anew, since it may have changed since the last start.
    const { disk } = this.#thread.machine;
    return (path) => this.#required(new ProgramFile(pathToFileURL(disk.realPath(path)).href));
  }

  #require(importer: ProgramFile, specifier: string): unknown {
    const file = importer.find(specifier);
    return file === null ? this.#external(importer.meta.url, specifier) : this.#required(file);
  }

  #required(file: ProgramFile): unknown {
    const { commonJs, exports } = this.#evaluate(file);
    return commonJs === undefined ? exports : commonJs.exports;
  }

  #namespace(importer: ProgramFile, specifier: string): Exports {
    return namespaceOf(this.#external(importer.meta.url, specifier) as object);
  }

  #external(parent: string, specifier: string): unknown {
    const name = specifier.replace(/^node:/, "");
    if (name in this.#own || name in replacedModules)
      return this.#own[name] ?? replacedModules[name];
    if (!sharedModules.has(packageOf(name)) && !name.endsWith(".json")) notSimulated(specifier)();
    return getOrAdd(sharedValues, `${parent} ${name}`, () => createRequire(parent)(specifier));
  }
}

/** Call once before a simulation. PostgreSQL's parser is WebAssembly, which loads in real time. */
export async function loadSharedPackages(): Promise<void> {
  const parser = createRequire(import.meta.url)("libpg-query") as typeof import("libpg-query");
  await parser.loadModule();
}
