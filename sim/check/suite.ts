/** The checks of a run, in the order in which they receive events. */
import { Bookkeeping } from "./bookkeeping.ts";
import { Bounds } from "./bounds.ts";
import { CausalOrder } from "./causal-order.ts";
import type { BuiltInCheck, Check, CheckContext, CheckName } from "../host/check.ts";
import { Converge } from "./converge.ts";
import { EqualTables } from "./equal-tables.ts";
import { FalseDeaths } from "./false-deaths.ts";
import { FinalRows } from "./final-rows.ts";
import { MemberHistory } from "./member-history.ts";
import { MembershipCheck } from "./membership.ts";
import { NoLostWrite } from "./no-lost-write.ts";
import { replicaConfig } from "../host/replica-config.ts";
import { Pacing } from "./pacing.ts";
import { RegionDetours } from "./region-detours.ts";
import type { Scenario } from "../scenario/scenario.ts";
import { Snapshots } from "./snapshots.ts";
import { VersionReuse } from "./version-reuse.ts";
import { WaitsCheck } from "./waits.ts";
import { WholeVersions } from "./whole-versions.ts";
import { WriteOrder } from "./write-order.ts";
import { Silences } from "./silences.ts";

export interface Suite {
  readonly checks: readonly Check[];
  /** Null if `no-lost-write` is not among the checks. */
  readonly lostWrites: NoLostWrite | null;
}

/** `wanted` defaults to all checks. The run itself checks `no-crash` and `quiescence`. */
export function createSuite(
  context: CheckContext,
  scenario: Scenario,
  wanted?: readonly CheckName[],
): Suite {
  const { falseDeaths } = scenario.expect;
  const makers: Partial<Record<BuiltInCheck, () => Check>> = {
    "no-lost-write": () => new NoLostWrite(context),
    "version-reuse": () => new VersionReuse(context),
    "causal-order": () => new CausalOrder(context),
    "member-history": () => new MemberHistory(context),
    ...(falseDeaths === undefined
      ? {}
      : { "false-deaths": () => new FalseDeaths(context, falseDeaths) }),
    silences: () => new Silences(context, scenario, replicaConfig(scenario).swim),
    pacing: () => new Pacing(context, replicaConfig(scenario).swim.periodMs),
    ...(scenario.broadcast === "tree"
      ? { "region-detours": () => new RegionDetours(context) }
      : {}),
    bounds: () => new Bounds(context),
    bookkeeping: () => new Bookkeeping(context),
    "whole-versions": () => new WholeVersions(context),
    "final-rows": () => new FinalRows(context),
    converge: () => new Converge(context),
    "write-order": () => new WriteOrder(context),
    "equal-tables": () => new EqualTables(context),
    snapshots: () => new Snapshots(context),
    waits: () => new WaitsCheck(context),
    membership: () => new MembershipCheck(context),
  };
  const checks: Check[] = [];
  for (const [name, make] of Object.entries(makers)) {
    if (wanted === undefined || wanted.includes(name as CheckName)) checks.push(make());
  }
  const lostWrites = checks.find((check) => check instanceof NoLostWrite) ?? null;
  return { checks, lostWrites };
}
