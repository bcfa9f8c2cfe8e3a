/** Migrations, and expressions in DDL. */
import type { Row } from "./row.ts";

const ddlExpressions = "runtime/front/postgres/ddl/expressions.ts";

export const schemaRows: readonly Row[] = [
  {
    guarantee: "G17",
    judge: "expressions",
    workloads: ["expressions"],
    interfaces: ["PostgreSQL", "client"],
    bugs: [
      {
        name: "default-ignores-zone",
        file: "runtime/front/postgres/sql/session-time/fill-in.ts",
        find: "if (sessionDefault === null) return column.default;",
        replace: "return column.default;",
        fault: "a default takes the current time in UTC, whatever the session's zone",
      },
      {
        name: "unique-index-folds-only-ascii",
        file: ddlExpressions,
        find: "`${name}(${unicodeCaseMark} ${first.sql})`",
        replace: "`${name}(${first.sql})`",
        fault: "DDL does not mark an index on `lower` for the check of other letters",
      },
      {
        name: "store-folds-only-ascii",
        file: "runtime/engine/store/capture/case-triggers.ts",
        find: "if (checks.length === 0) return [];",
        replace: "return [];",
        fault: "a unique index on `lower` admits `émile` beside `Émile`",
      },
      {
        name: "schema-ignores-overflow",
        file: ddlExpressions,
        find: "sql: withinBits(sql, bits),",
        replace: "sql,",
        fault: "an integer that overflows fails in a query, but not in a schema",
      },
    ],
  },
  {
    guarantee: "G10",
    judge: "migrations",
    workloads: ["service"],
    interfaces: ["PostgreSQL"],
    bugs: [
      {
        name: "outdated-history-is-accepted",
        file: "runtime/front/postgres/session/session-migration-lock.ts",
        find: "this.#hasChangedAnything = true;",
        replace: "this.#hasChangedAnything = true;\nreturn;",
        fault: "a tool migrates although another node has done so since it read its history",
        with: ["release"],
      },
      {
        name: "minority-migrates",
        file: "runtime/engine/service/migration.ts",
        find: "if (obstacle !== null) throw refusalFor(obstacle, tables, this.#held);",
        replace: "",
        fault: "both sides of a partition run a migration that writes rows",
        with: ["seed-row"],
      },
      {
        name: "migration-fences-no-table",
        file: "runtime/engine/service/migration.ts",
        find: "for (const table of uses.tables) this.#start.claim.tables.add(table);",
        replace: "",
        fault: "other nodes go on writing to a table while a migration converts its rows",
        with: ["backfill", "type-change"],
      },
    ],
  },
];
