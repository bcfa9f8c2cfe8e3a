/** Translates the options of a sequence, and the type of a column that has one (docs/reference/schema-rules.md, "Sequences"). */
import type * as Pg from "libpg-query";
import { sequenceMark, whyNoSequence } from "../../../../core/schema/sequences.ts";
import { as, builtInName, constantText } from "../sql/tree.ts";
import { type ColumnType, identifier } from "./column-types.ts";
import type { Definitions } from "./definitions.ts";

const serials = new Map([
  ["int2", "SMALLSERIAL"],
  ["int4", "SERIAL"],
  ["int8", "BIGSERIAL"],
]);
const maxima: Readonly<Record<string, number>> = { int2: 2 ** 15 - 1, int4: 2 ** 31 - 1 };

export const optionIn = (
  options: readonly Pg.Node[] | undefined,
  name: string,
): Pg.Node | undefined =>
  options?.map((node) => as(node, "DefElem")).find((one) => one?.defname === name)?.arg;

/** Undefined unless the type is an integer. @param identity null for a serial column */
export function serialType(
  { name, declared }: ColumnType,
  identity: string | null,
): string | undefined {
  if (identity === null || !serials.has(name)) return serials.get(name);
  return `${declared}${identity === "ALWAYS" ? " ALWAYS" : ""} IDENTITY`;
}

export const sequenceText = (name: string, options: string): string =>
  `CREATE VIEW ${identifier(name)} ${sequenceMark} AS SELECT ${options || "1 AS start"}`;

/** @returns the options that differ from the defaults, as result columns; null if the sequence is left out */
export function unusualOptions(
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
    start: numberOf("start", numberOf("minvalue")),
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
