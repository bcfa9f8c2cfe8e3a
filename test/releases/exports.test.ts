/** A program written against a release compiles and runs. */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import {
  API,
  type Project,
  SymbolFlags,
  type Symbol as TypeSymbol,
} from "typescript/unstable/sync";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import * as released from "./programs/73f89dea.ts";
import * as unreleased from "./programs/unreleased.ts";
import { removals } from "./removals.ts";
import { recorded, recordedSurface, root, type Surface, surfaceOf } from "./surface.ts";
import { type Exports, typeBreaks } from "./type-breaks.ts";

const programs = { "73f89dea": released };
const releases = Object.keys(programs);

/** The store's own machinery, which its types reach but the manual does not show. It changes freely. */
const internals =
  /^SqliteStore\.(schemaChanges|commitGroup\(bodies\)\[\]\(transaction\)\.changes)\./;

const dir = mkdtempSync(join(tmpdir(), "patina-releases-"));
const surfaces = new Map(releases.map((release) => [release, recordedSurface(release)]));
let api: API;
let project: Project;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), text);
}

/** Each: what a package declared, what it declares now, and the break that must be found; null if there is none. */
const changes: [was: string, is: string, found: string | null][] = [
  ["export type A = 1", "export type B = 1", ". A is gone"],
  ["export class A { b(): void }", "export class A {}", "A.b is gone"],
  ["export function f(): void", "export function f(a: 1): void", "f(a) is new and required"],
  [
    "export function f(a?: 1): void",
    "export function f(a: 1): void",
    "f(a) cannot be undefined any more",
  ],
  ["export function f(o: { a?: 1 }): void", "export function f(o: {}): void", "f(o).a is gone"],
  [
    "export function f(o: {}): void",
    "export function f(o: { a: 1 }): void",
    "f(o).a is new and required",
  ],
  [
    "export function f(o: { g(): {} }): void",
    "export function f(o: { g(): { a: 1 } }): void",
    "f(o).g().a is new and required",
  ],
  [
    "export function f(g: (a: 1) => void): void",
    "export function f(g: (a: 1 | null) => void): void",
    "f(g)(a) can be null now",
  ],
  [
    "export function f(): Promise<{ a: 1 }[]>",
    "export function f(): Promise<{ a?: 1 }[]>",
    "f()[][].a is optional now",
  ],
  [
    "export function f(): 1[]",
    "export function f(): readonly 1[]",
    "f() was 1[] and is readonly 1[]",
  ],
  [
    "export const a: { k: 'a'; n: 1 } | { k: 'b' }",
    "export const a: { k: 'a' } | { k: 'b' }",
    'a("a").n is gone',
  ],
  ["export const a: 'a' | 'b'", "export const a: 'a' | 'c'", 'a cannot be "b" any more'],
  [
    "export const a: { k: 'a' } | { k: 'b' }",
    "export const a: { k: 'a'; n: 1 } | { k: 'b' } | { k: 'c' }",
    null,
  ],
  [
    "export const a: { b: 1; c?: 1 } | { b?: 1; c: 1 }",
    "export const a: { b: 1; c?: 1 } | { b?: 1; c: 1 }",
    null,
  ],
  ["export function f(a: 1): void", "export function f(a: 1 | 2, b?: 1): 1", null],
  ["export function f(a: 1, b: 2): void", "export function f(...all: [1, 2]): void", null],
  [
    "export function f(a: 1, b: 2): void",
    "export function f(...all: [1, 3]): void",
    "f(b) was 2 and is 3",
  ],
];

beforeAll(async () => {
  surfaces.set("today", await surfaceOf(root));
  for (const [i, texts] of changes.entries()) {
    for (const side of [0, 1] as const)
      surfaces.set(`${i}-${side}`, {
        entries: { ".": { file: "a", values: {} } },
        files: { "a.d.ts": texts[side] },
      });
  }
  for (const [name, { files }] of surfaces) {
    for (const [path, text] of Object.entries(files)) write(join(name, path), text);
  }
  for (const release of releases) {
    for (const name of [release, "today"])
      cpSync(join(root, programOf(release)), join(dir, name, programOf(release)));
  }
  cpSync(join(root, "runtime/client/adapters/react-package.d.ts"), join(dir, "react.d.ts"));
  symlinkSync(join(root, "node_modules"), join(dir, "node_modules"), "junction");
  write("package.json", '{"type":"module"}');
  write(
    "tsconfig.json",
    JSON.stringify({
      extends: join(root, "tsconfig.base.json"),
      compilerOptions: { types: ["node"] },
    }),
  );
  api = new API({ cwd: dir });
  [project] = api.updateSnapshot({ openProjects: [join(dir, "tsconfig.json")] }).getProjects() as [
    Project,
  ];
});

afterAll(() => {
  api.close();
  rmSync(dir, { recursive: true, force: true });
});

function programOf(release: string): string {
  return `test/releases/programs/${release}.ts`;
}

function entriesOf(name: string): [string, Surface["entries"][string]][] {
  return Object.entries(surfaces.get(name)?.entries ?? {});
}

function exportsOf(name: string): Exports {
  const { checker, program } = project;
  const all = new Map<string, TypeSymbol>();
  for (const [entry, { file }] of entriesOf(name)) {
    const source = program.getSourceFile(join(dir, name, `${file}.d.ts`));
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`${name} has no declarations of ${entry}`);
    for (const one of checker.getExportsOfModule(module))
      all.set(
        `${entry} ${one.name}`,
        one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one,
      );
  }
  return all;
}

test("each recorded release has a program", () => {
  expect(readdirSync(recorded).sort()).toEqual(releases.map((one) => `${one}.json.gz`).sort());
});

test("the comparison of types finds breaks in both directions, and lets additions pass", () => {
  const found = changes.map((_, i) =>
    typeBreaks(project.checker, exportsOf(`${i}-0`), exportsOf(`${i}-1`)),
  );
  expect(found).toEqual(changes.map(([, , line]) => (line === null ? [] : [line])));
});

describe.each(releases)("release %s", (release) => {
  test("every value that it exported is exported", () => {
    expect(surfaces.get("today")?.entries).toMatchObject(Object.fromEntries(entriesOf(release)));
  });

  test("every export can be called, read, implemented and constructed as it could", () => {
    const breaks = typeBreaks(project.checker, exportsOf(release), exportsOf("today"));
    const allowed = [internals, ...removals];
    expect(breaks.filter((line) => !allowed.some((one) => one.test(line)))).toEqual([]);
  });

  test.each([release, "today"])("its program compiles against the declarations of %s", (name) => {
    const errors = project.program.getSemanticDiagnostics(join(dir, name, programOf(release)));
    expect(errors.map(({ text }) => text)).toEqual([]);
  });
});

/** The exported values, and the members of the classes among them. */
function namesOf(version: string): string[] {
  const exports = exportsOf(version);
  return entriesOf(version).flatMap(([entry, { values }]) =>
    Object.keys(values).flatMap((name) => {
      const members = exports.get(`${entry} ${name}`)?.getMembers().values() ?? [];
      const own = [...members].filter(({ flags }) => flags & SymbolFlags.ClassMember);
      return [
        name,
        ...own.map((member) => `.${member.name}`).filter((one) => /^\.[a-z]/.test(one)),
      ];
    }),
  );
}

test("the program of the next release uses every new value, and every new member of a class", () => {
  const known = new Set(releases.flatMap(namesOf));
  const text = readFileSync(join(root, programOf("unreleased")), "utf8");
  const added = namesOf("today").filter((name) => !known.has(name));
  expect(known.size).toBeGreaterThan(100);
  expect(added.filter((name) => !new RegExp(`${RegExp.escape(name)}\\b`).test(text))).toEqual([]);
});

const parts = Object.entries({ ...programs, today: unreleased }).flatMap(([version, program]) =>
  Object.entries<(dir: string) => unknown>(program).map(([name, part]) => ({
    version,
    name,
    part,
  })),
);

test.each(parts)("the program of $version runs: $name", async ({ part }) => {
  const run = async () => await part(mkdtempSync(join(dir, "run-")));
  await expect(run()).resolves.toBeUndefined();
});
