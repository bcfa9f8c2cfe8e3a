/** Each schedule must pass, and show its symptom once the mend is undone. See docs/internals/sweeps.md. */
import { readdirSync } from "node:fs";
import { beforeAll, describe, expect, test } from "vitest";
import { regressions } from "./regressions/list.ts";
import type { Regression } from "./replay/regression.ts";
import { loadSimulator, Replay, type Simulator } from "./replay/replay.ts";
import { readSchedule, scheduleFolder, schedulePath } from "./replay/schedule-file.ts";

/** Finds, nineteen times in twenty, a race that one timing in twenty has. */
const variants = 60;

const sample = regressions.find(
  ({ mutant }) => mutant.name === "swim-suspicion-is-closed-twice",
) as Regression;
const misfit = { ...sample, mutant: { ...sample.mutant, name: "misfit", find: "no such text" } };

let simulator: Simulator;
beforeAll(async () => {
  simulator = await loadSimulator([...regressions, misfit]);
});

function check(_title: string, regression: Regression): void {
  const { name } = regression.mutant;
  const schedule = readSchedule(schedulePath(name));
  const found = new Replay(simulator, regression).find(schedule, variants);
  const remedy = `run: npx node test/seeds/record.ts ${name}`;
  expect(found, `the situation no longer occurs; ${remedy}`).not.toBeNull();
  if (found !== schedule) console.warn(`the situation occurs only with other delays; ${remedy}`);
}

// No other test checks RD13, and `test/arch` sees a rule only in a title that is written out.
const ofRd13 = regressions.filter(({ title }) => title.startsWith("RD13: "));
const others = regressions.filter((one) => !ofRd13.includes(one));
test.each(ofRd13.map((one) => [one.title.replace("RD13: ", ""), one] as const))("RD13: %s", check);
test.each(others.map((one) => [one.title, one] as const))("%s", check);

test("each schedule belongs to one regression", () => {
  const names = regressions.map(({ mutant }) => `${mutant.name}.json`);
  expect(readdirSync(scheduleFolder).sort()).toEqual(names.sort());
});

describe("a regression is refused", () => {
  const schedule = readSchedule(schedulePath(sample.mutant.name));
  const find = (changes: Partial<Regression>, scenario = schedule) =>
    new Replay(simulator, { ...sample, ...changes }).find(scenario, 1);

  test("if its situation does not occur", () => {
    const calm = { ...schedule, faults: [] };
    expect(find({}, calm)).toBeNull();
    expect(find({ symptom: "another trace" }, calm)).toBeNull();
  });

  test("if its mutant causes another failure", () => {
    expect(find({ symptom: /^converge/ })).toBeNull();
  });

  test("if it also fails with the mend", () => {
    expect(() => find({ atMost: { rebuilds: -1 } })).toThrow("fails without a mutant");
  });

  test("if its mutant no longer fits the source", () => {
    expect(() => find(misfit)).toThrow("does not hold the text");
  });
});
