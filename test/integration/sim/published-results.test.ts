/** The published rows are those that today's code computes, as far as a few small cells of each experiment show. */
import { describe, expect, test } from "vitest";
import type { Flat } from "../../../experiments/framework/experiment.ts";
import { gather, publishedFolder } from "../../../experiments/framework/folder.ts";
import { loadAll } from "../../../experiments/framework/registry.ts";

const published = gather(publishedFolder, await loadAll());

describe.each(published)("$experiment.name", ({ experiment, results }) => {
  const isDeterministic = experiment.measured.length === 0;

  test("the results name a commit, and were not made with uncommitted changes", () => {
    expect(results?.run.commit ?? results?.run.publishedIn).toMatch(/^[0-9a-f]{40}$/);
    expect(results?.run.modified).toBeUndefined();
  });

  if (isDeterministic) {
    test("some cells are recomputed", () => {
      expect(experiment.spotChecks).not.toEqual([]);
    });
  }

  // Measurements of a machine that recorded no commit say on their page that they may be stale.
  if (!isDeterministic && results?.run.commit === undefined) return;

  test.each(experiment.spotChecks)("the row of %j is up to date", async (wanted) => {
    const cells = experiment.cells("full", results?.seed ?? "");
    const index = cells.findIndex((cell) =>
      Object.entries(wanted).every(([key, value]) => cell[key] === value),
    );
    expect(index, "the experiment has such a cell").not.toBe(-1);
    const cell = cells[index] as Flat;
    const row = { ...cell, ...(await experiment.runCell(cell)) };
    const remedy = `stale results: commit your change, then run \`npx ${results?.command}\``;
    expect(results?.rows[index], remedy).toEqual(JSON.parse(JSON.stringify(row)));
  });
});
