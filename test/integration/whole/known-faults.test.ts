/**
 * Runs that are expected to fail, each in its known way and in no other. When one passes, its fault is mended: take it out of
 * the list, and move its scenario to `found-faults.test.ts`.
 */
import { expect, test } from "vitest";
import { cached } from "../../../runtime/lab/loader/program.ts";
import { defineScenario } from "../../../sim/scenario/parse.ts";
import { knownFaultOf, knownFaults } from "../../search/whole/known-faults.ts";
import { runWhole } from "../../support/whole-run.ts";

const usual = { nodes: 2, durationMs: 8000, wholeNodes: true, application: {} };
/** Some faults share a scenario. */
const runs = new Map<string, ReturnType<typeof runWhole>>();

test.each(Object.entries(knownFaults))("known fault: %s", async (name, known) => {
  const file = { ...usual, ...known.scenario };
  const { violations } = await cached(runs, JSON.stringify(file), () => runWhole(file));
  const found = violations.map((one) => knownFaultOf(one, defineScenario(file)) ?? one.detail);
  expect(found.filter((one) => !(one in knownFaults))).toEqual([]);
  expect(found).toContain(name);
});
