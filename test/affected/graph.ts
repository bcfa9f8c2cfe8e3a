/** Follows imports and named paths from a test to all the files that it depends on. */
import { posix } from "node:path";
import type { KnownReads } from "./known-reads.ts";
import { type Named, namedPaths } from "./named-paths.ts";
import { isCode, isTest, type Tree } from "./tree.ts";

/** Each file or folder that was reached, nearest first, and what led to it. "." stands for all files. */
export type Reached = ReadonlyMap<string, string | null>;

export class Graph {
  readonly #tree: Tree;
  readonly #known: Readonly<Record<string, KnownReads>>;
  readonly #named = new Map<string, Named>();
  readonly #edges = new Map<string, readonly string[]>();

  constructor(tree: Tree, known: Readonly<Record<string, KnownReads>>) {
    this.#tree = tree;
    this.#known = known;
  }

  namedBy(file: string): Named {
    if (!isCode(file)) return { imports: [], paths: [] };
    const named = this.#named.get(file) ?? namedPaths(file, this.#tree);
    this.#named.set(file, named);
    return named;
  }

  reachedFrom(test: string): Reached {
    const reached = new Map<string, string | null>([[test, null]]);
    const followed = new Set<string>();
    const follow = (paths: readonly string[], from: string | null): void => {
      const queue = paths.map((path) => [path, from] as const);
      for (const [path, by] of queue) {
        if (!reached.has(path)) reached.set(path, by);
        // Another test in a folder of fixtures is not run by this one.
        if (followed.has(path) || (isTest(path) && !this.#tree.files.has(by ?? test))) continue;
        const skipped = this.#known[by ?? ""]?.neverLoads;
        const all = this.#edgesOf(path);
        const edges = skipped === undefined ? all : all.filter((next) => next !== skipped);
        // Otherwise it is followed again if something else starts the same program.
        if (edges.length === all.length) followed.add(path);
        for (const next of edges) if (!followed.has(next)) queue.push([next, path]);
      }
    };
    follow([test], null);
    const texts = [...reached.keys()]
      .filter((path) => /^(test|bench)\//.test(path) && isCode(path))
      .map(this.#tree.textOf);
    // This loop also visits what it adds.
    for (const path of reached.keys()) {
      const known = this.#known[path];
      if (known !== undefined && texts.some((text) => known.onlyIf?.test(text)))
        follow(known.paths, path);
    }
    return reached;
  }

  #edgesOf(path: string): readonly string[] {
    const edges = this.#edges.get(path) ?? this.#findEdges(path);
    this.#edges.set(path, edges);
    return edges;
  }

  #findEdges(path: string): readonly string[] {
    if (path === ".") return [];
    if (!this.#tree.files.has(path)) return this.#tree.at(path);
    const { imports, paths } = this.namedBy(path);
    const known = this.#known[path];
    if (known === undefined) return [...imports, ...paths];
    return [
      ...imports,
      ...paths.filter((named) => this.#tree.files.has(named)),
      ...(known.onlyIf === undefined ? known.paths : []),
      ...(known.followsLinks === true ? linkedPaths(this.#tree) : []),
    ];
  }
}

function linkedPaths(tree: Tree): string[] {
  return [...tree.files]
    .filter((file) => file.endsWith(".md"))
    .flatMap((page) =>
      [...tree.textOf(page).matchAll(/(?:\]\(|\]: |(?:src|href)=")([^\s)"#]+)/g)].map(
        ([, link = ""]) => posix.join(posix.dirname(page), link).replace(/\/$/, ""),
      ),
    );
}
