/**
 * Compiles a file of the node's program into a function that each simulated thread calls, with its own globals. Unlike
 * the loader of users' modules, it makes imports plain variables: a node has too much code to call a getter at each use.
 */
import { runInThisContext } from "node:vm";
import { simple } from "acorn-walk";
import { type Edited, Edits } from "../../loader/edits.ts";
import { type Binding, Links } from "../../loader/links.ts";
import {
  hasTopLevelAwait,
  readSource,
  readText,
  type Source,
  usesOfGlobals,
} from "../../loader/source.ts";
import { globalNames } from "../builtins/globals.ts";
import { cachedCode, hashOfCompiler } from "./code-cache.ts";
import { importsOfConstant } from "./constant-files.ts";

export type Exports = Record<string, unknown>;

/** What a compiled file knows as `$patina`. */
export interface FileHost {
  readonly meta: object;
  /** Evaluates an imported file, and calls `bind` with its exports. In a cycle it calls it again when they are complete. */
  link(specifier: string, bind: (exports: Exports) => void): void;
  export(exports: Exports): void;
  import(specifier: string): Promise<Exports>;
  commonJs(body: (...parameters: unknown[]) => void): void;
}

export interface Compiled {
  /** Returns a promise if the file has a top-level `await`. */
  readonly body: (host: FileHost, globals: object) => Promise<void> | undefined;
  /** Helps to decide whether all simulated threads can share one instance of the file. See `constant-files.ts`. */
  readonly importsOfConstant?: readonly string[] | null;
}

const opening = `({body:($patina,{${globalNames.join()}})=>`;
/** `process` is linked like an import, so that a file which all threads share sees the running thread's `process`. */
const processCode = `$patina.link("node:process",$patinaFrom=>{process=$patinaFrom.default});`;

/** Rewrites a source file into the code of a `Compiled`, keeping its line numbers. */
export function rewrite(source: Source): Edited {
  const edits = new Edits(source.text);
  if (source.text.startsWith("#!")) edits.replace({ start: 0, end: 2 }, "//");
  simple(source.tree, {
    ImportExpression: ({ start }) =>
      edits.replace({ start, end: start + "import".length }, "$patina.import"),
    MetaProperty({ meta }) {
      if (meta.name === "import") edits.replace(meta, "$patina");
    },
  });
  if (source.format === "commonjs") {
    const wrapper = "function(exports,require,module,__filename,__dirname){";
    return edits.apply(`${opening}$patina.commonJs(${wrapper}`, "\n})})");
  }
  const links = new Links(source, edits, (specifier) => specifier);
  const locals = [...links.exports].filter(
    (entry): entry is [string, string] => typeof entry[1] === "string",
  );
  // Function declarations are exported first, since a file in an import cycle may use them before this file is evaluated.
  const hoisted = locals.filter(
    ([, local]) => source.scopes[0].set.get(local)?.defs[0]?.type === "FunctionName",
  );
  const head = [
    `${opening}(${hasTopLevelAwait(source) ? "async " : ""}function(){"use strict";`,
    links.imports.size > 0 ? `var ${[...links.imports.keys()].join()};` : "",
    exportCode(hoisted),
    usesOfGlobals(source, "process").size > 0 ? processCode : "",
    ...Array.from(links.requested, (specifier) => linkCode(links, specifier)),
  ];
  const taken = importsOfConstant(source, links);
  const tail = `\n;${exportCode(locals)}})(),importsOfConstant:${JSON.stringify(taken)}})`;
  return edits.apply(head.join(""), tail);
}

function exportCode(entries: readonly (readonly [name: string, value: string])[]): string {
  const fields = entries.map(([name, value]) => `${JSON.stringify(name)}:${value}`);
  return fields.length === 0 ? "" : `$patina.export({${fields.join()}});`;
}

function linkCode({ imports, exports, stars }: Links, specifier: string): string {
  const takenBy = (bindings: Iterable<[string, string | Binding]>): [string, string][] =>
    [...bindings].flatMap(([name, from]) => {
      if (typeof from === "string" || from.url !== specifier) return [];
      const member = from.name === null ? "" : `[${JSON.stringify(from.name)}]`;
      return [[name, `$patinaFrom${member}`]];
    });
  const steps = [
    ...takenBy(imports).map(([local, value]) => `${local}=${value};`),
    stars.includes(specifier) ? "$patina.export($patinaFrom);" : "",
    exportCode(takenBy(exports)),
  ];
  return `$patina.link(${JSON.stringify(specifier)},$patinaFrom=>{${steps.join("")}});`;
}

/** Names a compiled file in stack traces and in V8's coverage, apart from the one that Node.js may have loaded. */
export const compiledSuffix = "?simulated";

/** Texts that are compiled in place of files, by URL, as when a bug is planted. Set one before its file is first used. */
export const replacedTexts: Map<string, string> = new Map();

let compilerHash: string | undefined;

export function compile(url: string): Compiled {
  const text = replacedTexts.get(url) ?? readText(url);
  compilerHash ??= hashOfCompiler(
    import.meta.url,
    opening,
    "./constant-files.ts",
    "./harmless-variables.ts",
  );
  const code = cachedCode(compilerHash + text, () => rewrite(readSource(url, text)).code);
  return runInThisContext(code, { filename: url + compiledSuffix });
}
