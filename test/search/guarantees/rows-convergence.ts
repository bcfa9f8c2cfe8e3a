/** Nodes end with the same rows, whatever is purged meanwhile. */
import type { Row } from "./row.ts";

export const convergenceRows: readonly Row[] = [
  {
    guarantee: "G3",
    judge: "equal-tables",
    kinds: ["same-writes", "queries"],
    workloads: ["seats"],
    interfaces: ["client", "PostgreSQL"],
    bugs: [
      {
        name: "merge-drops-a-concurrent-insert",
        file: "runtime/engine/store/merge/row-batch.ts",
        find: "if (merged === null) return 0;",
        replace:
          "if (merged === null || (row.alive && !slotOf(row, change.inserter)?.alive && change.causalLength % 2 === 1)) return 0;",
        fault: "of two concurrent inserts, a node keeps the one that it got first",
      },
    ],
  },
  {
    guarantee: "G4",
    judge: "converge",
    kinds: ["versions"],
    workloads: ["seats"],
    interfaces: ["client"],
    bugs: [
      {
        name: "sync-serves-no-foreign-version",
        file: "runtime/engine/store/merge/serve.ts",
        find: "find: (actor) => engine.actors.find(actor),",
        replace:
          "find: (actor) => (actor === engine.identity.actor ? engine.actors.find(actor) : undefined),",
        fault: "a node serves only its own versions, so those of a lost host or disk do not spread",
        with: ["crash"],
      },
    ],
  },
  {
    guarantee: "G11",
    judge: "final-rows",
    workloads: ["tallies"],
    interfaces: ["client", "command line"],
    bugs: [
      {
        name: "lone-node-names-no-insert",
        file: "runtime/engine/store/log/generation-names.ts",
        find: "return table === schemaTable ? null : version;",
        replace: "return table === schemaTable || this.#actors.size < 2 ? null : version;",
        fault: "rows that were inserted before a second node joined have no named generation",
      },
      {
        name: "copies-have-no-name",
        file: "runtime/engine/store/migration/copy-writer.ts",
        // Every node that receives such a copy would add it to its own baseline, so the edit must take effect on all of them.
        find: "import { generationBornIn, nameOfGeneration }",
        replace: [
          'import { Baseline } from "../log/baseline.ts";',
          "Baseline.prototype.add = () => {};",
          "const generationBornIn = () => ({});",
          "import { nameOfGeneration }",
        ].join("\n"),
        fault:
          "the rows that a new key copies have no named generation, and are not in the baseline",
        with: ["change-key"],
      },
      {
        name: "minority-changes-a-key",
        file: "runtime/node/node-schema.ts",
        find: 'held, "minority");\n  if (obstacle === null) return;',
        replace: 'held, "minority");\n  if (obstacle === null || held.isCutOff) return;',
        fault: "both sides of a partition change a key, and each copies every row",
        with: ["change-key"],
      },
      {
        name: "late-write-revives-a-purged-row",
        file: "runtime/engine/store/migration/former-table.ts",
        find: "? hadUnnamed : includesInsert(held, generation);",
        replace: "? hadUnnamed : false;",
        fault:
          "after a new key, a late write is taken for that of a row which the cluster never had",
        with: ["change-key"],
      },
      {
        name: "purge-frees-a-former-table",
        file: "runtime/engine/store/erase/saved-rows.ts",
        find: " || collection.hasRetired === true",
        replace: "",
        fault:
          "a purge frees the old rows into which a forgotten member's late writes must be merged",
        with: ["change-key"],
      },
      {
        name: "rebuild-takes-no-late-rows",
        file: "runtime/engine/writer/rebuild/install-snapshot.ts",
        find: "const trusted = isTainted ? null : from.engine;",
        replace: "const trusted = null;",
        fault:
          "a rebuilt node lists its writes to a table with a new key, instead of handing them over",
        with: ["change-key"],
      },
    ],
  },
];
