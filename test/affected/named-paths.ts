/**
 * Finds the files and folders that a source file names. Imports, scripts of workers, programs and fixtures are all
 * named by strings, so every string that is a path counts, whatever is done with it.
 */
import { posix } from "node:path";
import { type Token, tokensOf } from "../arch/tokens.ts";
import type { Tree } from "./tree.ts";

export interface Named {
  /** What it imports when it runs. */
  readonly imports: readonly string[];
  /** All other files and folders. "." means that it finds the root, and so may read anything. */
  readonly paths: readonly string[];
}

/** The names under which modules export the root to others. */
const rootNames = new Set(["root", "programFolder"]);

const isText = (token?: Token): boolean => token?.kind === "string" || token?.kind === "template";

export function namedPaths(file: string, tree: Tree): Named {
  const tokens = tokensOf(tree.textOf(file));
  const folder = posix.dirname(file);
  const textAt = (i: number): string => tokens[i]?.text ?? "";
  const isMeta = (i: number, name: string): boolean =>
    textAt(i) === name && textAt(i - 2) === "meta";
  const findsItself = tokens.some((_, i) =>
    ["dirname", "filename", "url"].some((name) => isMeta(i, name)),
  );
  // The product's working directory is its user's, and it names pages and entry points only in messages.
  const isProduct = /^(core|sim|runtime|visualizer|experiments)\//.test(file);
  const imports: string[] = [];
  const paths: string[] = [];

  for (const [i, token] of tokens.entries()) {
    const { text } = token;
    if (isMeta(i, "dirname") && tokens[i + 2]?.kind !== "string") paths.push(folder);
    // The name in `new URL(name, import.meta.url)` may be computed.
    if (isMeta(i, "url") && textAt(i - 5) === "," && !isText(tokens[i - 6])) paths.push(folder);
    if (!isText(token)) continue;
    const clause = importClause(tokens, i);
    if (clause?.[0] === "type") continue;
    if (clause !== null || !isProduct) {
      for (const [, name] of text.matchAll(/\bpatina\/(\w+)/g))
        imports.push(`packaging/exports/${name}.ts`);
    }
    if (clause !== null) {
      if (text === "patina") imports.push("packaging/exports/main.ts");
      if (text.startsWith(".")) imports.push(pathIn(folder, token, tree));
      if (clause.some((name) => rootNames.has(name))) paths.push(".");
      continue;
    }
    const isFromHere =
      isMeta(i - 2, "dirname") ||
      (findsItself && textAt(i - 2) === "URL") ||
      textAt(i - 2) === "toMatchFileSnapshot" ||
      /^\.\.?\/.*\w/.test(text) ||
      (findsItself && (token.kind === "string" ? /^(\.\.\/|\w+[-./])/ : /^[\w.-]+\//).test(text));
    if (isFromHere) paths.push(pathIn(folder, token, tree));
    if (!isProduct && (/^\w+\//.test(text) || tree.files.has(text)))
      paths.push(pathIn(".", token, tree));
  }
  const existing = (all: string[]) => [...new Set(all)].filter((path) => tree.at(path).length > 0);
  return { imports: existing(imports), paths: existing(paths) };
}

/** The words between `import` or `export` and the string at `i`; null if the string names no module. */
function importClause(tokens: readonly Token[], i: number): string[] | null {
  const isWord = (at: number, ...words: string[]): boolean =>
    tokens[at]?.kind === "word" && words.includes(tokens[at].text);
  if (isWord(i - 1, "import") || (tokens[i - 1]?.text === "(" && isWord(i - 2, "import")))
    return [];
  if (!isWord(i - 1, "from") || tokens[i]?.kind !== "string") return null;
  let start = i;
  while (start > 0 && !isWord(start - 1, "import", "export")) start--;
  return tokens.slice(start, i).map(({ text }) => text);
}

/** A template, such as `dumps/${name}.sql`, names the whole folder in which it begins. */
function pathIn(folder: string, { kind, text }: Token, tree: Tree): string {
  // Vite's imports may end in a query.
  const resolve = (path: string): string => posix.join(folder, path).replace(/\/$|\?.*/, "");
  const isWhole = kind === "string" || tree.files.has(resolve(text));
  return resolve(isWhole ? text : text.slice(0, text.lastIndexOf("/") + 1));
}
