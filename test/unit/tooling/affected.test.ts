import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { changedFiles, treeOf } from "../../affected/changes.ts";
import { Chooser } from "../../affected/choose.ts";
import { knownReads, ofAllTests } from "../../affected/known-reads.ts";
import { Tree } from "../../affected/tree.ts";
import { testFolder } from "../../support/folders.ts";

const [a, b] = ["test/a/a.test.ts", "test/b/b.test.ts"] as const;

function choose(files: Record<string, string>, changed: string, known: typeof knownReads = {}) {
  const tree = new Tree([a, b, changed, ...Object.keys(files)], (path) => files[path] ?? "");
  return Object.fromEntries(new Chooser(tree, known).choose([changed]));
}

test.each([
  ['import { x } from "../../core/x.ts";', "core/x.ts"],
  ['import { type X } from "../../core/x.ts";', "core/x.ts"],
  ['export * from "../../core/x.ts";', "core/x.ts"],
  ['await import("../../core/x.ts");', "core/x.ts"],
  [`await import(\`../../core/part-\${name}.ts\`);`, "core/part-x.ts"],
  ['new Worker(new URL("./x.ts", import.meta.url));', "test/a/x.ts"],
  ["new Worker(new URL(name, import.meta.url));", "test/a/x.ts"],
  [`new URL(\`\${name}.ts\`, import.meta.url);`, "test/a/x.ts"],
  ['join(import.meta.dirname, "programs");', "test/a/programs/deep/x.mjs"],
  ["join(import.meta.dirname, name);", "test/a/x.mjs"],
  ['join(import.meta.dirname, "../..");', "docs/x.md"],
  ['import { root } from "./support.ts";', "docs/x.md"],
  ['readFileSync("docs/x.md");', "docs/x.md"],
  ['write(`import "patina/sim";`);', "packaging/exports/sim.ts"],
])("a test with %s depends on %s", (text, changed) => {
  expect(Object.keys(choose({ [a]: text }, changed))).toEqual([a]);
});

test.each(['import type { X } from "../../core/x.ts";', '// See "core/x.ts".'])(
  "%s is no dependency",
  (text) => {
    expect(choose({ [a]: text }, "core/x.ts")).toEqual({});
  },
);

test("the reason leads through programs and cycles to the change", () => {
  const files = {
    [a]: 'fork(new URL("../../runtime/main.ts", import.meta.url));',
    "runtime/main.ts": 'import "./x.ts";',
    "runtime/x.ts": 'import "./main.ts";',
  };
  expect(choose(files, "runtime/x.ts")).toEqual({ [a]: "runtime/main.ts > runtime/x.ts" });
});

test.each(["package-lock.json", "core/tsconfig.json", "test/x.ts"])(
  "%s affects all tests",
  (changed) => {
    const files = {
      "vitest.config.ts": 'setupFiles: ["test/setup.ts"]',
      "test/setup.ts": 'import "./x.ts";',
    };
    expect(Object.keys(choose(files, changed))).toEqual([a, b]);
  },
);

test("a test that imports another depends on what that one does", () => {
  const files = { [a]: 'import "../b/b.test.ts";', [b]: 'import "./x.ts";' };
  expect(Object.keys(choose(files, "test/b/x.ts"))).toEqual([a, b]);
});

test("data that no test names affects the nearest tests", () => {
  expect(Object.keys(choose({}, "test/b/data/x.bin"))).toEqual([b]);
  expect(Object.keys(choose({}, "test/data/x.bin"))).toEqual([a, b]);
});

test("what is read only on request affects the tests that request it", () => {
  const files = {
    [a]: 'import "../../runtime/x.ts"; get("/page");',
    [b]: 'import "../../runtime/x.ts";',
    "runtime/x.ts": 'join(import.meta.dirname, "..");',
  };
  const known = { "runtime/x.ts": { paths: ["docs"], onlyIf: /page/ } };
  expect(Object.keys(choose(files, "docs/x.md", known))).toEqual([a]);
});

test("an import that one caller never runs still counts for another caller", () => {
  const starts = 'new URL("./main.ts", import.meta.url);';
  const files = {
    [a]: 'import "../../runtime/part.ts"; import "../../runtime/whole.ts";',
    [b]: 'import "../../runtime/part.ts";',
    "runtime/part.ts": starts,
    "runtime/whole.ts": starts,
    "runtime/main.ts": 'import("./x.ts");',
  };
  const known = { "runtime/part.ts": { paths: [], neverLoads: "runtime/x.ts" } };
  expect(Object.keys(choose(files, "runtime/x.ts", known))).toEqual([a]);
});

test("changes include commits since the base, edits, new files and both names of a renamed file", () => {
  const cwd = testFolder();
  const settings = ["user.name=a", "user.email=a@example.com", "commit.gpgsign=false"].flatMap(
    (one) => ["-c", one],
  );
  const git = (...words: string[]) =>
    execFileSync("git", [...settings, ...words], { cwd, stdio: "pipe" });
  for (const name of ["kept", "edited", "old"]) writeFileSync(join(cwd, name), name);
  git("init");
  git("add", ".");
  git("commit", "-m", "first");
  git("mv", "old", "renamed");
  git("commit", "-m", "second");
  for (const name of ["edited", "né w"]) writeFileSync(join(cwd, name), "");
  expect(changedFiles(cwd, "HEAD")).toEqual(["edited", "né w"]);
  expect(changedFiles(cwd, "HEAD~")).toEqual(["edited", "old", "renamed", "né w"]);
  expect(treeOf(cwd, ["old"]).textOf("old")).toBe("");
  expect(() => changedFiles(cwd, "nowhere")).toThrow("nowhere");
});

describe("in this repository", () => {
  const tree = treeOf(join(import.meta.dirname, "../../.."));
  const chooser = new Chooser(tree);

  test("the known reads name paths that exist", () => {
    const named = Object.entries(knownReads).flatMap(([file, known]) => [
      file,
      known.neverLoads ?? file,
      ...known.paths,
    ]);
    expect([...named, ...ofAllTests].filter((path) => tree.at(path).length === 0)).toEqual([]);
  });

  test.each([
    [
      "runtime/engine/writer/process/main.ts",
      "integration/postgres/protocol",
      "golden/conversations",
    ],
    ["runtime/cli/doctor/command.ts", "integration/cli/usage", "integration/postgres/protocol"],
    ["visualizer/index.html", "e2e/visualizer", "integration/postgres/protocol"],
    ["docs/operate/backup.md", "e2e/site", "integration/cli/tls"],
    ["packaging/patina.service", "integration/packaging/package", "golden/conversations"],
    ["test/golden/graft.txt", "golden/conversations", "integration/packaging/package"],
  ])("%s affects %s, but not %s", (changed, affected, spared) => {
    const chosen = chooser.choose([changed]);
    expect(chosen.has(`test/${affected}.test.ts`)).toBe(true);
    expect(chosen.get(`test/${spared}.test.ts`)).toBeUndefined();
  });

  test("without a change no test is chosen", () => {
    expect(chooser.choose([]).size).toBe(0);
  });
});
