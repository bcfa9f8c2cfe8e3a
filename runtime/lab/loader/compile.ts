/** Compiles a user's source file into a function, so that each simulated process can evaluate it anew. Line numbers are kept. */
import { fileURLToPath } from "node:url";
import { runInThisContext } from "node:vm";
import type { AnyNode, Node } from "acorn";
import { ancestor } from "acorn-walk";
import { type Edited, Edits } from "./edits.ts";
import { defaultVariable, Links } from "./links.ts";
import { Probes } from "./probes.ts";
import { type Source, usesOfGlobals } from "./source.ts";

/** Reads each export of a file. */
export type Getters = Readonly<Record<string, () => unknown>>;

/** The first step hoists the file's functions and yields its exports, and the second evaluates it. */
export type ModuleBody = () => Generator<Getters, void>;

/** Takes the arguments of Node.js's module wrapper. */
export type CommonJsBody = (...parameters: unknown[]) => void;

export interface CompiledFile extends Edited {
  readonly source: Source;
  readonly links: Links;
  /** @param host what the compiled code knows as `$patina` */
  readonly bind: (imports: object) => (host: object) => ModuleBody | CommonJsBody;
}

/**
 * @param isWatched says which scopes are instrumented to report their variables (`probes.ts`)
 * @param former an earlier compilation, which is reused if the code would be the same
 */
export function compile(
  source: Source,
  isWatched: (scope: number) => boolean,
  former?: CompiledFile,
): CompiledFile {
  const edits = new Edits(source.text);
  if (source.text.startsWith("#!")) edits.replace({ start: 0, end: 2 }, "//");
  const links = new Links(source, edits);
  const locals = [...links.exports.values()].filter((local) => typeof local === "string");
  const probes = new Probes(source, edits, locals, isWatched);
  redirectExpressions(source, links, edits);

  // Through `with`, imports stay live and keep their names, also in a debugger.
  const scope = links.imports.size > 0 ? "with($patinaImports)" : "";
  const isModule = source.format === "module";
  const start = isModule ? moduleStart(links, locals, probes) : commonJsStart(source, probes);
  const head = `$patinaImports=>{${scope}return $patina=>${start}`;
  const edited = edits.apply(head, "\n}}");
  if (edited.code === former?.code) return former;
  const filename = isModule ? source.url : fileURLToPath(source.url);
  const bind = runInThisContext(edited.code, { filename, columnOffset: -head.length });
  return { ...edited, source, links, bind };
}

function moduleStart(links: Links, locals: readonly string[], probes: Probes): string {
  const getters = locals.map((name) => `["${name}"]:()=>${probes.read(name)}`);
  const naming = links.hasUnnamedFunction ? `$patina.nameDefault(${defaultVariable});` : "";
  return `function*(){"use strict";${probes.prologue}${naming}yield{${getters.join()}};`;
}

function commonJsStart({ scopes: [top] }: Source, probes: Probes): string {
  const mode = top.isStrict ? '"use strict";' : "";
  return `function(exports,require,module,__filename,__dirname){${mode}${probes.prologue}`;
}

/** Rewrites the expressions that would mean something else in a function than in a file. */
export function redirectExpressions(source: Source, links: Links, edits: Edits): void {
  const symbols = usesOfGlobals(source, "Symbol");
  const imported = new Set<unknown>(
    source.scopes[0].variables
      .filter(({ name }) => links.imports.has(name))
      .flatMap(({ references }) => references.map(({ identifier }) => identifier)),
  );
  const redirectCall = (callee: Node, ancestors: readonly AnyNode[]): void => {
    if (symbols.has(callee)) edits.replace(callee, "$patina.symbol");
    if (!imported.has(callee)) return;
    // Within `with`, a plain call would get the imports as `this`. A statement must not begin with a parenthesis,
    // since the line before it may lack a semicolon.
    const isFirst = ancestors.some(
      ({ type, start }) => type === "ExpressionStatement" && start === callee.start,
    );
    edits.wrap(callee, isFirst ? "0,(0," : "(0,", ")");
  };
  ancestor(source.tree, {
    CallExpression: ({ callee }, _state, ancestors) => redirectCall(callee, ancestors),
    TaggedTemplateExpression: ({ tag }, _state, ancestors) => redirectCall(tag, ancestors),
    ImportExpression: ({ start }) =>
      edits.replace({ start, end: start + "import".length }, "$patina.import"),
    MetaProperty({ meta }) {
      if (meta.name === "import") edits.replace(meta, "$patina");
    },
  });
}
