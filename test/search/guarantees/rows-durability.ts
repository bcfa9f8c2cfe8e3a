/** What a disk must keep through a power loss, and that a transaction is applied whole. */
import type { Row } from "./row.ts";

const store = "runtime/engine/store";

export const durabilityRows: readonly Row[] = [
  {
    guarantee: "G1",
    judge: "no-lost-write",
    kinds: ["acknowledged"],
    workloads: ["transfers"],
    interfaces: ["client", "PostgreSQL"],
    bugs: [
      {
        name: "commit-is-not-synced",
        file: `${store}/database/open-database.ts`,
        find: "db.pragma(`synchronous = ${options.synchronous}`);",
        replace: 'db.pragma("synchronous = NORMAL");',
        fault: "a transaction is acknowledged before the log is synced",
      },
    ],
  },
  {
    guarantee: "G2",
    judge: "whole-versions",
    workloads: ["transfers"],
    interfaces: ["client", "PostgreSQL", "live query"],
    bugs: [
      {
        name: "merge-stops-after-one-chunk",
        file: `${store}/merge/merge-versions.ts`,
        find: "index < chunks.length; index++) {\n      const prepared = beginning[index]",
        replace: "index < 1; index++) {\n      const prepared = beginning[index]",
        fault: "a peer applies only the beginning of a large transaction",
      },
      {
        name: "migration-arrives-without-rows",
        file: `${store}/merge/merge-versions.ts`,
        find: "if (change === null) continue;",
        replace:
          'if (change === null || (engine.isEnclosed && !change.rules.schema.name.startsWith("patina"))) continue;',
        fault: "a peer applies a migration's change of the schema, and not its writes",
      },
    ],
  },
  {
    guarantee: "G5",
    judge: "bookkeeping",
    workloads: ["transfers"],
    interfaces: ["status", "waits", "client", "PostgreSQL"],
    bugs: [
      {
        name: "merge-is-not-synced",
        file: `${store}/merge/receive.ts`,
        find: "return new Receiving(engine, wallMs, failure, check).run(chunks, overwritten);",
        replace: `const sync = (mode) => engine.db.inTransaction || engine.db.pragma("synchronous = " + mode);
          sync("NORMAL");
          const outcome = new Receiving(engine, wallMs, failure, check).run(chunks, overwritten);
          sync("FULL");
          return outcome;`,
        fault: "a node claims and confirms versions that a power loss takes",
      },
      {
        name: "status-claims-the-next-version",
        file: "runtime/engine/replication/thread/replica-host.ts",
        find: "heads[tracker.actor] = head;",
        replace: "heads[tracker.actor] = head + 1;",
        fault: "a node's status names a version that has not arrived",
      },
    ],
  },
  {
    guarantee: "L2",
    judge: "agreed-keys",
    kinds: ["lost-write", "not-linearizable"],
    workloads: ["agreed-keys"],
    interfaces: ["Consul's API"],
    bugs: [
      {
        name: "voter-does-not-sync",
        file: "runtime/engine/agreement/voter-file.ts",
        find: "await file.datasync();",
        replace: "",
        fault: "a voter acknowledges a write before it has synced its file",
        with: ["transfers"],
      },
    ],
  },
];
