/** Assembles the parts of a run: its world, faults, workload, checks and measures. */
import { CatalogRun } from "../catalog/catalog-run.ts";
import { createSuite, type Suite } from "../check/suite.ts";
import { Faults } from "../faults/faults.ts";
import { Partitions } from "../faults/partitions.ts";
import { runCareless } from "../fleet/careless-run.ts";
import type { Fleet } from "../fleet/fleet.ts";
import { runFleet } from "../fleet/fleet-run.ts";
import { splitSeed } from "../kernel/branches.ts";
import { Kernel } from "../kernel/kernel.ts";
import { createDivertibleRng, createRng } from "../kernel/rng.ts";
import { SimTrace } from "../measure/trace.ts";
import type { SimModule } from "../module/api.ts";
import { CallLog } from "../module/call-log.ts";
import { ModuleRun } from "../module/module-run.ts";
import type { MakeOwnNode } from "../protocol/node.ts";
import type { Scenario } from "../scenario/scenario.ts";
import { aimed } from "../search/aimed.ts";
import { memoryStores } from "../store/memory-disk.ts";
import { SimWorld } from "../world/world.ts";
import { DetectionMeter } from "./detection-meter.ts";
import { Drivers } from "./drivers.ts";
import type { RunOptions } from "./run.ts";
import { type WholeRun, wholeStoresOf } from "./whole-run.ts";
import { WindowMeter } from "./window.ts";

export interface RunParts {
  readonly seed: string;
  readonly options: RunOptions;
  readonly world: SimWorld;
  readonly faults: Faults;
  readonly partitions: Partitions;
  readonly drivers: Drivers;
  readonly suite: Suite;
  readonly module: ModuleRun | null;
  readonly whole: WholeRun | null;
  readonly fleet: Fleet | undefined;
  readonly meter: WindowMeter | null;
  readonly detection: DetectionMeter | null;
}

/** @param use the module of `options`, once it has been checked */
export function assemble(
  scenario: Scenario,
  seed: string,
  options: RunOptions,
  use: SimModule | undefined,
  makeNode?: MakeOwnNode,
): RunParts {
  const { root, branches } = splitSeed(seed);
  const { rng, divert } = createDivertibleRng(
    scenario.salt === undefined ? root : `${root}~${scenario.salt}`,
  );
  const world = new SimWorld(
    scenario,
    new Kernel(),
    new SimTrace(options.trace ?? null),
    options.storeFactory ?? memoryStores(),
    rng,
    options.record ?? false,
  );
  const faults = new Faults(world, rng.fork("faults"), options.strategy ?? aimed);
  for (const { atMs, salt } of branches) {
    world.after(atMs * 1000, () => {
      divert(createRng(`${root}/${atMs}/${salt}`));
      faults.branch();
    });
  }
  const partitions = new Partitions(world);
  faults.watch = partitions;
  const drivers = new Drivers(world, faults, rng);
  const whole =
    scenario.wholeNodes === true
      ? wholeStoresOf(options.storeFactory).host(
          world,
          faults,
          rng.fork("whole"),
          options.checks,
          use,
        )
      : null;
  // The usual checks look into replicas and stores.
  const checks = use?.protocol === undefined && whole === null ? options.checks : [];
  const suite = createSuite(world, scenario, checks);
  const calls = whole?.calls ?? new CallLog(world);
  const module =
    use === undefined
      ? null
      : new ModuleRun(use, world, faults, calls, rng.fork("module"), makeNode);
  const firstPhase =
    options.measure === true ? { fromMs: 0, toMs: scenario.durationMs } : undefined;
  const span = scenario.window ?? firstPhase;
  const meter = span === undefined ? null : new WindowMeter(world, span);
  world.meter = meter;
  const measuresDetection = options.measureDetection ?? use?.detector !== undefined;
  const detection = measuresDetection ? new DetectionMeter(world) : null;
  const isChecked = checks?.includes("catalog") ?? true;
  const catalog =
    scenario.catalog === undefined
      ? null
      : new CatalogRun(world, scenario.catalog, rng.fork("catalog"), isChecked);
  const others = [module, meter, detection, catalog, whole].filter((check) => check !== null);
  const replaced =
    scenario.fleet &&
    (scenario.fleet.careless === true ? runCareless : runFleet)(
      world,
      faults,
      scenario.fleet.ratePerSec,
      rng.fork("fleet"),
    );
  const fleet = replaced?.fleet;
  if (fleet !== undefined) fleet.isChecked = checks?.includes("fleet") ?? true;
  world.checks = [...suite.checks, ...others, ...(replaced?.checks ?? [])];
  return {
    seed,
    options,
    world,
    faults,
    partitions,
    drivers,
    suite,
    module,
    whole,
    fleet,
    meter,
    detection,
  };
}
