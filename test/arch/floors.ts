/**
 * A large room stands on floors: a folder imports only from folders on floors below its own, so that each
 * can be understood, and replaced, with what is under it alone. `docs/internals/architecture.md` says what is where.
 */
import { posix } from "node:path";
import { importsOf, type Rule } from "./rules.ts";
import type { SourceFile } from "./source-tree.ts";

/** From the top down; "." stands for the folder's own files. Folders on one floor know nothing of each other. */
const floors: Readonly<Record<string, readonly string[]>> = {
  sim: [
    "labs shrink random-schema picture",
    "run",
    "module catalog fleet search",
    "workloads",
    "history",
    "protocol faults",
    "world",
    "measure check",
    "host built-in",
    "scenario store",
    "network",
    "kernel",
  ],
  "runtime/cli": [
    ".",
    "project demo doctor services repeat",
    "shell config check run setup",
    "import",
    "backup",
    "agent export token",
    "agreement completion consul docs experiment history left-out lock quarantine query replay revert schema sim status template tls why",
    "common",
  ],
  "runtime/lab": ["repeat", "study real", "run", "whole", "os", "cluster disk loader plot"],
  "runtime/lab/os": ["closures", ".", "user", "program", "builtins", "kernel"],
  "runtime/lab/whole": [
    ".",
    "workloads",
    "application",
    "calls programs",
    "nodes",
    "hosts",
    "clients",
  ],
  "runtime/front": ["workers", "admin consul dns http postgres", "common"],
  "runtime/engine": [
    "joining replication",
    "agreement",
    "backup catalog live revert",
    "observe readers writer",
    "service",
    "rights",
    "config",
    "store transport",
    "security",
  ],
  "runtime/engine/store": [
    ".",
    "erase plan revert",
    "check local migration",
    "copies merge schema",
    "database",
    "history sequences",
    "capture",
    "tables",
    "clocks",
    "log",
    "file",
  ],
  "runtime/base": ["sqlite", "process", "."],
};

export const floorRule: Rule = ({ path, tokens }) =>
  Object.entries(floors).flatMap(([room, rows]) => {
    if (!path.startsWith(`${room}/`)) return [];
    const folderOf = (file: string): string =>
      posix.dirname(posix.relative(room, file)).split("/")[0] as string;
    const floorOf = (name: string): number =>
      rows.findIndex((row) => row.split(" ").includes(name));
    const folder = folderOf(path);
    if (floorOf(folder) < 0) return [`${path}: ${folder} has no floor; give it one in floors.ts`];
    return importsOf(tokens).flatMap(({ from, line }) => {
      const target = posix.join(posix.dirname(path), from);
      if (!from.startsWith(".") || !target.startsWith(`${room}/`)) return [];
      const other = folderOf(target);
      if (other === folder || floorOf(other) > floorOf(folder)) return [];
      return [`${path}:${line} imports ${target}: ${other} is not below ${folder}`];
    });
  });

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
