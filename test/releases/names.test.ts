/** The commands, settings, routes and other names of the last release still exist. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { currentNames, namesFile } from "./record/names.ts";

/** The lines of the record that are gone on purpose. The changelog has an upgrade step for each. */
const removedNames: readonly string[] = [];

test("the names of the last release that are gone are exactly those listed as removed", async () => {
  const recorded = readFileSync(namesFile, "utf8").trimEnd().split("\n");
  expect(recorded.length).toBeGreaterThan(1000);
  const current = new Set(await currentNames());
  expect(recorded.filter((name) => !current.has(name))).toEqual(removedNames.toSorted());
});
