/**
 * Every test file is in exactly one suite: the quick one (`npm test`) or the long one (`npm run test:all`).
 * Its folder decides, unless it is listed as an exception.
 */
export type Suite = "quick" | "long";

/** Real processes, browsers and whole simulations. All other folders are quick. */
const longFolders = ["integration", "e2e", "seeds"];

/** By path in `test/`, without `.test.ts`. */
export const exceptions: Readonly<Record<string, Suite>> = {
  // A sample of real nodes and a real browser.
  "e2e/client": "quick",
  "integration/client/failover": "quick",
  "integration/cluster/agent": "quick",
  "integration/cluster/joining": "quick",
  "integration/cluster/partition": "quick",
  "integration/http/real-nodes": "quick",
  "integration/live/live-queries": "quick",
  "integration/postgres/clients": "quick",
  // Each takes more than about five seconds of CPU.
  "property/live-queries": "long",
  "property/schema/random-schemas": "long",
  "property/schema/schema-plans": "long",
  "property/store/thresholds": "long",
  "property/store/verified-snapshots": "long",
  "releases/exports": "long",
  "unit/core/swim/pitfalls-dissemination": "long",
  "unit/runtime/cli/backup/chosen-backup": "long",
  "unit/runtime/cli/backup/restored-schema": "long",
  "unit/runtime/engine/live/process/scheduling/neighbours": "long",
  "unit/runtime/engine/store/merge/forgotten-rows": "long",
  "unit/runtime/engine/store/merge/large-merges": "long",
  "unit/runtime/engine/store/migration/copied-rows": "long",
  "unit/runtime/engine/store/migration/destructive-schema": "long",
  "unit/runtime/engine/store/migration/regional-schema": "long",
  "unit/runtime/engine/store/migration/schema-apart": "long",
  "unit/runtime/engine/store/migration/whole-undo": "long",
  "unit/runtime/engine/store/schema/many-tables": "long",
  "unit/runtime/engine/writer/process/schema-plan": "long",
  "unit/runtime/engine/writer/rebuild/returning-nodes": "long",
  "unit/visualizer/model/milestones": "long",
  "unit/visualizer/worker/simulated": "long",
};

/** @param file such as `test/unit/sim/run/run.test.ts` */
export function suiteOf(file: string): Suite {
  const path = file.replaceAll("\\", "/").replace(/^test\/|\.test\.ts$/g, "");
  const isLong = longFolders.some((folder) => path.startsWith(`${folder}/`));
  return exceptions[path] ?? (isLong ? "long" : "quick");
}
