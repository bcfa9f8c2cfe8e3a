/**
 * `runtime/` stands on floors: a folder imports only from folders on floors below its own, so that each
 * can be understood, and replaced, with what is under it alone. `docs/architecture.md` says what is where.
 */
import { posix } from "node:path";
import { importsOf, type Rule } from "./rules.ts";
import type { SourceFile } from "./source-tree.ts";

/** From the top down. Folders on one floor know nothing of each other. */
export const floors: readonly (readonly string[])[] = [
  ["cli"],
  ["node", "client", "simulation"],
  ["workers"],
  ["http", "consul", "dns", "postgres", "admin", "replication"],
  ["front"],
  ["live", "backup", "catalog"],
  ["observe", "readers", "writer"],
  ["service"],
  ["rights"],
  ["config", "cluster"],
  ["store/simulated"],
  ["transport", "store"],
  ["store/plan"],
  ["store/check", "store/local", "store/migration"],
  ["store/merge", "store/schema"],
  ["store/engine"],
  ["store/capture"],
  ["store/tables"],
  ["store/clocks"],
  ["store/log"],
  ["store/file"],
  ["sqlite"],
  ["security", "process", "replay"],
];

/** A file directly in `store/` belongs to `store`, one in a folder there to that folder. */
function folderOf(path: string): string {
  const [, folder = "", inner = "", file] = path.split("/");
  return folder === "store" && file !== undefined ? `store/${inner}` : folder;
}

const floorOf = (folder: string): number => floors.findIndex((row) => row.includes(folder));

export const floorRule: Rule = (file) => {
  if (!file.path.startsWith("runtime/")) return [];
  const folder = folderOf(file.path);
  if (floorOf(folder) < 0)
    return [`${file.path}: ${folder} has no floor; give it one in floors.ts`];
  const problems: string[] = [];
  for (const { from, line } of importsOf(file.tokens)) {
    if (!from.startsWith(".")) continue;
    const target = posix.join(posix.dirname(file.path), from);
    if (!target.startsWith("runtime/")) continue;
    const other = folderOf(target);
    if (other === folder || floorOf(other) > floorOf(folder)) continue;
    problems.push(`${file.path}:${line} imports ${target}: ${other} is not below ${folder}`);
  }
  return problems;
};

/** Bytecode may change with any version of SQLite, so one folder holds all code that asks for it or reads it. */
export const bytecodeRule: Rule = ({ path, tokens }) => {
  if (!path.startsWith("runtime/") || path.startsWith("runtime/base/sqlite/analysis/")) return [];
  return tokens
    .filter(({ text }) => text === "opcode" || /^EXPLAIN (?!QUERY PLAN)/i.test(text))
    .map(
      ({ line }) =>
        `${path}:${line} reads SQLite's bytecode; move that to runtime/base/sqlite/analysis/`,
    );
};

/** Circles of files that import each other by value, each as the files on its way round. */
export function circlesOf(files: readonly SourceFile[]): string[][] {
  const targets = new Map(files.map((file) => [file.path, valueImportsOf(file)]));
  const done = new Set<string>();
  const way: string[] = [];
  const circles: string[][] = [];
  const visit = (path: string): void => {
    const at = way.indexOf(path);
    if (at >= 0) circles.push([...way.slice(at), path]);
    if (at >= 0 || done.has(path)) return;
    way.push(path);
    for (const target of targets.get(path) ?? []) visit(target);
    way.pop();
    done.add(path);
  };
  for (const { path } of files) visit(path);
  return circles;
}

/** All files that a program has loaded once `entry` runs: what it imports by value, and what that imports. */
export function loadedBy(files: readonly SourceFile[], entry: string): ReadonlySet<string> {
  const byPath = new Map(files.map((file) => [file.path, file]));
  const loaded = new Set([entry]);
  // A set goes on with what is added meanwhile.
  for (const path of loaded) {
    const file = byPath.get(path);
    if (file !== undefined) for (const target of valueImportsOf(file)) loaded.add(target);
  }
  return loaded;
}

/** Types are gone when a program runs, so `import type` makes no circle. */
function valueImportsOf({ path, tokens }: SourceFile): string[] {
  const targets: string[] = [];
  let isType = false;
  tokens.forEach(({ kind, text }, i) => {
    if (text === "import" || text === "export") isType = tokens[i + 1]?.text === "type";
    if (kind !== "string" || isType || !text.startsWith(".")) return;
    if (tokens[i - 1]?.text !== "from" && tokens[i - 1]?.text !== "import") return;
    targets.push(posix.join(posix.dirname(path), text));
  });
  return targets;
}
