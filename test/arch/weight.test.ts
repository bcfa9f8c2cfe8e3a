/** What a node loads into each of its processes before anything happens: memory that every host gives. */
import { describe, expect, test } from "vitest";
import { loadedBy } from "./floors.ts";
import { codeFiles, sourceFile } from "./source-tree.ts";

const files = codeFiles();

describe("weight", () => {
  test.each([
    [
      "the main process",
      "runtime/cli/agent/agent.ts",
      "writes",
      "runtime/engine/store/sqlite-store.ts",
    ],
    ["the main process", "runtime/cli/agent/agent.ts", "replicates", "core/node/replica.ts"],
    [
      "the main process",
      "runtime/cli/agent/agent.ts",
      "checks seals",
      "runtime/engine/replication/thread/signatures/signing.ts",
    ],
    [
      "the network thread",
      "runtime/engine/replication/thread/net-worker.ts",
      "opens databases",
      "runtime/engine/store/database/open-database.ts",
    ],
    [
      "the main process",
      "runtime/cli/agent/agent.ts",
      "serves PostgreSQL clients",
      "runtime/front/postgres/errors.ts",
    ],
    [
      "the network thread",
      "runtime/engine/replication/thread/net-worker.ts",
      "votes",
      "core/agreement/agreement.ts",
    ],
    ["the writer", "runtime/engine/writer/process/main.ts", "replicates", "core/node/replica.ts"],
  ])("%s (%s) starts without the code that %s", (_, entry, _what, file) => {
    const loaded = loadedBy(files, entry);
    expect(loaded.size).toBeGreaterThan(100);
    expect(loaded).not.toContain(file);
  });

  test("what a file imports by value is loaded with it, with all that this imports; a type or a later import is not", () => {
    const text =
      'import { b } from "./b.ts"; import type { D } from "./d.ts"; await import("./e.ts");';
    const some = [
      sourceFile("core/a.ts", text),
      sourceFile("core/b.ts", 'export { c } from "./c.ts";'),
    ];
    expect([...loadedBy(some, "core/a.ts")]).toEqual(["core/a.ts", "core/b.ts", "core/c.ts"]);
  });
});
