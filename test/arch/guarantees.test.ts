/** Each numbered guarantee has a row in `npm run search:guarantees`, and each planted bug still fits the source. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { rows } from "../search/guarantees/rows.ts";
import { mutate } from "../search/mutants/mutant.ts";
import { root } from "./source-tree.ts";

const read = (path: string): string => readFileSync(join(root, path), "utf8");
const bugs = rows.flatMap((row) => row.bugs);

/** The sections of `docs/promises.md` whose numbered statements promise nothing have no letter. */
const letters: Record<string, string> = {
  "What is guaranteed": "G",
  "What is not guaranteed": "",
  "Sick hosts and sessions": "S",
  "Locks and agreed keys": "L",
};

function guarantees(): string[] {
  return read("docs/promises.md")
    .split(/^## /m)
    .flatMap((section) => {
      const heading = section.slice(0, section.indexOf("\n"));
      const letter = letters[heading] ?? `${heading} `;
      const numbers = letter === "" ? [] : [...section.matchAll(/^(\d+)\. /gm)];
      return numbers.map(([, number]) => letter + number);
    });
}

test("each guarantee has a row", () => {
  const judged = new Set<string>(rows.map(({ guarantee }) => guarantee));
  expect(guarantees().filter((guarantee) => !judged.has(guarantee))).toEqual([]);
});

test("each row is that of a guarantee, and has a bug and an interface", () => {
  for (const { guarantee, bugs: own, interfaces } of rows) {
    expect(guarantees()).toContain(guarantee);
    expect(own, guarantee).not.toEqual([]);
    expect(interfaces, guarantee).not.toEqual([]);
  }
});

test("each bug has a name of its own, and can be planted in runtime/", () => {
  expect(new Set(bugs.map(({ name }) => name)).size).toBe(bugs.length);
  for (const bug of bugs) {
    expect(bug.file, bug.name).toMatch(/^runtime\/(?!lab\/)/);
    expect(() => mutate(bug, read(bug.file))).not.toThrow();
  }
});
