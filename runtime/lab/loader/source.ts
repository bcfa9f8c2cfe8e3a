/** Resolves and parses a source file of a user's module as Node.js does, so that the loader can rewrite it. */
import { readFileSync } from "node:fs";
import { registerHooks, stripTypeScriptTypes } from "node:module";
import { type Node, parse, type Program, type Token } from "acorn";
import { recursive } from "acorn-walk";
import { analyze, type Scope } from "eslint-scope";
import { countBefore } from "../../../core/base/bisect.ts";
import { ownEntry } from "../../engine/config/user-module.ts";

export interface Source {
  readonly url: string;
  readonly format: "module" | "commonjs";
  /** The file's JavaScript. Types are replaced by spaces, so all positions are the user's. */
  readonly text: string;
  readonly tree: Program;
  readonly tokens: readonly Token[];
  /** The scope of the top level, and then those within it. */
  readonly scopes: readonly [Scope, ...Scope[]];
}

/** @throws SyntaxError */
export function readSource(url: string, written: string = readText(url)): Source {
  const { pathname } = new URL(url);
  const text = pathname.endsWith("ts") ? stripTypes(written) : written;
  if (resolveImport(url, url).format?.startsWith("module")) return parseAs("module", url, text);
  try {
    // Declared, so that they are analyzed like the file's other variables.
    return parseAs("commonjs", url, `${text}\n;var module, exports;`);
  } catch {
    return parseAs("module", url, text);
  }
}

/** The text of a file, without a byte order mark. */
export function readText(url: string): string {
  return new TextDecoder().decode(readFileSync(new URL(url)));
}

function parseAs(format: Source["format"], url: string, text: string): Source {
  const tokens: Token[] = [];
  const tree = parse(text, {
    ecmaVersion: "latest",
    sourceType: format,
    ranges: true,
    locations: true,
    onToken: tokens,
  });
  const options = { ecmaVersion: 2026, sourceType: format, ignoreEval: true };
  const [_global, top, ...inner] = analyze(tree as never, options).scopes;
  return { url, format, text, tree, tokens, scopes: [top as Scope, ...inner] };
}

function stripTypes(text: string): string {
  // Node.js 24 calls the function experimental, although it has just loaded the file with it.
  const emitWarning: unknown = Reflect.get(process, "emitWarning");
  process.emitWarning = () => {};
  try {
    return stripTypeScriptTypes(text);
  } finally {
    Reflect.set(process, "emitWarning", emitWarning);
  }
}

/** Asks Node.js what an import in `parentURL` names. The format is absent if only the file's syntax can tell. */
export function resolveImport(
  parentURL: string,
  specifier: string,
): { url: string; format?: string } {
  let format: string | undefined;
  const hooks = registerHooks({
    resolve(given, context, next) {
      const found = next(given, { ...context, parentURL });
      format = found.format ?? undefined;
      return found;
    },
  });
  try {
    const url = ownEntry(specifier) ?? import.meta.resolve(specifier);
    return { url, format };
  } finally {
    hooks.deregister();
  }
}

/** The index of the first token that begins at or after `offset`. */
export function tokenIndex({ tokens }: Source, offset: number): number {
  return countBefore(tokens, ({ start }) => start < offset);
}

/** The first token of a kind, such as `=>`, from `offset` on. The grammar must guarantee one. */
export function nextToken(source: Source, offset: number, label: string): Token {
  for (let i = tokenIndex(source, offset); ; i++) {
    const token = source.tokens[i] as Token;
    if (token.type.label === label) return token;
  }
}

/** The identifiers that refer to a global, such as `Symbol`, and not to a variable of that name. */
export function usesOfGlobals({ scopes: [top] }: Source, ...names: string[]): Set<Node> {
  const uses = top.through.filter(({ identifier }) => names.includes(identifier.name));
  return new Set(uses.map(({ identifier }) => identifier as unknown as Node));
}

export function hasTopLevelAwait({ tree }: Source): boolean {
  let isFound = false;
  recursive(tree, null, {
    Function() {},
    AwaitExpression() {
      isFound = true;
    },
    ForOfStatement(node, state, visit) {
      isFound ||= node.await;
      for (const part of [node.left, node.right, node.body]) visit(part, state);
    },
    VariableDeclaration(node, state, visit) {
      isFound ||= node.kind === "await using";
      for (const part of node.declarations) visit(part, state);
    },
  });
  return isFound;
}
