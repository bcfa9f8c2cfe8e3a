/**
 * Compiles a file of a user's program or of its packages into a function that each simulated process calls. Globals and imports
 * are found through `with`, so that they stay live, and every line stays where it is.
 */
import { fileURLToPath } from "node:url";
import { runInThisContext } from "node:vm";
import type { AnyNode } from "acorn";
import { ancestor } from "acorn-walk";
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import type { Any } from "../../../../sim/protocol/api.ts";
import { type Getters, redirectExpressions } from "../../loader/compile.ts";
import { Edits } from "../../loader/edits.ts";
import { type Binding, defaultVariable, Links } from "../../loader/links.ts";
import {
  hasTopLevelAwait,
  readSource,
  readText,
  resolveImport,
  type Source,
  usesOfGlobals,
} from "../../loader/source.ts";
import { cachedCode, hashOfCompiler } from "../program/code-cache.ts";
import { replacedTexts } from "../program/compile.ts";

/** What a compiled file knows as `$patina`. */
export interface FileHost {
  readonly meta?: object;
  readonly symbol?: SymbolConstructor;
  /** Gives the process's global object in place of the real one. */
  self?(value: unknown): unknown;
  import?(specifier: unknown): Promise<object>;
  /** Takes a getter for each variable that the file exports. */
  export?(getters: Getters): void;
}

export interface CommonJsFile {
  readonly format: "commonjs";
  /** @returns a function with the parameters of Node.js's module wrapper */
  bind(globals: object, host: FileHost): (...parameters: unknown[]) => unknown;
}

/** The entries of an ECMAScript module record. A binding's `url` is the specifier as it was written. */
export interface ModuleFile {
  readonly format: "module";
  readonly isAsync: boolean;
  readonly requested: readonly string[];
  readonly imports: readonly (readonly [local: string, from: Binding])[];
  readonly exports: readonly (readonly [name: string, from: string | Binding])[];
  readonly stars: readonly string[];
  /** The generator's first step hoists the file's functions and gives its exports, and the second evaluates it. */
  bind(globals: object, host: FileHost, imports: object): () => Generator | AsyncGenerator;
}

/** A search through `with` takes far longer than reading a variable, so each file copies these globals into variables. */
const commonGlobals =
  "undefined Array Boolean Buffer Error JSON Map Math Number Object Promise Reflect Set String Symbol Uint8Array".split(
    " ",
  );

/** The code of `bind`, around that of a function. The function's body begins on the second line. */
function bindCode(text: string, code: string, imported: ReadonlySet<string> = new Set()): string {
  const taken = commonGlobals.filter((name) => !imported.has(name));
  // Only the real `eval` sees the variables around its call. Through `with`, it sees the process's globals too.
  const evaluator = /\beval\(/.test(text) ? ",eval" : "";
  const scopes =
    imported.size > 0 ? "with($patinaGlobals)with($patinaImports)" : "with($patinaGlobals)";
  const inner = `(($patina,{${taken.join()}}${evaluator})=>${code})($patina,$patinaGlobals,$patinaEval)`;
  return `bind($patinaGlobals,$patina,$patinaImports){const $patinaEval=eval;${scopes}return${inner}}`;
}

function commonJsCode(text: string): string {
  const wrapper = `function(exports,require,module,__filename,__dirname){\n${text.replace(/^#!/, "//")}\n}`;
  return `({format:"commonjs",${bindCode(text, wrapper)}})`;
}

/** Outside strict mode, a function that is called without an object has the real global object as `this`. */
function redirectThis({ tree, scopes }: Source, edits: Edits): void {
  const sloppy = new Set<unknown>(
    scopes.filter(({ isStrict }) => !isStrict).map(({ block }) => block),
  );
  ancestor(tree, {
    ThisExpression(node, _state, ancestors: AnyNode[]) {
      const owner = ancestors.findLast(({ type }) => /^(Function|Class)/.test(type));
      const isConstructed = ancestors.some(
        (one) => one.type === "NewExpression" && one.callee.start === node.start,
      );
      if (sloppy.has(owner) && !isConstructed) edits.wrap(node, "$patina.self(", ")");
    },
  });
}

/** A file that calls `eval` directly has the real one, which any other use must not get. */
function redirectEval(source: Source, edits: Edits): void {
  const uses = usesOfGlobals(source, "eval");
  if (uses.size === 0) return;
  ancestor(source.tree, {
    Identifier(node, _state, ancestors: AnyNode[]) {
      const parent = ancestors.at(-2);
      const isDirect =
        parent?.type === "CallExpression" && parent.callee === node && !parent.optional;
      const key = parent?.type === "Property" && parent.shorthand ? "eval:" : "";
      if (uses.has(node) && !isDirect) edits.replace(node, `${key}$patinaGlobals.eval`);
    },
  });
}

/** Whether the text of a CommonJS file may need a change. Most need none, and V8 parses far faster than we do. */
function mayNeedChange(text: string): boolean {
  const isStrict = /^(\s|\/\*([^*]|\*(?!\/))*\*\/)*["']use strict["']/.test(
    text.slice(0, 2000).replace(/^\s*\/\/.*/gm, ""),
  );
  return /\b(import\s*|eval)\(/.test(text) || (!isStrict && /\bthis\b/.test(text));
}

function rewrite(url: string, text: string): string {
  const source = readSource(url, text);
  const edits = new Edits(source.text);
  if (source.text.startsWith("#!")) edits.replace({ start: 0, end: 2 }, "//");
  const links = new Links(source, edits, (specifier) => specifier);
  redirectExpressions(source, links, edits);
  redirectEval(source, edits);
  if (source.format === "commonjs") redirectThis(source, edits);
  const { code } = edits.apply("", "");
  if (source.format === "commonjs") return commonJsCode(code);
  const { requested, imports, exports, stars } = links;
  const isAsync = hasTopLevelAwait(source);
  const record = {
    format: "module",
    isAsync,
    requested: [...requested],
    imports: [...imports],
    exports: [...exports],
    stars,
  };
  const locals = new Set(exports.values().filter((local) => typeof local === "string"));
  const getters = Array.from(locals, (name) => `["${name}"]:()=>${name}`);
  const naming = links.hasUnnamedFunction
    ? `({}).constructor.defineProperty(${defaultVariable},"name",{value:"default"});`
    : "";
  const start = `${isAsync ? "async " : ""}function*(){"use strict";${naming}$patina.export({${getters.join()}});yield;`;
  return `({...${JSON.stringify(record)},${bindCode(text, `${start}\n${code}\n}`, new Set(imports.keys()))}})`;
}

function run(code: string, filename: string): Any {
  return runInThisContext(code, { filename, lineOffset: -1 });
}

/** Compiles CommonJS that has no `import()`. */
export function compileScript(text: string, filename: string): CommonJsFile {
  return run(commonJsCode(text), filename);
}

const files = new Map<string, CommonJsFile | ModuleFile>();
let compilerHash: string | undefined;

/** @throws SyntaxError, which names the file */
export function compileFile(url: string): CommonJsFile | ModuleFile {
  return getOrAdd(files, url, () => {
    const [text, path] = [replacedTexts.get(url) ?? readText(url), fileURLToPath(url)];
    const { format = "" } = resolveImport(url, url);
    if (!format.startsWith("module") && !path.endsWith("ts") && !mayNeedChange(text)) {
      try {
        return compileScript(text, path);
      } catch {
        // It may be an ES module.
      }
    }
    compilerHash ??= hashOfCompiler(import.meta.url, "programs", "../../loader/compile.ts");
    try {
      const key = [compilerHash, format, path.endsWith("ts"), text].join();
      const code = cachedCode(key, () => rewrite(url, text));
      return run(code, code.startsWith("({format") ? path : url);
    } catch (error) {
      throw new SyntaxError(`${path}: ${(error as Error).message}`, { cause: error });
    }
  });
}

/** Makes a function that evaluates code as an indirect `eval` does, but among other globals. */
export function evaluatorFor(globals: object): (code: unknown) => unknown {
  const code = "function(){return eval(arguments[0])}";
  const file: CommonJsFile = run(`({${bindCode(code, code)}})`, "eval");
  // The code may be the text of a compiled function.
  return file.bind(globals, { self: (value) => value, symbol: Symbol }).bind(globals);
}
