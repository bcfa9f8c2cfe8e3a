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

test("RV08: a member that is revoked while it is stopped is no longer waited for", () =>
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

test("LN07: a rebuilt node keeps its origin, so a member that cannot store need not change its own", () =>
  expectToPass(
    {
      nodes: 2,
      faults: [
        { kind: "operator", atMs: 0, node: 0, variant: "purge" },
        { kind: "join", atMs: 2000 },
        // By then it has made the snapshot that confirms the other member's.
        { kind: "full-disk", atMs: 2520, node: 0, stays: true },
      ],
    },
    /the node was rebuilt from a peer's snapshot/,
  ));

test("CT11: a new host waits while the only second member has a full disk, and joins afterwards", () =>
  expectToPass(
    {
      nodes: 2,
      durationMs: 18_000,
      faults: [
        { kind: "operator", atMs: 0, node: 0, variant: "purge" },
        { kind: "join", atMs: 2000 },
        { kind: "full-disk", atMs: 2450, untilMs: 17_000, node: 0 },
      ],
    },
    /could not create a snapshot.*the node was rebuilt from a peer's snapshot/s,
  ));

test("the live query process starts again on a full disk", () =>
  expectToPass(
    {
      nodes: 1,
      faults: [
        { kind: "full-disk", atMs: 2500, untilMs: 6000, node: 0 },
        { kind: "kill", atMs: 2900, node: 0, variant: "live" },
      ],
    },
    /the disk is full/,
  ));

test("a node whose file is locked while it stops ends without a crash", () =>
  expectToPass(
    {
      nodes: 2,
      faults: [
        { kind: "leave", atMs: 2100, node: 0 },
        { kind: "file-lock", atMs: 2480, untilMs: 5570, node: 0 },
      ],
    },
    /"file-lock"/,
  ));

test("a locked file during an operator's command is not taken for a bug", () =>
  expectToPass(
    {
      nodes: 2,
      faults: [
        { kind: "operator", atMs: 1720, node: 1, variant: "canary" },
        { kind: "file-lock", atMs: 1960, node: 1, stays: true },
      ],
    },
    /canary/,
  ));

test("CT21: a purge that a member with a full disk holds up lets a new host become ready", () =>
  expectToPass(
    {
      faults: [
        { kind: "crash", atMs: 1540, node: 0 },
        { kind: "operator", atMs: 4520, node: 1, variant: "purge" },
        { kind: "join", atMs: 5540 },
        { kind: "full-disk", atMs: 7000, node: 1, stays: true },
      ],
    },
    /the disk is full/,
  ));

test("RD08: a node with a full disk goes on serving when a newcomer holds far more", () =>
  expectToPass(
    {
      nodes: 2,
      faults: [
        { kind: "full-disk", atMs: 300, node: 1, stays: true },
        { kind: "load", atMs: 500, untilMs: 6000, node: 0, variant: "steady" },
        { kind: "join", atMs: 6000 },
      ],
    },
    /the disk is full/,
  ));

test("SY28: a new host does not wait for versions that it has requested from a stalled member", () =>
  expectToPass(
    {
      seed: "sweep/165",
      network: { latencyMs: { min: 40, max: 80 }, loss: 0.01 },
      faults: [
        { kind: "operator", atMs: 0, node: 0, variant: "purge" },
        { kind: "operator", atMs: 219, node: 1, variant: "voters" },
        { kind: "hung-writer", atMs: 876, node: 0, stays: true },
        { kind: "file-lock", atMs: 1067, node: 0, stays: true },
        { kind: "join", atMs: 1190 },
      ],
    },
    /the writer process is not responding/,
  ));

test("SW12: a suspicion that a node learns of after a pause is not extended by the pause", () =>
  expectToPass(
    {
      nodes: 4,
      durationMs: 20_000,
      faults: [
        { kind: "pause", atMs: 500, node: 1 },
        { kind: "crash", atMs: 900, node: 2, stays: true },
      ],
    },
    /a member is down/,
  ));

test("ST01: a failed check does not wait unnoticed for a slow writer that answers other work", () =>
  expectToPass(
    {
      seed: "sweep/1340",
      durationMs: 15_000,
      network: { latencyMs: { min: 1, max: 20 } },
      application: { tool: "golang-migrate", allowAbsent: true },
      faults: [
        { kind: "release", atMs: 1414, node: 1, variant: "new-table" },
        { kind: "service-down", atMs: 1845, node: 1, stays: true },
        { kind: "slow-writer", atMs: 5738, untilMs: 11_649, node: 2 },
        { kind: "release", atMs: 6559, node: 2, variant: "backfill" },
      ],
    },
    /TTL expired/,
  ));

test("ST01: a node that a burst of writes keeps from taking others is named", () =>
  expectToPass(
    {
      seed: "sweep/1396",
      durationMs: 10_000,
      network: { latencyMs: { min: 40, max: 80 } },
      application: { tool: "golang-migrate", allowAbsent: true },
      faults: [
        { kind: "slow-writer", atMs: 1238, node: 2, stays: true },
        { kind: "release", atMs: 2136, node: 2, variant: "type-change" },
        { kind: "operator", atMs: 5442, node: 1, variant: "purge" },
        { kind: "load", atMs: 5471, node: 2, variant: "burst", stays: true },
      ],
    },
    /"variant":"burst"/,
  ));

test("RD08: a node that finds itself behind just before it stalls serves again", () =>
  expectToPass(
    {
      durationMs: 10_000,
      faults: [
        { kind: "pause", atMs: 500, node: 1 },
        { kind: "load", atMs: 600, untilMs: 8000, node: 0, variant: "steady" },
        { kind: "join", atMs: 1000 },
        { kind: "file-lock", atMs: 2000, node: 1, stays: true },
        { kind: "resume", atMs: 9000, node: 1 },
      ],
    },
    /the log of n1[^\n]*the node is catching up/,
  ));

test("a node that loses power at the end of its leave stays removed", () =>
  expectToPass(
    {
      faults: [
        { kind: "operator", atMs: 1000, node: 2, variant: "leave" },
        { kind: "crash", atMs: 1600, node: 2, disk: "torn" },
        { kind: "restart", atMs: 4000, node: 2 },
      ],
    },
    /patina leave: exit code null/,
  ));

test("a node that cannot store may send resolvers on when no instance is healthy", () =>
  expectToPass(
    {
      nodes: 2,
      faults: [
        { kind: "full-disk", atMs: 1000, node: 0, stays: true },
        { kind: "service-down", atMs: 1500, node: 0, stays: true },
        { kind: "service-down", atMs: 1500, node: 1, stays: true },
      ],
    },
    /the disk is full/,
  ));

const release = (variant: string, atMs = 1000) =>
  ({ kind: "release", atMs, node: 0, variant }) as const;

test("TU13: a migration without DDL commits while its table is written", () =>
  expectToPass(
    {
      nodes: 2,
      faults: [
        { kind: "load", atMs: 1000, node: 1, variant: "steady", stays: true },
        release("backfill"),
      ],
    },
    /ran backfill_1/,
  ));

test("TU13: a migration without DDL skips no rows if another transaction records it", () =>
  expectToPass(
    {
      nodes: 2,
      durationMs: 12_000,
      application: { tool: "golang-migrate" },
      faults: [release("backfill"), { kind: "partition", atMs: 1200, groups: [[0], [1]] }],
    },
    /failed: 55000/,
  ));

test("TU10: a node that is cut off does not repeat a migration", () =>
  expectToPass(
    {
      durationMs: 20_000,
      faults: [{ kind: "partition", atMs: 0, groups: [[0], [1, 2]] }, release("seed-row", 8000)],
    },
    /^(?=.*ran seed_row_1)(?=.*failed: 55000)/s,
  ));

test("TU12: a migration that arrives after the tool has read the history is not repeated", () =>
  expectToPass(
    {
      nodes: 2,
      application: { allowAbsent: true },
      network: { latencyMs: 30 },
      faults: [
        { kind: "leave", atMs: 0, node: 1 },
        release("type-change", 3000),
        { kind: "restart", atMs: 7000, node: 1 },
      ],
    },
    /failed: 40001/,
  ));

test("a revoked host that is started again need not hold the members' rows", () =>
  expectToPass(
    {
      faults: [
        { kind: "operator", atMs: 500, node: 1, variant: "revoke" },
        { kind: "crash", atMs: 3000, node: 1, disk: "kept" },
        { kind: "restart", atMs: 11_000, node: 1 },
      ],
      durationMs: 12_000,
    },
    /patina members revoke n1".*"k":"restart","n":1/s,
  ));
