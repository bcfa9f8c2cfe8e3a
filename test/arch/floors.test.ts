/** The floors hold, and no files import each other in a circle. */
import { describe, expect, test } from "vitest";
import { bytecodeRule, circlesOf, floorRule } from "./floors.ts";
import { codeFiles, sourceFile } from "./source-tree.ts";

const files = codeFiles();

describe("floors", () => {
  test("every folder of a room with floors imports only from folders below it", () => {
    expect(files.flatMap(floorRule)).toEqual([]);
  });

  test.each([
    ["runtime/engine/store/file/x.ts", 'import { a } from "../merge/a.ts";'],
    ["runtime/engine/store/merge/x.ts", 'import type { A } from "../schema/a.ts";'],
    ["runtime/engine/store/merge/x.ts", 'import { a } from "../sqlite-store.ts";'],
    ["runtime/engine/service/x.ts", 'const a = await import("../live/a.ts");'],
    ["sim/host/x.ts", 'import type { A } from "../world/a.ts";'],
    ["runtime/engine/elsewhere/x.ts", ""],
  ])("in %s it finds %s", (path, text) => {
    expect(floorRule(sourceFile(path, text))).toHaveLength(1);
  });

  test.each([
    [
      "runtime/engine/live/x.ts",
      'import { a } from "../service/a.ts"; import { b } from "./b.ts";',
    ],
    ["runtime/engine/store/sqlite-store.ts", 'import { a } from "./local/a.ts";'],
    ["runtime/engine/transport/quic/x.ts", 'import { a } from "../tcp/a.ts";'],
    ["runtime/engine/store/file/x.ts", 'import { a } from "../../../../core/base/assert.ts";'],
  ])("in %s it passes %s", (path, text) => {
    expect(floorRule(sourceFile(path, text))).toEqual([]);
  });
});

describe("bytecode", () => {
  test("only runtime/base/sqlite/analysis reads it", () => {
    expect(files.flatMap(bytecodeRule)).toEqual([]);
  });

  test.each([
    ["runtime/engine/live/x.ts", "const a = program.some(({ opcode }) => b);", 1],
    ["runtime/engine/live/x.ts", "db.prepare(`EXPLAIN ${sql}`);", 1],
    ["runtime/engine/live/x.ts", 'db.prepare(`EXPLAIN QUERY PLAN ${sql}`); verb === "EXPLAIN";', 0],
    ["runtime/base/sqlite/analysis/x.ts", "db.prepare(`EXPLAIN ${sql}`).get().opcode;", 0],
  ])("in %s, %s has %d problems", (path, text, count) => {
    expect(bytecodeRule(sourceFile(path, text))).toHaveLength(count);
  });
});

describe("circles", () => {
  test("no files import each other in a circle", () => {
    expect(circlesOf(files)).toEqual([]);
  });

  test("a circle is found by values, not by types", () => {
    const a = sourceFile("core/a.ts", 'import { b } from "./b.ts";');
    const b = (text: string) => sourceFile("core/b.ts", `${text} { a } from "./a.ts";`);
    expect(circlesOf([a, b("import")])).toEqual([["core/a.ts", "core/b.ts", "core/a.ts"]]);
    expect(circlesOf([a, b("export")])).toHaveLength(1);
    expect(circlesOf([a, b("import type")])).toEqual([]);
  });
});
