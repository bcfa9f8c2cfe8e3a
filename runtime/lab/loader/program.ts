/** The compiled files of a user's module and their imports: all that the simulated processes' copies of it have in common. */
import { createRequire } from "node:module";
import { basename, extname, isAbsolute } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { isModuleNamespaceObject } from "node:util/types";
import type { AnyNode } from "acorn";
import { simple } from "acorn-walk";
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { isUsersFile } from "../../../sim/protocol/user-code.ts";
import { ownEntry } from "../../engine/config/user-module.ts";
import { compile, type CompiledFile } from "./compile.ts";
import type { Binding } from "./links.ts";
import {
  hasTopLevelAwait,
  readSource,
  readText,
  resolveImport,
  type Source,
  usesOfGlobals,
} from "./source.ts";

export type Namespace = Readonly<Record<string, unknown>>;

export class Program {
  readonly entry: string;
  readonly files = new Map<string, CompiledFile>();
  /** The files that all processes share, as they do packages, each with the reason why it is not copied. */
  readonly uncopied = new Map<string, string>();
  /** The symbols that each file makes while it loads. They hold no state, so all copies get the same ones. */
  readonly symbols = new Map<string, symbol>();
  readonly #isWatched: boolean;
  readonly #natives = new Map<string, Namespace>();
  readonly #json = new Map<string, string>();
  readonly #resolved = new Map<string, string>();
  /** Caches the results of `isForeign`, by the source text of the function. */
  readonly #foreign = new Map<string, boolean>();
  readonly #dependencies = new Map<string, Set<string>>();
  readonly #exports = new Map<string, ReadonlyMap<string, Binding>>();

  private constructor(entry: string, isWatched: boolean) {
    this.entry = entry;
    this.#isWatched = isWatched;
  }

  /**
   * @param entry a file that Node.js has imported, and so has checked
   * @param isWatched whether the files are instrumented to report their variables (`probes.ts`)
   */
  static async load(entry: string, isWatched: boolean): Promise<Program> {
    const program = new Program(entry, isWatched);
    await program.#prepare(entry, true);
    for (const [url, cause] of new Map(program.uncopied)) {
      for (const other of program.withDependencies([url])) {
        if (program.isCopied(other)) program.uncopied.set(other, cause);
        program.files.delete(other);
      }
    }
    return program;
  }

  /** A program whose copies are all the one that Node.js has loaded. */
  static async uncopied(entry: string, why: string): Promise<Program> {
    const program = new Program(entry, false);
    program.uncopied.set(entry, why);
    await program.#prepare(entry, true);
    return program;
  }

  /** Does now what a run cannot wait for: it imports the packages that the files name. */
  async #prepare(url: string, isImported: boolean): Promise<void> {
    if (isImported || !this.isCopied(url))
      this.#natives.set(url, await import(url, isJson(url) ? { with: { type: "json" } } : {}));
    if (!this.isCopied(url) || isJson(url) || this.#dependencies.has(url)) return;
    const source = readSource(url);
    const dependencies = new Set<string>();
    this.#dependencies.set(url, dependencies);
    if (hasTopLevelAwait(source)) {
      this.#natives.set(url, await import(url));
      const remedy = "keep that in a file without variables of the nodes";
      this.uncopied.set(url, `${basename(fileURLToPath(url))} has a top-level await; ${remedy}`);
    } else
      this.files.set(
        url,
        compile(source, () => this.#isWatched),
      );
    for (const [specifier, how] of specifiersIn(source)) {
      try {
        const other = this.resolve(url, specifier, how === "require" ? how : "import");
        dependencies.add(other);
        if (how !== "require" || this.isCopied(other))
          await this.#prepare(other, isImported && how === "declaration");
      } catch (error) {
        // A call may never be reached, or its failure may be caught. It fails again if it is made.
        if (how === "declaration") throw error;
      }
    }
  }

  /** Keeps the probes only in the scopes that are entered while the files load. Others hold no state of the module. */
  narrowProbes(entered: ReadonlyMap<string, ReadonlySet<number>>): void {
    for (const [url, scopes] of entered) {
      const file = this.file(url);
      this.files.set(
        url,
        compile(file.source, (scope) => scopes.has(scope), file),
      );
    }
  }

  isCopied(url: string): boolean {
    if (this.uncopied.has(url) || !url.startsWith("file:")) return false;
    if (this.files.has(url)) return true;
    // A module may itself lie in a package, as the examples do.
    const folder = new URL(".", this.entry).href;
    const isBeside =
      url.startsWith(folder) &&
      !isUsersFile(this.entry) &&
      isUsersFile(url.slice(folder.length - 1));
    return (isBeside || isUsersFile(url)) && /^\.([cm]?[jt]s|json)$/.test(extensionOf(url));
  }

  /** @throws as Node.js does if there is no such file or package */
  resolve(parent: string, specifier: string, how: "import" | "require"): string {
    return getOrAdd(this.#resolved, `${how} ${parent} ${specifier}`, () => {
      if (how === "import") return resolveImport(parent, specifier).url;
      const found = ownEntry(specifier) ?? createRequire(parent).resolve(specifier);
      return isAbsolute(found) ? pathToFileURL(found).href : found;
    });
  }

  file(url: string): CompiledFile {
    return getOrAdd(this.files, url, () => compile(readSource(url), () => this.#isWatched));
  }

  json(url: string): unknown {
    return JSON.parse(getOrAdd(this.#json, url, () => readText(url)));
  }

  /** A file or package as Node.js has loaded it. */
  native(url: string): Namespace {
    return getOrAdd(this.#natives, url, () => {
      const exported = this.requireNative(url) as Namespace;
      return isModuleNamespaceObject(exported) ? exported : { ...exported, default: exported };
    });
  }

  requireNative(url: string): unknown {
    return createRequire(this.entry)(url.startsWith("file:") ? fileURLToPath(url) : url);
  }

  /** The names that Node.js has found in a CommonJS file; undefined unless it has imported the file. */
  nativeNames(url: string): string[] | undefined {
    const namespace = this.#natives.get(url);
    return namespace && Object.keys(namespace);
  }

  /** The files, and all copied files that they import. */
  withDependencies(urls: Iterable<string>): Set<string> {
    const all = new Set(urls);
    for (const url of all)
      for (const other of this.#dependencies.get(url) ?? [])
        if (this.isCopied(other)) all.add(other);
    return all;
  }

  /** Whether a function or class was written outside the copied files, and is not built into JavaScript. */
  isForeign(code: Function): boolean {
    const text = Function.prototype.toString.call(code);
    return getOrAdd(this.#foreign, text, () => {
      const isOwn = [...this.files.values()].some((file) => file.code.includes(text));
      return !isOwn && !text.endsWith("{ [native code] }");
    });
  }

  /** Whether the file is copied, and is an ES module. */
  isModule(url: string): boolean {
    return this.isCopied(url) && !isJson(url) && this.file(url).source.format === "module";
  }

  /** For each export of an ES module, in the order of its namespace, the variable that it stands for. */
  exportsOf(url: string): ReadonlyMap<string, Binding> {
    return getOrAdd(this.#exports, url, () => {
      const bindings = new Map<string, Binding>();
      for (const name of this.#exportedNames(url, new Set()).sort()) {
        const [first, ...others] = this.#origins({ url, name }, new Set());
        // A name that two `export *` give different meanings is not exported.
        if (first && others.every((one) => one.url === first.url && one.name === first.name))
          bindings.set(name, first);
      }
      return bindings;
    });
  }

  /** ECMAScript's GetExportedNames. */
  #exportedNames(url: string, seen: Set<string>): string[] {
    if (seen.has(url)) return [];
    seen.add(url);
    if (!this.isModule(url)) return Object.keys(this.native(url));
    const { exports, stars } = this.file(url).links;
    return [...exports.keys(), ...stars.flatMap((star) => this.#exportedNames(star, seen))];
  }

  /** ECMAScript's ResolveExport, which here returns every candidate. */
  #origins(binding: Binding, seen: Set<string>): Binding[] {
    const { url, name } = binding;
    if (name === null || !this.isModule(url)) return [binding];
    if (seen.has(`${url} ${name}`)) return [];
    seen.add(`${url} ${name}`);
    const { exports, stars } = this.file(url).links;
    const own = exports.get(name);
    if (typeof own === "string") return [{ url, name: own }];
    if (own !== undefined) return this.#origins(own, seen);
    return stars
      .filter((star) => name !== "default" && (this.isModule(star) || name in this.native(star)))
      .flatMap((star) => this.#origins({ url: star, name }, seen));
  }
}

export function isJson(url: string): boolean {
  return extensionOf(url) === ".json";
}

function extensionOf(url: string): string {
  return extname(new URL(url).pathname);
}

type Request = readonly [specifier: string, how: "declaration" | "import" | "require"];

/** What a file imports by a literal name. */
function specifiersIn(source: Source): Request[] {
  const requests: Request[] = [];
  const add = (node: AnyNode | null | undefined, how: Request[1]): void => {
    if (node?.type === "Literal") requests.push([String(node.value), how]);
  };
  const requires = usesOfGlobals(source, "require");
  for (const node of source.tree.body) if ("source" in node) add(node.source, "declaration");
  simple(source.tree, {
    ImportExpression: (node) => add(node.source, "import"),
    CallExpression(node) {
      if (requires.has(node.callee)) add(node.arguments[0], "require");
    },
  });
  return requests;
}
