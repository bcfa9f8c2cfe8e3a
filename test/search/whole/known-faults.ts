/**
 * The faults of Patina that the search on whole nodes finds, and that are not mended yet. Each has the signs by which the
 * search tells it from a new one, and a small scenario that `test/integration/whole/known-faults.test.ts` runs.
 */
import type { ViolationReport } from "../../../sim/measure/result.ts";
import { sicknesses } from "../../../sim/scenario/host-faults.ts";
import type { Scenario, ScenarioFile } from "../../../sim/scenario/scenario.ts";

/** A violation and what surrounds it. */
interface Signs {
  /** Whether the violation is of one of these kinds. */
  readonly is: (...kinds: string[]) => boolean;
  readonly says: (pattern: RegExp) => boolean;
  /** Whether the scenario has a fault of one of these kinds or variants. */
  readonly has: (...names: string[]) => boolean;
  /** Whether a node is sick at the time: any, the one that was asked, and the one whose instance was offered. */
  readonly sick: Readonly<Record<"any" | "asked" | "offered", boolean>>;
  /** Whether a migration may be open: it idles, or waits for a sick member. */
  readonly isMigrationStuck: boolean;
  readonly tool: string | undefined;
}

interface KnownFault {
  readonly explains: (signs: Signs) => boolean;
  readonly scenario: Partial<ScenarioFile>;
}

const idle = { kind: "idle-migration", atMs: 500, node: 0, stays: true } as const;
const burst = { kind: "load", atMs: 1000, node: 1, variant: "burst", stays: true } as const;
const fullDisk = { kind: "full-disk", atMs: 500, node: 1, stays: true } as const;
const longWrite = { kind: "long-write", atMs: 500, node: 1, stays: true } as const;
const serviceDown = { kind: "service-down", atMs: 1000, node: 1, stays: true } as const;

function release(variant: string, atMs = 1000) {
  return { kind: "release", atMs, node: 0, variant } as const;
}

/** The first that explains a violation names it. */
export const knownFaults: Readonly<Record<string, KnownFault>> = {
  "writes that wait for a migration keep out heartbeats, so healthy services are dropped": {
    explains: ({ is, has, isMigrationStuck }) =>
      is("healthy-service") && has("burst") && isMigrationStuck,
    scenario: { faults: [idle, burst] },
  },
  "writes that wait for a migration keep out reads and other writes": {
    explains: ({ says, has, isMigrationStuck }) =>
      says(/(503|53300) .*requests/) && has("burst") && isMigrationStuck,
    scenario: { faults: [idle, burst] },
  },
  "a host that cannot store keeps its dead service in the answers": {
    explains: ({ is, sick }) => is("dead-service") && sick.offered,
    scenario: { faults: [fullDisk, serviceDown] },
  },
  "a node whose writer is busy keeps dead hosts and services in its answers": {
    explains: ({ is, says, sick }) =>
      sick.asked &&
      (is("dead-service") || (is("dead-host", "dead-host-alone") && says(/SQL|live query/))),
    scenario: { faults: [longWrite, { kind: "crash", atMs: 1000, node: 0, stays: true }] },
  },
  "an open migration that has read the catalog freezes health checks": {
    explains: ({ is, says }) =>
      // A node that starts answers Consul's API only after a write to the catalog.
      (is("dead-service", "healthy-service") || says(/Consul's API has failed: no answer/)) &&
      says(/idle-migration \(catalog\)/),
    scenario: { faults: [{ ...idle, variant: "catalog" }, serviceDown] },
  },
  "a node whose writer is stuck lists no problem": {
    explains: ({ is, sick }) => is("unreported") && sick.asked,
    scenario: { faults: [{ ...longWrite, kind: "hung-writer" }] },
  },
  "an idle migration stops writes and migrations everywhere, and no problem is listed": {
    explains: ({ is, says }) =>
      says(/idle-migration/) &&
      (is("migration") || (is("migrated-writes", "unreported") && says(/no answer/))),
    scenario: { faults: [idle] },
  },
  "one member that cannot store stops all migrations": {
    explains: ({ is, sick }) => is("migration") && sick.any,
    scenario: { nodes: 3, faults: [fullDisk, release("add-column"), release("add-column", 4000)] },
  },
  "one member that cannot store stops all inserts with a SERIAL key": {
    explains: ({ is, sick }) => is("serial-writes") && sick.any,
    scenario: { nodes: 3, seed: "2", faults: [fullDisk, release("new-table")] },
  },
  "a migration that waits for one busy member stops writes on all": {
    explains: ({ is, says, isMigrationStuck }) =>
      is("migrated-writes", "unreported") && says(/no answer/) && isMigrationStuck,
    scenario: { faults: [release("two-tables"), { ...longWrite, atMs: 1900 }] },
  },
  "a migration without DDL never commits while its table is written": {
    explains: ({ is, says, has }) =>
      is("migration") && says(/40001/) && has("backfill") && has("steady"),
    scenario: { faults: [{ ...burst, variant: "steady" }, release("backfill")] },
  },
  "a migration without DDL skips rows if another transaction records it": {
    explains: ({ is, has, tool }) => is("skipped") && has("backfill") && tool === "golang-migrate",
    scenario: {
      durationMs: 12_000,
      application: { tool: "golang-migrate" },
      faults: [release("backfill"), { kind: "partition", atMs: 1650, groups: [[0], [1]] }],
    },
  },
  "a node that is cut off repeats a migration": {
    explains: ({ is, has }) => is("repeated") && has("partition"),
    scenario: {
      durationMs: 20_000,
      faults: [{ kind: "partition", atMs: 0, groups: [[0], [1]] }, release("seed-row", 8000)],
    },
  },
  "a migration is repeated if another node's arrives after the tool has read the history": {
    explains: ({ is }) => is("repeated"),
    scenario: {
      application: { allowAbsent: true },
      network: { latencyMs: 30 },
      faults: [
        { kind: "leave", atMs: 0, node: 1 },
        release("type-change", 3000),
        { kind: "restart", atMs: 7000, node: 1 },
      ],
    },
  },
};

/** The name of the known fault that explains a violation; null if none does. */
export function knownFaultOf(
  { kind = "", detail, nodeName }: ViolationReport,
  { faults, application }: Scenario,
): string | null {
  const says = (pattern: RegExp): boolean => pattern.test(detail);
  const isSick = (name = "none"): boolean =>
    says(new RegExp(`(${sicknesses.join("|")}) on ${name}\\b`));
  const planned = faults.flatMap((one) => [one.kind, "variant" in one ? one.variant : ""]);
  const has = (...names: string[]): boolean => names.some((name) => planned.includes(name));
  const sick = {
    any: isSick("\\w+"),
    asked: isSick(nodeName),
    offered: isSick(/the instance on (\w+)/.exec(detail)?.[1]),
  };
  const signs: Signs = {
    is: (...kinds) => kinds.includes(kind),
    says,
    has,
    sick,
    isMigrationStuck: says(/idle-migration/) || (sick.any && has("release", "schema")),
    tool: application?.tool,
  };
  return Object.keys(knownFaults).find((name) => knownFaults[name]?.explains(signs)) ?? null;
}
