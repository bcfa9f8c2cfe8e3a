/** Today's code reads the traces and the searches that releases have saved (`record/runs.ts`). */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import type { RunResult } from "../../sim/measure/result.ts";
import { suiteFolder } from "../support/folders.ts";
import { patina, printedJson } from "../support/patina-process.ts";
import { expectSameStory, loadLines } from "../unit/visualizer/same-story.ts";
import { storedNames, unpackStored } from "./stored-files.ts";

describe.each(storedNames("runs"))("%s", (name) => {
  const folder = suiteFolder();
  const read = (file: string): string => readFileSync(join(folder, file), "utf8");
  beforeAll(() => unpackStored(name, folder));

  test("the visualizer knows every event of the trace, and shows the run as the release reported it", () => {
    const trace = read("run.ndjson");
    for (const kind of ["commit", "call", "log", "exit"]) expect(trace).toContain(`"k":"${kind}"`);
    expectSameStory(loadLines([trace]), JSON.parse(read("run.json")) as RunResult);
  });

  test("FB11: the folder of a search gives the same summary", async () => {
    const { failedByKind } = JSON.parse(read("search.json")) as Record<string, unknown>;
    const merged = printedJson(await patina(["sim", "merge", "search", "--json"], { cwd: folder }));
    expect(merged).toMatchObject({ ok: false, runs: 20, failedByKind });
  });
});
