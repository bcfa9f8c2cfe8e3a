/** Faults that the search on whole nodes has found, and that are mended. Each scenario is shrunk from the run that failed. */
import { expect, test } from "vitest";
import type { ScenarioFile } from "../../../sim/scenario/scenario.ts";
import { runWhole } from "../../support/whole-run.ts";

/** @param situation must match the trace, so that the test fails if the run no longer comes to the point */
async function expectToPass(file: Partial<ScenarioFile>, situation: RegExp) {
  let trace = "";
  const { violations, ok } = await runWhole(
    { nodes: 3, durationMs: 8000, application: {}, ...file },
    { trace: (line) => void (trace += line) },
  );
  expect(violations.map(({ detail }) => detail)).toEqual([]);
  expect(ok).toBe(true);
  expect(situation.test(trace), `the trace has ${situation}`).toBe(true);
}

test("RV08 a member that is revoked while it is stopped is no longer waited for", () =>
  expectToPass(
    {
      faults: [
        { kind: "leave", atMs: 500, node: 1 },
        { kind: "operator", atMs: 4000, node: 1, variant: "revoke" },
      ],
    },
    /patina members revoke n1"/,
  ));

test("a replacement of the authority waits for a suspect member, and leaves no problem listed", () =>
  expectToPass(
    {
      nodes: 2,
      faults: [
        { kind: "link", atMs: 0, untilMs: 4000, from: 0, to: 1, latencyMs: 800 },
        { kind: "operator", atMs: 500, node: 0, variant: "authority" },
        { kind: "join", atMs: 600 },
      ],
    },
    /refused by this node: the certificate was not issued.*patina tls replace-authority"/s,
  ));
