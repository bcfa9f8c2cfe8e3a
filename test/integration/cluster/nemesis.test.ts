/** A few episodes of the nemesis; for all of them, and for longer: `npm run soak`. */
import { expect, test } from "vitest";
import { runCluster } from "../../search/nemesis/nemesis.ts";
import { temporaryFolder } from "../../support/patina-process.ts";

test("nodes show what was acknowledged, through purging, a schema change, a restore and an undo", async () => {
  const said: string[] = [];
  const folder = temporaryFolder();
  const episodes = ["collection", "backup", "schema change", "restore", "undo"] as const;
  const result = await runCluster({
    seed: "c2",
    dir: folder.path("cluster"),
    untilMs: Infinity,
    episodes,
    tell: (line) => said.push(line),
  });
  expect(result.wrong, said.join("\n")).toBeNull();
  expect(result.episodes).toEqual(episodes);
  folder.remove();
}, 600_000);
