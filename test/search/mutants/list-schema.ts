/** Faults that show only where operators change the schema of a running cluster. */
import type { Mutant, SimTry } from "./mutant.ts";

const sim: readonly SimTry[] = [{ scenario: "schema-changes", seeds: 60 }];
const tests = ["cluster-schema", "destructive-schema", "schema-undo"].map(
  (name) => `test/unit/runtime/engine/store/migration/${name}.test.ts`,
);

export const schemaMutants: readonly Mutant[] = [
  {
    name: "schema-dropped-columns-awaited",
    file: "core/crdt/prepare.ts",
    find: "return rules.position(column) !== undefined || !rules.gone.has(column);",
    replace: "return true;",
    fault: "a version that writes to a dropped column waits for it for ever",
    sim,
    tests,
  },
  {
    name: "schema-by-arrival",
    file: "core/schema/schema-rows.ts",
    find: "const sorted = rows.toSorted(byPlace);",
    replace: "const sorted = rows.toSorted((a, b) => a.sql.length - b.sql.length);",
    fault:
      "what was declared first does not stand first, and of two things with one name another keeps it",
    sim,
    tests,
  },
  {
    name: "schema-names-for-good",
    file: "core/crdt/table-rules.ts",
    find: "this.id = idOf(schema);",
    replace: "this.id = schema.name;",
    fault: "a renamed table is another table for whoever has not heard of it",
    sim,
    tests,
  },
  {
    name: "schema-dropped-comes-back",
    file: "core/schema/schema-to-rows.ts",
    find: 'const end = holdsData(kind) ? "dropped" : "gone";',
    replace: 'const end = "gone";',
    fault:
      "a dropped table is there again, without its rows, when somebody makes another of its name at once",
    sim,
    tests,
  },
  {
    name: "schema-nulls-awaited",
    file: "core/crdt/prepare.ts",
    find: "rules.isCommon ? null : whyNotStored(rules.schema, column, value)",
    replace: "whyNotStored(rules.schema, column, value)",
    fault: "a NULL that meets a new NOT NULL keeps its version waiting for ever",
    sim,
    tests,
  },
  {
    name: "schema-types-converted-twice",
    file: "core/crdt/row-transfer.ts",
    find: 'if (from === to || from === "blob" || held === null) return false;',
    replace: "if (from !== to) return false;",
    fault: "what a type has made of a value stays when the type is another again",
    sim,
    tests,
  },
];
