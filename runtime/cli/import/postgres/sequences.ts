/** Declares a dump's sequences, and the serial and identity columns that use them (docs/schema.md, "Sequences"). */
import type * as Pg from "libpg-query";
import {
  sequenceMark,
  usualSequenceName,
  whyNoSequence,
} from "../../../../core/schema/sequences.ts";
import { as, builtInName, constantText, strings } from "../../../front/postgres/sql/tree.ts";
import { columnType, identifier } from "./column-types.ts";
import type { Column, Definitions, Table } from "./definitions.ts";

const serials = new Map([
  ["int2", "SMALLSERIAL"],
  ["int4", "SERIAL"],
  ["int8", "BIGSERIAL"],
]);
const maxima: Readonly<Record<string, number>> = { int2: 2 ** 15 - 1, int4: 2 ** 31 - 1 };

const optionIn = (options: readonly Pg.Node[] | undefined, name: string): Pg.Node | undefined =>
  options?.map((node) => as(node, "DefElem")).find((one) => one?.defname === name)?.arg;

/** Sets `Column.serial`. @returns the statements for the sequences that no column declares in full */
export function declareSequences(dump: Definitions): string[] {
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
      const always = column.identity?.generated_when === "a" ? " ALWAYS" : "";
      const declared = column.identity
        ? `${type.declared}${always} IDENTITY`
        : serials.get(type.name);
      const isNamed = name !== usualSequenceName(table.name, column.name);
      const naming = ` CONSTRAINT ${identifier(name)}${column.notNull ? "" : " NULL"}`;
      column.serial = `${declared}${isNamed ? naming : ""}`;
      column.default = undefined;
    }
    if (unusual === "" && columns.length > 0) return [];
    return `CREATE VIEW ${identifier(name)} ${sequenceMark} AS SELECT ${unusual || "1 AS start"}`;
  });
}

/** Adds the sequence to the dump's, if it is that of an identity column or was not dumped. */
function sequenceOf(dump: Definitions, table: Table, column: Column): string | null {
  const { identity } = column;
  const call = as(column.default, "FuncCall") ?? {};
  const isInteger = serials.has(columnType(dump, column.type).name);
  if (!isInteger || (!identity && builtInName(call.funcname) !== "nextval")) return null;
  const given = strings(as(optionIn(identity?.options, "sequence_name"), "List")?.items).at(-1);
  const name = identity
    ? (given ?? usualSequenceName(table.name, column.name))
    : dump.sequenceOf(call);
  if (!dump.sequences.has(name)) dump.sequences.set(name, identity?.options ?? []);
  return name;
}

/** @returns the options that differ from the defaults, as result columns; null if the sequence is left out */
function unusualOptions(
  dump: Definitions,
  name: string,
  given: readonly Pg.Node[],
  hasColumns: boolean,
): string | null {
  const numberOf = (option: string, usual = 1): number => {
    const node = optionIn(given, option);
    return Number(as(node, "Float")?.fval ?? constantText(node) ?? usual);
  };
  const type = hasColumns ? "" : builtInName(as(optionIn(given, "as"), "TypeName")?.names);
  const options = {
    start: numberOf("start"),
    increment: numberOf("increment"),
    minvalue: numberOf("minvalue"),
    maxvalue: numberOf("maxvalue", maxima[type] ?? Infinity),
  };
  if (options.start < 1 && options.increment > 0) {
    options.start += Math.ceil((1 - options.start) / options.increment) * options.increment;
    dump.notes.add(`${name}: gives only positive numbers`);
  }
  const cycles = constantText(optionIn(given, "cycle")) === "true";
  const why = cycles ? "CYCLE is not supported" : whyNoSequence(options);
  if (why !== null) {
    dump.leaveOut(`sequence ${name}`, why);
    return null;
  }
  return Object.entries(options)
    .filter(([, value]) => (value !== 1 || options.minvalue !== 1) && Number.isSafeInteger(value))
    .map(([option, value]) => `${value} AS ${option}`)
    .join(", ");
}
