/** What protects the data: signatures, API tokens, erasure, and commands that refuse to drop it. */
import type { Row } from "./row.ts";

const live = "runtime/engine/live";
const thread = "runtime/engine/replication/thread";
const writer = "runtime/engine/writer";
const clientService = "runtime/engine/service/client-service.ts";

export const protectionRows: readonly Row[] = [
  {
    guarantee: "G6",
    judge: "forgery",
    workloads: ["forgery"],
    interfaces: ["HTTP"],
    bugs: [
      {
        name: "signature-is-not-checked",
        file: `${thread}/signatures/signature-gate.ts`,
        find: "if (bad.length > 0) {",
        replace: "if (bad.length < 0) {",
        fault: "a node applies a version that its forwarder has altered",
      },
      {
        name: "snapshot-needs-no-second-member",
        file: `${writer}/rebuild/verify-snapshot.ts`,
        find: "if (needed(latest).length === 0) return",
        replace: "if (needed(latest).length >= 0) return",
        fault: "a new node believes one member's unsigned rows",
      },
      {
        name: "snapshots-are-not-compared",
        file: `${writer}/rebuild/compare-stores.ts`,
        find: "if (!isTableSame(built, witness, id)) return",
        replace: "if (!isTableSame(built, built, id)) return",
        fault: "the second member confirms rows that it does not have",
      },
    ],
  },
  {
    guarantee: "G15",
    judge: "omissions",
    workloads: ["commands"],
    interfaces: ["command line"],
    bugs: [
      {
        name: "export-omits-rows",
        file: "runtime/cli/export/export.ts",
        find: "    refuseOmissions(leftOut, flags);\n",
        replace: "",
        fault: "an export leaves out the rows that stand aside",
      },
      {
        name: "import-omits-rules",
        file: "runtime/cli/import/import.ts",
        find: "if (flags.dryRun !== true) refuseOmissions(omissions, flags);",
        replace: "",
        fault: "an import drops constraints and row-level security, and says so afterwards",
      },
      {
        name: "reload-sets-rows-aside",
        file: `${writer}/process/node-store.ts`,
        find: "keepsRows: () => true",
        replace: "keepsRows: () => false",
        fault: "a reload of a unique index hides rows",
      },
      {
        name: "left-out-write-lands-in-new-table",
        file: `${writer}/process/left-out/left-out-entry.ts`,
        find: "if (other === undefined || recreated) return;",
        replace: "if (other === undefined || recreated || this.plan) return;",
        fault: "a left-out write is applied to another table of the same name",
      },
      {
        name: "left-out-write-overwrites",
        file: `${writer}/process/left-out/left-out-entry.ts`,
        find: "if (later !== null && !options.overwrite)",
        replace: "if (later !== null && options.overwrite)",
        fault: "a left-out write is applied over a later one",
      },
      {
        name: "left-out-write-is-applied-again",
        file: `${writer}/process/left-out/left-out-writes.ts`,
        find: "note = this.#replaceByNote(id, remaining.record);",
        replace: "",
        fault: "a left-out increment counts each time that it is applied",
      },
    ],
  },
  {
    guarantee: "G16",
    judge: "access",
    workloads: ["commands"],
    interfaces: ["HTTP", "PostgreSQL", "Consul", "gossip", "files"],
    bugs: [
      {
        name: "peer-needs-no-certificate",
        file: "runtime/engine/config/plaintext-peers.ts",
        find: "plaintext !== false || isApiOpen;",
        replace: "plaintext !== false || true;",
        fault: "the gossip port bypasses API tokens",
      },
      {
        name: "tokens-need-no-tls",
        file: "runtime/front/common/listener.ts",
        find: "if (api.tokens.length > 0) return whyUnencrypted(listener, api);",
        replace: "if (api.tokens.length > 0) return null;",
        fault: "a node takes tokens in plain text beyond loopback",
      },
      {
        name: "database-is-open-to-all",
        file: "runtime/engine/store/file/private-files.ts",
        find: "export const ownerOnly = 0o600;",
        replace: "export const ownerOnly = 0o644;",
        fault: "every user may read new files, such as exports",
      },
      {
        name: "backup-is-open-to-all",
        file: "runtime/engine/store/copies/backup-access.ts",
        find: "chmodSync(path, 0o600 | ofGroup)",
        replace: "chmodSync(path, 0o604 | ofGroup)",
        fault: "every user may read a backup",
      },
      {
        name: "open-database-stays-open",
        file: "runtime/node/closed-files.ts",
        find: "if (closeFilesOf(dbPath))",
        replace: "if (!dbPath)",
        fault: "a node with tokens leaves an older database readable",
      },
      {
        name: "origins-need-no-right",
        file: clientService,
        find: "this.permissions.tables(caller, [folded]);",
        replace: "",
        fault: "any token learns who wrote a row",
      },
    ],
  },
  {
    guarantee: "G18",
    judge: "erasure",
    workloads: ["erasure"],
    interfaces: ["command line", "files", "backups"],
    bugs: [
      {
        name: "purge-keeps-versions",
        file: "runtime/engine/store/merge/purge-tombstones.ts",
        find: "const batches = this.#strip();",
        replace: "const batches = [0].values();",
        fault: "values stay in the log of versions",
      },
      {
        name: "purge-never-reaches-later-tables",
        file: "runtime/engine/store/merge/purge-tombstones.ts",
        find: "return [...plans.values()].filter(",
        replace: "return [...plans.values()].slice(0, 4).filter(",
        fault: "the keys of deleted rows stay in all but the first tables",
      },
      {
        name: "purge-leaves-voter-file",
        file: "runtime/engine/agreement/voter-file.ts",
        find: "if (this.#last !== null)\n",
        replace: "if (this.#last === undefined)\n",
        fault: "the former values of agreed keys stay in the voter's file",
        with: ["voters"],
      },
      {
        name: "purge-leaves-free-space",
        file: `${writer}/erase/erase-files.ts`,
        find: "yield* file.freeSpace.clear();",
        replace: "",
        fault: "values stay in unused bytes and in the write-ahead log",
      },
      {
        name: "purge-leaves-live-log",
        file: `${live}/process/erase-log.ts`,
        find: "log.erase(upTo))",
        replace: "[])",
        fault: "values stay in the log of live queries",
      },
      {
        name: "purge-leaves-responses",
        file: `${writer}/erase/erase-files.ts`,
        find: "yield* this.#outcomes.eraseRows((answer) => areCurrentRows(engine, answer));",
        replace: "",
        fault: "values stay in stored responses",
      },
      {
        name: "purge-leaves-concurrent-inserts",
        file: `${writer}/erase/erase-files.ts`,
        find: "yield* this.hiddenCells.erase();",
        replace: "",
        fault: "the older values of concurrently inserted rows stay",
      },
      {
        name: "purge-calls-absent-member-erased",
        file: "runtime/node/purge-report.ts",
        find: "      addr: address,\n      state,",
        replace: '      addr: address,\n      state: state === "keeping" ? state : "erased",',
        fault: "patina purge does not name the members that still hold values",
      },
    ],
  },
  {
    guarantee: "G18",
    judge: "erasure",
    kinds: ["overdue"],
    workloads: ["expiry"],
    interfaces: ["files"],
    bugs: [
      {
        name: "purge-is-never-due",
        file: `${thread}/purge-host.ts`,
        find: "db.purgeWithinMinutes * 60_000",
        replace: "db.purgeWithinMinutes * 3_600_000",
        fault: "a cluster that only updates does not purge in time",
      },
    ],
  },
];
