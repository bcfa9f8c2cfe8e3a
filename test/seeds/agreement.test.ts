/** A few seeds of `npm run search:agreement`. */
import { beforeAll, describe, expect, test } from "vitest";
import { whyNoPorcupine } from "../../bench/check/porcupine/run.ts";
import { checkLinearizable, type Operation } from "../../packaging/exports/sim.ts";
import { depth } from "../depth.ts";
import { model } from "../../runtime/lab/whole/workloads/agreed-keys/model.ts";
import { askPorcupine } from "../search/agreement/porcupine.ts";
import { runAgreement } from "../search/agreement/search.ts";
import { situations } from "../search/agreement/witness.ts";
import { loadSwitchable } from "../search/mutants/switchable.ts";
import { skipFor } from "../support/needs.ts";

let runs: ReturnType<typeof runAgreement>[];
beforeAll(() => {
  runs = Array.from({ length: Math.max(60, 60 * depth) }, (_, i) => runAgreement(String(i + 1)));
});

/** Histories in which the first grant of the lock is repeated for another session, before anything has freed it. */
function grantedTwice(): Operation[][] {
  return runs.slice(0, 10).flatMap(({ histories: [, history = []] }) => {
    const grant = history.find(({ result }) => result?.startsWith("lock/it=,"));
    if (grant === undefined) return [];
    const owner: string = grant.value.steps[0].session;
    const before = history.filter(
      ({ op, value }) => op === "found" || (op === "create" && value.id === owner),
    );
    const again: Operation[] = JSON.parse(
      JSON.stringify([before.at(-1), grant]).replaceAll(owner, "other"),
    );
    return [
      [before[0] as Operation, before.at(-1) as Operation, grant, ...again].map((call, id) =>
        Object.assign({}, call, { id }),
      ),
    ];
  });
}

test("AG01, AG02, AG03, AG04, AG05, AG09, AG10, AG12: agreement is safe under faults, and makes progress after them", () => {
  expect(
    runs.flatMap(({ result: { seed, violations } }) =>
      violations.map(({ detail }) => `seed ${seed}: ${detail}`),
    ),
  ).toEqual([]);
  expect(situations.filter((name) => !runs.some(({ witness }) => witness.seen.has(name)))).toEqual(
    [],
  );
});

test("AG23: a recovery refuses a backup that has part of a transaction and no checkpoint (seed 253)", async () => {
  expect(runAgreement("253").result.violations).toEqual([]);
  const mutant = {
    name: "agreement-recovery-needs-no-checkpoint",
    file: "core/agreement/recovery.ts",
    find: '(old.origin === undefined ? null : "0")',
    replace: "null",
  };
  const copy = await loadSwitchable<{ runAgreement: typeof runAgreement }>(
    "test/search/agreement/search.ts",
    [mutant],
  );
  const { result } = copy.withMutant(mutant.name, () => copy.module.runAgreement("253"));
  expect(result.violations, "the seed no longer leads to such a backup").toMatchObject([
    { check: "finally:recovered" },
  ]);
});

test("AG23: a recovery may pass over a row that has reached a mirror before any checkpoint (seed 20681)", () => {
  expect(runAgreement("20681").result.violations).toEqual([]);
});

test("AG12: the model refuses a lock that is granted twice", () => {
  const verdicts = grantedTwice().map((history) => checkLinearizable(model, history).verdict);
  expect(new Set(verdicts)).toEqual(new Set(["violation"]));
});

describe("Porcupine", skipFor(whyNoPorcupine()), () => {
  test("AG05, AG12: accepts the same histories, and refuses a lock that is granted twice", () => {
    expect(new Set(askPorcupine(runs.flatMap(({ histories }) => histories)))).toEqual(
      new Set(["Ok"]),
    );
    expect(new Set(askPorcupine(grantedTwice()))).toEqual(new Set(["Illegal"]));
  });
});
