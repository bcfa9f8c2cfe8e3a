import { expect, test } from "vitest";
import { VotersProgress } from "../../../../runtime/lab/whole/workloads/agreed-keys/voters.ts";

test("a request that fails without a majority is not held against the node when the majority returns", () => {
  const nodes = ["n0", "n1", "n2"].map((name) => ({ name, isReady: true, lostDiskAfter: null }));
  const symptoms: string[] = [];
  let isCut = true;
  const stage = {
    nowMs: 0,
    operator: { voters: ["n0", "n1", "n2"] },
    now: {
      nodes,
      runs: () => true,
      has: () => false,
      reaches: (a: object, b: object) => a === b || !isCut,
    },
    deadlines: () => ({
      wrong: (_symptom: string, _node: object, detail: string) => symptoms.push(detail),
    }),
  };
  const progress = new VotersProgress(stage as never, { areNone: false } as never);
  const fail = (id: string): void => {
    progress.asked(id, "renewal", { node: nodes[2], atMs: 0 } as never);
    progress.answered(id, "no leader");
    progress.round();
  };
  progress.booted(nodes[2] as never);

  fail("during the partition");
  isCut = false;
  progress.round();
  expect(symptoms).toEqual([]);

  fail("after it");
  expect(symptoms).toEqual(["each renewal has failed: no leader"]);
});
