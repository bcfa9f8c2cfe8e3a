/** Turns serial and identity keys into the keys that a node generates (docs/schema.md, "Generated keys"). */
import { as, builtInName, strings } from "../../../front/postgres/sql/tree.ts";
import { columnType } from "./column-types.ts";
import { type Column, type Definitions, rootOf, type Table } from "./definitions.ts";

/** Marks them, and notes the sequences that serve anything else. */
export function markGeneratedKeys(dump: Definitions): void {
  const unused = new Set(dump.sequences);
  for (const table of dump.tables.values()) {
    const key = strings(
      table.constraints.find(({ contype }) => contype === "CONSTR_PRIMARY")?.keys,
    );
    for (const column of table.columns) {
      const call = as(column.default, "FuncCall") ?? {};
      if (!column.isIdentity && builtInName(call.funcname) !== "nextval") continue;
      unused.delete(dump.sequenceOf(call));
      column.default = undefined;
      column.isGeneratedKey =
        key.length === 1 &&
        key[0] === column.name &&
        columnType(dump, column.type).family === "int";
      if (column.isGeneratedKey) widen(dump, table, column);
      else if (table.partitionOf === undefined)
        dump.leaveOut(
          `the sequence of ${table.name}.${column.name}`,
          "only a primary key of one column is generated",
        );
    }
  }
  for (const name of unused) dump.leaveOut(`sequence ${name}`);
}

/** Makes room for generated keys in a column, and in those that refer to it. */
function widen(dump: Definitions, table: Table, column: Column, seen = new Set<Column>()): void {
  seen.add(column);
  if (/^int[24]$/.test(columnType(dump, column.type).name)) {
    column.type = { names: [{ String: { sval: "int8" } }] };
    dump.notes.add(
      `${table.name}.${column.name}: becomes a bigint, since generated keys have 52 bits`,
    );
  }
  for (const child of dump.tables.values()) {
    for (const { pktable, pk_attrs: to, fk_attrs: from } of child.constraints) {
      if (dump.nameOf(pktable) !== table.name) continue;
      const name = strings(from)[strings(to).indexOf(column.name)];
      const referring = rootOf(child).columns.find((one) => one.name === name);
      if (referring && !seen.has(referring)) widen(dump, rootOf(child), referring, seen);
    }
  }
}
