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
  "integration/cluster/agent": "quick",
  "integration/cluster/partition": "quick",
  "integration/postgres/clients": "quick",
  // Each takes more than about five seconds, or compares CPU times.
  "contract/auto-transport": "long",
  "contract/tcp-transport": "long",
  "property/left-behind": "long",
  "property/live-queries": "long",
  "property/schema/cluster-schema": "long",
  "property/schema/late-after-purge": "long",
  "property/schema/left-out-after-undo": "long",
  "property/schema/late-rows": "long",
  "property/schema/random-schemas": "long",
  "property/schema/rewrites": "long",
  "property/schema/schema-plans": "long",
  "property/store/erased-values": "long",
  "property/store/thresholds": "long",
  "property/store/verified-snapshots": "long",
  "releases/exports": "long",
  "releases/stored-folders": "long",
  "releases/taken-names": "long",
  "unit/core/agreement/limits": "long",
  "unit/core/gossip/settling": "long",
  "unit/core/revoke/revocations": "long",
  "unit/core/swim/pitfalls-dissemination": "long",
  "unit/runtime/cli/backup/chosen-backup": "long",
  "unit/runtime/cli/backup/restored-schema": "long",
  "unit/runtime/engine/backup/interleavings": "long",
  "unit/runtime/engine/live/process/delivery/first-rows": "long",
  "unit/runtime/engine/live/process/queries/changing-schema": "long",
  "unit/runtime/engine/live/process/scheduling/neighbours": "long",
  "unit/runtime/engine/readers/reader-pool": "long",
  "unit/runtime/engine/rights/leaks": "long",
  "unit/runtime/engine/rights/sql-shapes": "long",
  "unit/runtime/engine/store/merge/purged-rows": "long",
  "unit/runtime/engine/store/merge/large-merges": "long",
  "unit/runtime/engine/store/merge/large-versions": "long",
  "unit/runtime/engine/store/migration/copied-rows": "long",
  "unit/runtime/engine/store/migration/destructive-schema": "long",
  "unit/runtime/engine/store/migration/in-place": "long",
  "unit/runtime/engine/store/migration/regional-schema": "long",
  "unit/runtime/engine/store/migration/schema-apart": "long",
  "unit/runtime/engine/store/migration/whole-undo": "long",
  "unit/runtime/engine/store/schema/many-tables": "long",
  "unit/runtime/engine/store/schema/schema-changes": "long",
  "unit/runtime/engine/transport/connection-migration": "long",
  "unit/runtime/engine/transport/interrupted-handshakes": "long",
  "unit/runtime/engine/transport/quic/path": "long",
  "unit/runtime/engine/transport/quic/round-trip": "long",
  "unit/runtime/engine/writer/process/schema-plan": "long",
  "unit/runtime/engine/writer/rebuild/local-tables": "long",
  "unit/runtime/engine/writer/rebuild/returning-nodes": "long",
  "unit/runtime/engine/writer/rebuild/second-member": "long",
  "unit/runtime/front/http/body/request-growth": "long",
  "unit/runtime/lab/testing": "long",
  "unit/sim/schema-changes": "long",
  "unit/visualizer/model/milestones": "long",
  "unit/visualizer/worker/simulated": "long",
};

/** @param file such as `test/unit/sim/run/run.test.ts` */
export function suiteOf(file: string): Suite {
  const path = file.replaceAll("\\", "/").replace(/^test\/|\.test\.ts$/g, "");
  const isLong = longFolders.some((folder) => path.startsWith(`${folder}/`));
  return exceptions[path] ?? (isLong ? "long" : "quick");
}
