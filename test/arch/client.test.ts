/** `patina/client` runs in browsers too: what it consists of imports no package, and nothing of Node.js. */
import { stripTypeScriptTypes } from "node:module";
import { posix } from "node:path";
import { describe, expect, test } from "vitest";
import { type Import, importsOf } from "./rules.ts";
import { codeFiles, type SourceFile, sourceFile } from "./source-tree.ts";

const files = new Map(codeFiles().map((file) => [file.path, file]));

/** What a program loads with `path`, and from where it takes what is not in the repository. */
function reachOf(path: string): { readonly files: ReadonlySet<string>; readonly others: string[] } {
  const found = new Set<string>();
  const others: string[] = [];
  const visit = (at: string): void => {
    const file = files.get(at);
    if (found.has(at) || file === undefined) return;
    found.add(at);
    for (const { from, line } of loadsOf(file)) {
      if (from.startsWith(".")) visit(posix.join(posix.dirname(at), from));
      else others.push(`${at}:${line} ${from}`);
    }
  };
  visit(path);
  return { files: found, others };
}

/** Types are gone when a program runs. */
function loadsOf({ path, text }: SourceFile): Import[] {
  return importsOf(sourceFile(path, stripTypeScriptTypes(text)).tokens);
}

describe("what programs load", () => {
  test("the client takes nothing that browsers lack", () => {
    const { files: reached, others } = reachOf("runtime/client/client.ts");
    expect(others).toEqual([]);
    expect(reached.size).toBeGreaterThan(10);
  });

  test("what Node.js alone has is found", () => {
    expect(reachOf("runtime/cli/common/find-node.ts").others).toContainEqual(
      expect.stringContaining("node:fs"),
    );
  });
});
