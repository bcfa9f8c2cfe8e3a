/** The order of the test files. */
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Begun last, one of them would run on alone. Those that wait much stand beside those that compute. */
export const longest = [
  "test/integration/postgres/frameworks/frameworks",
  "test/e2e/visualizer",
  // It builds the site, for which later tests would wait.
  "test/integration/manual/site",
  "test/releases/taken-names",
  "test/releases/exports",
  "test/releases/postgres-migrations",
  "test/releases/postgres-values",
  "test/integration/cluster/agent",
  "test/integration/sim/stores",
  "test/integration/cluster/nemesis",
  "test/property/store/thresholds",
  "test/contract/sqlite-store",
  "test/integration/cluster/partition",
  "test/integration/cluster/collection",
  "test/integration/cluster/chaos",
  "test/integration/cluster/machine-image",
  "test/integration/packaging/package",
  "test/integration/manual/examples",
  "test/integration/cluster/schema-reload",
  "test/integration/sim/experiments",
  "test/integration/cli/demo",
  "test/integration/node/agent-life",
  "test/integration/sim/scenarios",
  "test/integration/cluster/rotation",
  "test/integration/node/continuous-backup",
  "test/integration/cluster/hostile-peer",
  "test/integration/live/live-queries",
  "test/integration/client/failover",
  "test/integration/cli/sweep",
  "test/integration/node/disk-full",
  "test/integration/node/power-cut",
  "test/integration/cli/sim",
  "test/integration/store/store-faults",
  // Far from the first browser test, which unpacks Chromium: another would start the unfinished file.
  "test/e2e/client",
];

export class LongestFirst extends BaseSequencer {
  /** All others by how long they took here before, or else by their size. */
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const others = await super.sort(files);
    const first = longest.flatMap((name) =>
      others.filter(({ moduleId }) => moduleId.endsWith(`/${name}.test.ts`)),
    );
    return [...first, ...others.filter((file) => !first.includes(file))];
  }
}
