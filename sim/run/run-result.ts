/** Gathers the result of a run that has ended. */
import {
  reproCommand,
  reproLine,
  type RunResult,
  type ViolationReport,
} from "../measure/result.ts";
import { judged, reasonTexts, type Untested } from "../measure/untested.ts";
import type { Fault } from "../scenario/scenario.ts";
import { sameDataSinceUs } from "./calm.ts";
import { notCompared } from "./compared.ts";
import type { RunParts } from "./run-parts.ts";

interface Ending {
  readonly converged: boolean;
  readonly wallMs: number;
}

export function stateHashOf({ world, module }: RunParts): string {
  if (world.broken || world.agreement.sinceUs < 0 || module?.settling != null) return "";
  return world.nodes.find((node) => node.live)?.summary.hash ?? "";
}

/** The time until the data converged. Member lists do not count: on a bad network they may agree much later. */
function convergedAfterMs({ world, module }: RunParts): number | null {
  if (world.broken || module?.settling?.isDefined === false) return null;
  const sinceUs = module?.settling?.sinceUs ?? sameDataSinceUs(world);
  return sinceUs < 0 ? null : Math.max(0, sinceUs - world.disturbedUs) / 1000;
}

function violationsOf({ world, module, options, seed }: RunParts): ViolationReport[] {
  const { scenario, violations } = world;
  if (violations.length === 0) return [];
  const { command } = options;
  // No command line can name a module that was given as an object.
  const repro =
    command === undefined && module !== null
      ? `runScenario(scenario, { seed: ${JSON.stringify(seed)}, use })`
      : reproLine(command ?? reproCommand(scenario), seed);
  return violations.map((violation) => ({ ...violation, repro }));
}

export function resultOf(parts: RunParts, { converged, wallMs }: Ending): RunResult {
  const { world, faults, module, whole, suite, meter, detection, partitions, options, seed } =
    parts;
  const { scenario, traffic, kernel } = world;
  const expected = scenario.expect.violations;
  const errors = world.errors.reports;
  const ofModule = module?.result();
  const window = meter?.report(ofModule?.calls === undefined ? null : (module?.history ?? []));
  const compared = module?.settling == null ? notCompared(world) : {};
  const sides = world.sides?.length ?? 1;
  const result: RunResult = {
    scenario: scenario.name,
    seed,
    store: options.storeFactory?.name ?? "memory",
    nodes: scenario.nodes.length,
    ok:
      world.violations.length === expected &&
      (expected > 0 || converged) &&
      module?.code.failed !== true,
    converged,
    ...(world.broken && whole !== null && { endedEarly: true }),
    convergedAfterMs: convergedAfterMs(parts),
    stateHash: stateHashOf(parts),
    traceHash: world.trace.hash.digest(),
    virtualMs: kernel.nowUs / 1000,
    wallMs: Math.round(wallMs * 10) / 10,
    events: kernel.taken,
    messages: traffic.totalMessages,
    bytes: traffic.totalBytes,
    writes: {
      ...world.writes,
      ...(world.unchanged === 0 ? {} : { unchanged: world.unchanged }),
      lost: (whole ?? suite.lostWrites)?.lost ?? 0,
      lostWithDisk: (whole ?? suite.lostWrites)?.lostWithDisk ?? 0,
    },
    violations: violationsOf(parts),
    planes: traffic.planes,
    dropped: { ...traffic.dropped },
    faults: { ...faults.begun },
    partitions: partitions.reports,
    ...(sides > 1 && { sides }),
    ...compared,
    ...(scenario.cpu && { cpuMs: Math.round(world.cpuUs / 1000) }),
    ...(window && { window }),
    ...(detection && { detection: detection.report() }),
    ...(scenario.stretchMs !== undefined && { stretchMs: scenario.stretchMs }),
    ...(errors.length === 0 ? {} : { errors }),
    ...ofModule,
  };
  return judged(result, scenario, untestedIn(parts, result));
}

function untestedIn(
  { world, module, meter, options }: RunParts,
  { writes, calls, faults, errors }: RunResult,
): Untested {
  const { scenario } = world;
  // A program may have shortened a scenario to end before its faults.
  const isDue = (fault: Fault) => !("atMs" in fault) || fault.atMs <= scenario.durationMs;
  // A `call` fault that matches any call is not required to strike, since it may have been drawn for a run without calls.
  const isMeant = (fault: Fault) =>
    fault.kind !== "call" || (fault.match ?? fault.client) !== undefined;
  const wantsFaults = scenario.faults.filter(isMeant).some(isDue) || module?.wantsFaults === true;
  // A caller that receives the trace may check it by itself. The command line only writes it to a file.
  const { trace, command } = options;
  const isWatched = meter !== null || (trace !== undefined && command === undefined);
  const hasWritten = writes.acked + (writes.unchanged ?? 0) + (calls?.ok ?? 0) > 0;
  const error = errors?.[0]?.error ?? "the node was down";
  return {
    ...(writes.failed > 0 &&
      !hasWritten && { "failed-calls": `every transaction failed: ${error}` }),
    ...(wantsFaults &&
      Object.keys(faults).length === 0 && { "no-faults": reasonTexts["no-faults"] }),
    ...(!world.nodes.some(({ live }) => live) && { "no-nodes": reasonTexts["no-nodes"] }),
    ...module?.untested(isWatched),
  };
}
