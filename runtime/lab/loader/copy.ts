/** A copy is one simulated process's private evaluation of a user's module. Unlike an ES module, it can be garbage-collected. */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import type { CommonJsBody, Getters, ModuleBody } from "./compile.ts";
import type { Binding } from "./links.ts";
import { isJson, type Namespace, type Program } from "./program.ts";
import { exposePrivateFields } from "./snapshot.ts";
import { type Declaration, Variables } from "./variables.ts";

interface FileCopy {
  /** Does nothing if the evaluation has begun, as in a cycle. Throws again what it has thrown. */
  evaluate(): void;
  /** Reads a variable of an ES module, or an export of anything else. */
  read(name: string): unknown;
  namespace(): Namespace;
  /** The result of `require`. */
  required(): unknown;
}

/** Files that a copy takes from another, instead of evaluating them. */
export interface Borrowed {
  readonly urls: ReadonlySet<string>;
  readonly from: Copy;
}

export class Copy {
  readonly #program: Program;
  readonly #variables: Variables;
  readonly #borrowed: Borrowed | undefined;
  readonly #files = new Map<string, FileCopy>();

  constructor(program: Program, variables = new Variables(), borrowed?: Borrowed) {
    this.#program = program;
    this.#variables = variables;
    this.#borrowed = borrowed;
  }

  /** Evaluates the module, and returns its default export. */
  load(): unknown {
    const { entry } = this.#program;
    return this.#variables.loading(entry, () => this.#evaluated(entry).namespace()["default"]);
  }

  #evaluated(url: string): FileCopy {
    return this.#variables.loading(url, () => {
      const file = this.#file(url);
      file.evaluate();
      return file;
    });
  }

  #file(url: string): FileCopy {
    return getOrAdd(this.#files, url, () => {
      if (this.#borrowed?.urls.has(url)) return this.#borrowed.from.#evaluated(url);
      if (!this.#program.isCopied(url)) return this.#native(url);
      return this.#variables.loading(url, () =>
        this.#program.isModule(url) ? this.#module(url) : this.#commonJs(url),
      );
    });
  }

  #native(url: string): FileCopy {
    const namespace = once(() => this.#program.native(url));
    return {
      evaluate() {},
      read: (name) => {
        const value = namespace()[name];
        // Node.js's own `require` would give every process the same files.
        return value === createRequire ? this.#createRequire : value;
      },
      namespace,
      required: () => this.#program.requireNative(url),
    };
  }

  #module(url: string): FileCopy {
    const program = this.#program;
    const { links, bind } = program.file(url);
    const imports = Array.from(links.imports, ([local, binding]) => {
      if (binding.name === null || !program.isModule(binding.url)) return [local, binding] as const;
      const origin = program.exportsOf(binding.url).get(binding.name);
      if (origin) return [local, origin] as const;
      throw new SyntaxError(
        `${binding.url} does not provide an export named '${binding.name}'; if it is a type, write import type`,
      );
    });
    const steps = (bind(this.#liveObject(imports))(this.#host(url)) as ModuleBody)();
    const getters = steps.next().value as Getters;
    const namespace = once(() => this.#namespace(program.exportsOf(url)));
    return {
      evaluate: once(() => {
        for (const other of links.requested) this.#evaluated(other);
        steps.next();
      }),
      read: (name) => getters[name]?.(),
      namespace,
      required: once(() => requiredForm(namespace())),
    };
  }

  /** A CommonJS or JSON file. */
  #commonJs(url: string): FileCopy {
    const program = this.#program;
    const filename = fileURLToPath(url);
    const path = dirname(filename);
    const require = this.#createRequire(url);
    const module = { id: filename, filename, path, exports: {} as unknown, loaded: false, require };
    const scope = this.#variables.declare(() => [["default", () => module.exports, false]]);
    // As in Node.js, named imports keep the values that the exports had after the evaluation.
    const named = new Map<string, unknown>();
    const required = (): unknown => {
      scope?.use(0);
      return module.exports;
    };
    const evaluate = (): void => {
      if (isJson(url)) module.exports = program.json(url);
      else {
        const body = program.file(url).bind({})(this.#host(url)) as CommonJsBody;
        body.call(module.exports, module.exports, require, module, filename, path);
      }
      module.loaded = true;
    };
    const names = (): string[] => {
      const own = isJson(url) ? [] : ["module.exports", ...Object.keys(Object(module.exports))];
      return program.nativeNames(url) ?? [...new Set(["default", ...own])].sort();
    };
    const read = (name: string): unknown => {
      const whole = required();
      if (name === "default" || name === "module.exports") return whole;
      // An import keeps its first value, even if that is undefined.
      if (!named.has(name)) named.set(name, Object(whole)[name]);
      return named.get(name);
    };
    return {
      evaluate: once(() => {
        evaluate();
        for (const name of program.nativeNames(url) ?? []) read(name);
      }),
      read,
      namespace: once(() => this.#namespace(names().map((name) => [name, { url, name }]))),
      required,
    };
  }

  #namespace(bindings: Iterable<readonly [string, Binding]>): Namespace {
    const object = this.#liveObject(bindings);
    return Object.seal(Object.defineProperty(object, Symbol.toStringTag, { value: "Module" }));
  }

  #liveObject(bindings: Iterable<readonly [string, Binding]>): Namespace {
    const object: Namespace = Object.create(null);
    for (const [key, { url, name }] of bindings) {
      let file: FileCopy | undefined;
      const get = (): unknown => {
        file ??= this.#file(url);
        return name === null ? file.namespace() : file.read(name);
      };
      Object.defineProperty(object, key, { get, enumerable: true });
    }
    return object;
  }

  readonly #createRequire = (from: string | URL): NodeJS.Require => {
    const parent = String(from).startsWith("file:")
      ? String(from)
      : pathToFileURL(String(from)).href;
    const require = (specifier: string): unknown =>
      this.#evaluated(this.#program.resolve(parent, specifier, "require")).required();
    return Object.assign(require, createRequire(from));
  };

  /** Needs no I/O that a run would have to wait for. */
  async #import(parent: string, specifier: unknown): Promise<Namespace> {
    const url = this.#program.resolve(parent, String(specifier), "import");
    // The importer goes on first.
    await Promise.resolve();
    if (!this.#files.has(url) && url.startsWith("file:") && !existsSync(new URL(url))) {
      const error = new Error(`Cannot find module '${String(specifier)}'`);
      throw Object.assign(error, { code: "ERR_MODULE_NOT_FOUND" });
    }
    return this.#evaluated(url).namespace();
  }

  /** What a compiled file knows as `$patina`. */
  #host(url: string): object {
    const program = this.#program;
    const variables = this.#variables;
    const filename = fileURLToPath(url);
    const resolve = (specifier: string): string => program.resolve(url, specifier, "import");
    return {
      meta: { __proto__: null, dirname: dirname(filename), filename, main: false, resolve, url },
      import: (specifier: unknown) => this.#import(url, specifier),
      nameDefault: (made: object) => Object.defineProperty(made, "name", { value: "default" }),
      symbol(description?: string): symbol {
        const key = variables.nextKey(`symbol ${description}`);
        const make = (): symbol => Symbol(description);
        return key === null ? make() : getOrAdd(program.symbols, key, make);
      },
      declare: (id: number, list: () => Declaration[]) => variables.declare(list, { url, id }),
      touch: variables.touch,
      hold: (object: unknown) => variables.hold(object),
      expose: exposePrivateFields,
    };
  }
}

/** What `require` returns for an ES module. */
function requiredForm(namespace: Namespace): unknown {
  if ("module.exports" in namespace) return namespace["module.exports"];
  if (!("default" in namespace) || "__esModule" in namespace) return namespace;
  const marker = { __esModule: { value: true, enumerable: true } };
  return Object.create(null, { ...marker, ...Object.getOwnPropertyDescriptors(namespace) });
}

/** Repeats the outcome of the first call. A call from within `work` returns undefined. */
function once<T>(work: () => T): () => T {
  let outcome: { value?: T; error?: unknown } | undefined;
  return () => {
    if (outcome === undefined) {
      outcome = {};
      try {
        outcome.value = work();
      } catch (error) {
        outcome.error = error;
      }
    }
    if ("error" in outcome) throw outcome.error;
    return outcome.value as T;
  };
}
