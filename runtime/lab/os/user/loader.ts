/** The module loader of a user's simulated process. It links and evaluates ES modules, CommonJS and JSON as Node.js does. */
import { dirname, sep } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import type { Getters } from "../../loader/compile.ts";
import type { Binding } from "../../loader/links.ts";
import { isJson } from "../../loader/program.ts";
import { readText } from "../../loader/source.ts";
import { compileFile, type CommonJsFile, type FileHost, type ModuleFile } from "./compile.ts";
import { packageFolderOf, resolve } from "./resolve.ts";
import type { Members } from "./surface.ts";

type Getter = () => unknown;

/** An ES module of one process. */
interface Instance {
  readonly url: string;
  readonly file: ModuleFile;
  readonly imports: object;
  readonly steps: Generator | AsyncGenerator;
  readonly locals: Getters;
  state: "new" | "linked" | "begun";
  /** Set if it, or a module that it imports, has a top-level `await`. */
  done?: Promise<unknown> | undefined;
  failure?: { readonly error: unknown };
}

interface CommonJsModule {
  readonly filename: string;
  exports: unknown;
  loaded: boolean;
  require?: Members;
}

export class Loader {
  readonly #globals: object;
  readonly #builtin: (name: string) => unknown;
  readonly #main: string | null;
  readonly #instances = new Map<string, Instance>();
  readonly #namespaces = new Map<string, Members>();
  /** `require.cache`. */
  readonly #cache: Record<string, CommonJsModule> = Object.create(null);
  readonly #folders = new Set<string>();

  /** @param main the URL of the program's first file */
  constructor(globals: object, builtin: (name: string) => unknown, main: string | null) {
    this.#globals = globals;
    this.#builtin = builtin;
    this.#main = main;
  }

  /** Whether a real path lies in a package from which a file has been loaded. */
  isOwn(path: string): boolean {
    const isWithin = (folder: string): boolean => (path + sep).startsWith(folder + sep);
    return this.#folders.values().some((folder) => isWithin(packageFolderOf(folder) ?? folder));
  }

  async import(url: string): Promise<Members> {
    // As with a real `import()`, the caller continues before the module is loaded.
    await Promise.resolve();
    this.#link(url);
    // An async generator takes a promise job to reach its `yield`.
    await Promise.resolve();
    await this.#evaluate(url, new Set());
    return this.#namespace(url);
  }

  requireFrom(parent: string): Members {
    const require = (specifier: string): unknown =>
      this.#require(resolve(parent, specifier, "require"), parent);
    const find = (specifier: string): string => {
      const url = resolve(parent, specifier, "require");
      return url.startsWith("node:") ? specifier : fileURLToPath(url);
    };
    const main = this.#main === null ? undefined : this.#cache[fileURLToPath(this.#main)];
    return Object.assign(require, { resolve: find, cache: this.#cache, main, extensions: {} });
  }

  #hostOf(url: string): FileHost {
    const filename = fileURLToPath(url);
    const find = (specifier: unknown): string => resolve(url, String(specifier), "import");
    this.#folders.add(dirname(filename));
    return {
      meta: { url, filename, dirname: dirname(filename), main: url === this.#main, resolve: find },
      symbol: Symbol,
      self: (value) => (value === globalThis ? this.#globals : value),
      import: async (specifier) => await this.import(find(specifier)),
    };
  }

  /** Null unless the URL is that of an ES module. */
  #instance(url: string): Instance | null {
    const file = url.startsWith("node:") || isJson(url) ? null : compileFile(url);
    if (file?.format !== "module") return null;
    return getOrAdd(this.#instances, url, () => {
      const [imports, locals] = [Object.create(null), Object.create(null)];
      const host = {
        ...this.#hostOf(url),
        export: (getters: Getters) => void Object.assign(locals, getters),
      };
      const steps = file.bind(this.#globals, host, imports)();
      void steps.next();
      return { url, file, imports, steps, locals, state: "new" };
    });
  }

  #link(url: string): void {
    const instance = this.#instance(url);
    if (instance?.state !== "new") return;
    instance.state = "linked";
    try {
      for (const specifier of instance.file.requested)
        this.#link(resolve(url, specifier, "import"));
      for (const [local, from] of instance.file.imports) {
        const get = this.#follow(url, from, new Set());
        if (get === undefined)
          throw new SyntaxError(
            `The requested module '${from.url}' does not provide an export named '${from.name}' (${fileURLToPath(url)})`,
          );
        Object.defineProperty(instance.imports, local, { get, configurable: true });
      }
    } catch (error) {
      instance.state = "new";
      throw error;
    }
  }

  /** ECMAScript's ResolveExport. Which names a CommonJS file has is known only when it has run. */
  #follow(
    importer: string,
    { url: specifier, name }: Binding,
    seen: Set<string>,
  ): Getter | undefined {
    const url = resolve(importer, specifier, "import");
    const instance = this.#instance(url);
    if (name === null) return () => this.#namespace(url);
    if (url.startsWith("node:") && !(name in this.#namespace(url))) return undefined;
    if (instance === null) return () => this.#namespace(url)[name];
    if (seen.has(`${url} ${name}`)) return undefined;
    seen.add(`${url} ${name}`);
    const own = instance.file.exports.find(([exported]) => exported === name)?.[1];
    if (own !== undefined)
      return typeof own === "string" ? instance.locals[own] : this.#follow(url, own, seen);
    if (name === "default") return undefined;
    const getters = instance.file.stars.flatMap(
      (star) => this.#follow(url, { url: star, name }, seen) ?? [],
    );
    if (getters.length <= 1) return getters[0];
    return () => getters.map((get) => get()).find((value) => value !== undefined);
  }

  /** ECMAScript's GetExportedNames. */
  #names(url: string, seen: Set<string>): string[] {
    const instance = this.#instance(url);
    if (instance === null) return Object.keys(this.#namespace(url));
    if (seen.has(url)) return [];
    seen.add(url);
    const starred = instance.file.stars.flatMap((star) =>
      this.#names(resolve(url, star, "import"), seen),
    );
    return [
      ...instance.file.exports.map(([name]) => name),
      ...starred.filter((name) => name !== "default"),
    ];
  }

  #namespace(url: string): Members {
    return getOrAdd(this.#namespaces, url, () => {
      const getters = new Map<string, Getter | undefined>();
      if (this.#instance(url) === null) {
        const exports = this.#require(url) as Members;
        const names = isJson(url) ? [] : Object.keys(exports ?? {});
        for (const name of names) getters.set(name, () => exports[name]);
        getters.set("default", () => exports);
      } else
        for (const name of this.#names(url, new Set()))
          getters.set(name, this.#follow(url, { url, name }, new Set()));
      const namespace = Object.create(null, { [Symbol.toStringTag]: { value: "Module" } });
      for (const name of [...getters.keys()].sort())
        Object.defineProperty(namespace, name, { get: getters.get(name), enumerable: true });
      return namespace;
    });
  }

  /**
   * @param waiting the modules that wait for this one, to which a cycle may lead back
   * @returns a promise if a top-level `await` has yet to end
   */
  #evaluate(url: string, waiting: Set<string>): Promise<unknown> | undefined {
    const instance = this.#instance(url);
    if (instance === null) return void this.#namespace(url);
    if (instance.failure !== undefined) throw instance.failure.error;
    if (instance.state === "begun") return waiting.has(url) ? undefined : instance.done;
    instance.state = "begun";
    waiting.add(url);
    try {
      const pending = instance.file.requested.flatMap(
        (specifier) => this.#evaluate(resolve(url, specifier, "import"), waiting) ?? [],
      );
      const run = (): Promise<unknown> | undefined => {
        const step = instance.steps.next();
        return step instanceof Promise ? step : undefined;
      };
      instance.done = pending.length === 0 ? run() : Promise.all(pending).then(run);
      return instance.done;
    } catch (error) {
      instance.failure = { error };
      throw error;
    } finally {
      waiting.delete(url);
    }
  }

  #require(url: string, parent?: string): unknown {
    if (url.startsWith("node:")) return this.#builtin(url);
    const filename = fileURLToPath(url);
    if (filename in this.#cache) return this.#cache[filename]?.exports;
    const file = isJson(url) ? null : compileFile(url);
    const module: CommonJsModule = { filename, exports: {}, loaded: false };
    if (file?.format === "commonjs") this.#runCommonJs(file, module, parent);
    else module.exports = file === null ? JSON.parse(readText(url)) : this.#requireModule(url);
    module.loaded = true;
    this.#cache[filename] = module;
    return module.exports;
  }

  #runCommonJs(file: CommonJsFile, module: CommonJsModule, importer?: string): void {
    const { filename, exports } = module;
    const url = pathToFileURL(filename).href;
    const parent = importer === undefined ? null : this.#cache[fileURLToPath(importer)];
    this.#cache[filename] = module;
    const require = this.requireFrom(url);
    Object.assign(module, {
      id: filename,
      path: dirname(filename),
      parent,
      children: [],
      paths: [],
      require,
    });
    try {
      file
        .bind(this.#globals, this.#hostOf(url))
        .call(exports, exports, require, module, filename, dirname(filename));
    } catch (error) {
      delete this.#cache[filename];
      throw error;
    }
  }

  #requireModule(url: string): unknown {
    this.#link(url);
    if (this.#evaluate(url, new Set()) !== undefined) {
      const error = new Error(`require() cannot be used on ${url}, which has a top-level await`);
      throw Object.assign(error, { code: "ERR_REQUIRE_ASYNC_MODULE" });
    }
    const namespace = this.#namespace(url);
    if ("module.exports" in namespace) return namespace["module.exports"];
    if (!("default" in namespace)) return namespace;
    const members = Object.getOwnPropertyDescriptors(namespace);
    return Object.create(null, { __esModule: { value: true }, ...members });
  }
}
