/** Chooses the test files that changes can affect. */
import { posix } from "node:path";
import { Graph, type Reached } from "./graph.ts";
import { knownReads, ofAllTests } from "./known-reads.ts";
import { isCode, isTest, type Tree } from "./tree.ts";

const config = "vitest.config.ts";

export class Chooser {
  readonly #reached: ReadonlyMap<string, Reached>;
  readonly #common: ReadonlySet<string>;

  constructor(tree: Tree, known = knownReads) {
    const graph = new Graph(tree, known);
    const tests = [...tree.files].filter(isTest).sort();
    this.#reached = new Map(tests.map((test) => [test, graph.reachedFrom(test)]));
    const loaded = new Set([config, ...graph.namedBy(config).paths.filter(isCode)]);
    for (const file of loaded) for (const next of graph.namedBy(file).imports) loaded.add(next);
    this.#common = new Set([...loaded, ...ofAllTests]);
  }

  /** @returns the reason for each chosen file */
  choose(changed: readonly string[]): Map<string, string> {
    const tests = [...this.#reached.keys()];
    const common = changed.find((file) => this.#common.has(file) || isSetting(file));
    if (common !== undefined)
      return new Map(tests.map((test) => [test, `all tests depend on ${common}`]));
    const strays = changed
      .filter((file) => this.#isStray(file))
      .map((file) => ({ file, folder: nearestWithTests(file, tests) }));
    const isChanged = new Set(changed);
    const chosen = new Map<string, string>();
    for (const [test, reached] of this.#reached) {
      const found = reached.keys().find((path) => isChanged.has(path));
      const stray = strays.find(({ folder }) => test.startsWith(`${folder}/`));
      if (found === test) chosen.set(test, "changed");
      else if (found !== undefined) chosen.set(test, describe(chainTo(found, reached)));
      else if (stray !== undefined) chosen.set(test, `may read ${stray.file}, which no test names`);
      else if (reached.has(".") && changed.length > 0)
        chosen.set(test, describe([...chainTo(".", reached).slice(0, -1), "any file"]));
    }
    return chosen;
  }

  /** Data among the tests is there to be read, so it must be read in a way that was not recognized. */
  #isStray(file: string): boolean {
    const isData = file.startsWith("test/") && !isCode(file);
    return (
      isData && !this.#reached.values().some((reached) => reached.has(file) && !reached.has("."))
    );
  }
}

/** Tools find these by themselves. */
function isSetting(file: string): boolean {
  return /^(?!.*\.md$)[^/]+$|\/tsconfig[^/]*\.json$/.test(file);
}

function nearestWithTests(path: string, tests: readonly string[]): string {
  const folder = posix.dirname(path);
  const isFound = folder === "test" || tests.some((test) => test.startsWith(`${folder}/`));
  return isFound ? folder : nearestWithTests(folder, tests);
}

function describe(chain: readonly string[]): string {
  return (chain.length > 4 ? [chain[0], "...", ...chain.slice(-2)] : chain).join(" > ");
}

/** Without the test itself. */
function chainTo(path: string, reached: Reached): string[] {
  const from = reached.get(path) ?? null;
  return from === null ? [] : [...chainTo(from, reached), path];
}
