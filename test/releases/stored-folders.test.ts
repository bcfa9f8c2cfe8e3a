/** Release 0.6.0 was the first to store what waits for absent members, and the folders of searches. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { releasedProgram } from "./sources.ts";
import { suiteFolder } from "../support/folders.ts";
import { skipFor } from "../support/needs.ts";
import { plannedCluster } from "../support/node-process.ts";
import { patina, printedJson } from "../support/patina-process.ts";

const released = await releasedProgram("7c2d22fa");
const program = released ?? "";
const folder = suiteFolder();

const unluckyModule = `export default {
  protocol: () => ({}),
  finally: { lucky: (sim) => sim.rng.chance(0.5) },
};`;

describe("files of 0.6.0", skipFor(released === null ? "needs the commit 7c2d22fa" : null), () => {
  test("an upgraded node still waits for an absent member, and then merges its writes", async () => {
    const cluster = await plannedCluster({ nodes: 2 });
    await Promise.all([0, 1].map((i) => cluster.start(i, [], { program })));
    await cluster.meet();
    const absent = () => cluster.node(0).get("/v1/members/absent");
    await cluster.stop(1);
    await expect.poll(absent).toMatchObject([{ name: "n1" }]);
    await cluster.node(0).commit(["INSERT INTO kv (k, v) VALUES ('a', 'before')"]);
    await cluster.stop(0);

    await cluster.start(0);
    await expect.poll(absent).toMatchObject([{ name: "n1" }]);
    await cluster.start(1, [], { program });
    await cluster.node(1).commit(["INSERT INTO kv (k, v) VALUES ('b', 'after')"]);
    await cluster.agree();
    expect(await cluster.node(0).rows("SELECT k FROM kv ORDER BY k")).toEqual([["a"], ["b"]]);
    await expect.poll(absent).toEqual([]);
  });

  test("FB11: the folder of a search gives the same summary", async () => {
    writeFileSync(join(folder, "luck.ts"), unluckyModule);
    const scenario = `json:${JSON.stringify({ nodes: 2, durationMs: 50 })}`;
    const options = [
      "--use=luck.ts",
      "--seed=s",
      "--runs=20",
      "--jobs=1",
      "--corpus=night",
      "--json",
    ];
    const saved = printedJson(
      await patina(["sim", scenario, ...options], { cwd: folder, program }),
    );
    expect(saved).toMatchObject({ ok: false, runs: 20 });

    const merged = printedJson(await patina(["sim", "merge", "night", "--json"], { cwd: folder }));
    expect(merged).toMatchObject({ runs: 20, failedByKind: saved["failedByKind"] });
  });
});
