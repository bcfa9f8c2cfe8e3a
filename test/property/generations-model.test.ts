/** A sample of `npm run search:generations`, and the history that catches each mutant of its model. */
import { expect, test } from "vitest";
import { deep } from "../depth.ts";
import { explore } from "../search/generations/exhaustive.ts";
import { families, inexact, spaces } from "../search/generations/families.ts";
import { run } from "../search/generations/histories.ts";
import { type Mutant, mutants } from "../search/generations/mutants.ts";
import { format } from "../search/generations/notation.ts";
import { historyOf } from "../search/generations/seeded.ts";
import { witnesses } from "../search/generations/witnesses.ts";

const seeds = Array.from({ length: deep(140) }, (_, i) => i + 1);

test.each(Object.entries(families))(
  "CT22: in the model, a purge changes no row: %s",
  (name, family) => {
    const failing = seeds.filter((seed) => {
      const difference = run(historyOf(family, seed), null);
      return difference !== null && !(difference.kind === "in doubt" && inexact.includes(name));
    });
    expect(failing).toEqual([]);
  },
);

test("CT22: in the model, a purge changes no row in any history of two nodes and three writes", () => {
  const failing: string[] = [];
  const states = explore(spaces.tiny, null, (history) => failing.push(format(history)));
  expect(failing).toEqual([]);
  expect(states).toBeGreaterThan(500);
});

test.each(Object.entries(mutants))("CT22: the model catches the mutant %s, in which %s", (name) => {
  const mutant = name as Mutant;
  expect(run(witnesses[mutant], null)).toBeNull();
  expect(run(witnesses[mutant], mutant)).not.toBeNull();
});
