/** Declares a dump's sequences, and the serial and identity columns that use them (docs/reference/schema-rules.md, "Sequences"). */
import { usualSequenceName } from "../../../../core/schema/sequences.ts";
import { columnType, identifier } from "../../../front/postgres/ddl/column-types.ts";
import type { Column, Table } from "../../../front/postgres/ddl/definitions.ts";
import {
  optionIn,
  sequenceText,
  serialType,
  unusualOptions,
} from "../../../front/postgres/ddl/sequences.ts";
import { as, builtInName, strings } from "../../../front/postgres/sql/tree.ts";
import type { DumpDefinitions } from "./definitions.ts";

/** Sets `Column.serial`. @returns the statements for the sequences that no column declares in full */
export function declareSequences(dump: DumpDefinitions): string[] {
  const uses = [...dump.tables.values()]
    .filter((table) => table.partitionOf === undefined && table.name === table.relation?.relname)
    .flatMap((table) => table.columns.map((column) => ({ table, column })));
  const users = Map.groupBy(uses, ({ table, column }) => sequenceOf(dump, table, column));
  return [...dump.sequences].flatMap(([name, options]) => {
    const columns = users.get(name) ?? [];
    const unusual = unusualOptions(dump, name, options, columns.length > 0);
    if (unusual === null) return [];
    for (const { table, column } of columns) {
      const type = columnType(dump, column.type);
      const when = column.identity?.generated_when === "a" ? "ALWAYS" : "BY DEFAULT";
      const declared = serialType(type, column.identity ? when : null);
      const isNamed = name !== usualSequenceName(table.name, column.name);
      const naming = ` CONSTRAINT ${identifier(name)}${column.notNull ? "" : " NULL"}`;
      column.serial = `${declared}${isNamed ? naming : ""}`;
      column.default = undefined;
    }
    if (unusual === "" && columns.length > 0) return [];
    return sequenceText(name, unusual);
  });
}

/** Adds the sequence to the dump's, if it is that of an identity column or was not dumped. */
function sequenceOf(dump: DumpDefinitions, table: Table, column: Column): string | null {
  const { identity } = column;
  const call = as(column.default, "FuncCall") ?? {};
  const isInteger = serialType(columnType(dump, column.type), null) !== undefined;
  if (!isInteger || (!identity && builtInName(call.funcname) !== "nextval")) return null;
  const given = strings(as(optionIn(identity?.options, "sequence_name"), "List")?.items).at(-1);
  const name = identity
    ? (given ?? usualSequenceName(table.name, column.name))
    : dump.sequenceOf(call);
  if (!dump.sequences.has(name)) dump.sequences.set(name, identity?.options ?? []);
  return name;
}
