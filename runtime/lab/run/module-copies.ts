/**
 * Evaluates a user's files anew for each simulated process, so that nodes share no variable and none survives a crash.
 * Node.js never frees an ES module, so each file is compiled once into a function, with its lines in place. Libraries
 * are loaded only once.
 */
import { readFileSync } from "node:fs";
import { registerHooks, stripTypeScriptTypes } from "node:module";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { runInThisContext } from "node:vm";
import { isUsersFile } from "../../../sim/protocol/user-code.ts";
import { ownEntry } from "../../engine/config/user-module.ts";

type Exports = Record<string, unknown>;
/** The two names of `a as b`. */
type Alias = readonly [from: string, to: string];

interface Link {
  readonly url: string;
  readonly isExport: boolean;
  readonly names: readonly Alias[];
}

export interface CompiledFile {
  /** The JavaScript that V8 has. */
  readonly code: string;
  readonly links: readonly Link[];
  readonly evaluate: (scope: object) => () => void;
}

/** Comments, strings and regular expressions, in which a keyword is only text. */
const textPattern =
  /^#!.*|\/\/.*|\/\*[^]*?\*\/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\[^]|[^`\\])*`|(?<=[(,=] ?)\/(?:\\.|[^/\\\n])+\//g;
const statementPattern = new RegExp(
  String.raw`${textPattern.source}|(?<![\w$.])(?:(?<verb>import|export)\b(?:(?<clause>[\w$\s,*]*(?:\{[^}]*\}\s*)?)from)?\s*["'](?<path>[^"']+)["'](?:\s*with\s*\{[^}]*\})?|` +
    String.raw`export\s*\{(?<list>[^}]*)\}|export\s+(?<main>default)\b(?=\s+(?:class|(?:async\s+)?function\s*\*?)\s*(?!extends\b)\b(?<name>[\w$]+)|)|` +
    String.raw`export(?=\s+\w)|import\.meta)`,
  "g",
);

export class ModuleCopies {
  readonly files = new Map<string, CompiledFile>();
  readonly #libraries = new Map<string, Exports>();

  /** Compiles a file that has been imported, and the user's files that it imports. @throws SyntaxError, as for top-level await */
  async add(url: string, isLibrary = false): Promise<void> {
    if (this.files.has(url) || this.#libraries.has(url)) return;
    const original = (await import(
      url,
      url.endsWith(".json") ? { with: { type: "json" } } : {}
    )) as Exports;
    if (isLibrary) return void this.#libraries.set(url, original);
    if ("module.exports" in original) throw new SyntaxError("CommonJS is loaded only once");
    const file = compile(url, Object.keys(original));
    this.files.set(url, file);
    for (const link of file.links)
      await this.add(link.url, !isUsersFile(link.url) || !/^file:.*\.[cm]?[jt]s$/.test(link.url));
  }

  /** The exports of a new copy. They are getters, as in an ES module, so that `let` and cycles work. */
  evaluate(url: string, copies = new Map(this.#libraries)): Exports {
    const known = copies.get(url);
    if (known !== undefined) return known;
    const { links, evaluate } = this.files.get(url) as CompiledFile;
    const exports: Exports = Object.create(null);
    const filename = fileURLToPath(url);
    const scope = {
      __proto__: null,
      $meta: {
        url,
        filename,
        dirname: dirname(filename),
        resolve: (path: string) => resolveFrom(url, path),
      },
      $export: (name: string, get: () => unknown) => define(exports, name, get),
      $link: () => {
        for (const { url: other, isExport, names } of links) {
          const theirs = this.evaluate(other, copies);
          for (const [from, to] of names) {
            if (to !== "*")
              define(isExport ? exports : scope, to, () => (from === "*" ? theirs : theirs[from]));
            // A declaration of the same name hides these.
            else
              for (const name of Object.keys(theirs))
                if (!(name in scope)) define(scope, name, () => theirs[name]);
          }
        }
      },
    };
    copies.set(url, exports);
    evaluate(scope)();
    return exports;
  }
}

function define(owner: object, name: string, get: () => unknown): void {
  Object.defineProperty(owner, name, { get, enumerable: true, configurable: true });
}

function compile(url: string, exported: readonly string[]): CompiledFile {
  const links: Link[] = [];
  const locals = new Map<string, string>();
  const blank = (text: string): string => text.replace(/.+/g, " ");
  const body = javaScriptOf(url)
    .replace(textPattern, (text) => (/^(#|\/[/*])/.test(text) ? blank(text) : text))
    .replace(statementPattern, (text: string, ...rest: unknown[]) => {
      const {
        verb,
        clause = "",
        path,
        list = "",
        main,
        name,
      } = rest.at(-1) as Record<string, string | undefined>;
      if (text === "import.meta") return "$meta";
      if (!/^\w/.test(text)) return text;
      if (path !== undefined) {
        const names = aliases(clause.replace(/^\s*(?=[\w$])/, "default as "));
        links.push({ url: resolveFrom(url, path), isExport: verb === "export", names });
      }
      for (const [from, to] of aliases(list)) locals.set(to, from);
      if (main !== undefined) locals.set(main, name ?? "$default");
      return `;${main !== undefined && name === undefined ? "const $default =" : ""}${blank(text)}`;
    });
  // What is exported from another file is replaced when that is linked.
  const getters = exported
    .filter((name) => name !== "default" || locals.has(name))
    .map((name) => `$export("${name}", () => ${locals.get(name) ?? name});`);
  const code = `(function ($scope) { with ($scope) return function () { "use strict"; ${getters.join("")} $link(); ${body}\n}})`;
  return { code, links, evaluate: runInThisContext(code, { filename: url }) };
}

function aliases(list: string): Alias[] {
  return Array.from(
    list.matchAll(/([^\s,{}]+)(?:\s+as\s+([^\s,{}]+))?/g),
    ([, from = "", to = from]) => [from, to],
  );
}

function javaScriptOf(url: string): string {
  const text = readFileSync(new URL(url), "utf8");
  if (!url.endsWith("ts")) return text;
  // Node.js 24 calls the function experimental, although it has just loaded the file with it.
  const emitWarning: unknown = Reflect.get(process, "emitWarning");
  process.emitWarning = () => {};
  try {
    return stripTypeScriptTypes(text);
  } finally {
    Reflect.set(process, "emitWarning", emitWarning);
  }
}

function resolveFrom(parentURL: string, path: string): string {
  const hooks = registerHooks({
    resolve: (given, context, next) => next(given, { ...context, parentURL }),
  });
  try {
    return ownEntry(path) ?? import.meta.resolve(path);
  } finally {
    hooks.deregister();
  }
}
