/** Generates random PostgreSQL expressions that a schema may use, and rows of awkward values, for the workload `expressions`. */
import type { Draw } from "../../../../../sim/random-schema/draw.ts";

export const families = ["int", "numeric", "float", "text", "bool", "time"] as const;
export type Family = (typeof families)[number];

interface Column {
  readonly name: string;
  readonly type: string;
  readonly family: Family | "citext";
  readonly values: readonly string[];
}

const quoted = (texts: readonly string[]): string[] => texts.map((text) => `'${text}'`);
const texts = quoted(["", "a", "A", " ab ", "Émile", "émile", "ÉMILE", "a%b", "a_b", "a*", "[a]"]);
/** Some are so near to the present that the time zone decides whether they are past. */
const times = [
  ...quoted(["2024-02-29 23:30:00", "2024-03-01 00:00:00", "2024-03-01 05:00:00.5"]),
  "now() - interval '3 hours'",
  "now() + interval '3 hours'",
];

export const columns: readonly Column[] = [
  { name: "small", type: "int2", family: "int", values: ["0", "7", "-3", "200", "32767"] },
  { name: "whole", type: "int4", family: "int", values: ["0", "-7", "46341", "2147483647"] },
  { name: "big", type: "int8", family: "int", values: ["1", "-10", "3000000000"] },
  {
    name: "price",
    type: "numeric(6, 2)",
    family: "numeric",
    values: ["10", "-1.25", "0.1", "2.5"],
  },
  { name: "rate", type: "numeric(6, 3)", family: "numeric", values: ["1.005", "0.2", "-0.5", "7"] },
  { name: "ratio", type: "float8", family: "float", values: ["0", "0.5", "-2.5", "7", "0.1"] },
  { name: "word", type: "text", family: "text", values: texts },
  { name: "label", type: "varchar(20)", family: "text", values: texts },
  { name: "mail", type: "citext", family: "citext", values: texts },
  { name: "flag", type: "bool", family: "bool", values: ["true", "false"] },
  { name: "day", type: "date", family: "time", values: times },
  { name: "local", type: "timestamp", family: "time", values: times },
  { name: "instant", type: "timestamptz", family: "time", values: times },
];

const constants: Record<Family, readonly string[]> = {
  int: ["0", "1", "2", "(-3)", "7", "100000"],
  numeric: ["0.1", "0.3", "1.005", "2.50", "(-0.5)"],
  float: ["0.5::float8", "2::float8"],
  text: texts.map((text) => `${text}::text`),
  bool: ["true", "false"],
  time: ["'2024-03-01'::date", "'2024-03-01 05:30'::timestamp", "'2024-03-01 00:00'::timestamptz"],
};

const clocks = ["now()", "CURRENT_TIMESTAMP", "LOCALTIMESTAMP", "CURRENT_DATE"];

/** `$name` stands for an expression of that family, and `#name` for one of the choices below. */
const conditionals = [
  "CASE WHEN $bool THEN $same ELSE $same END",
  "coalesce($same, $same)",
  "nullif($same, $same)",
];
const forms: Record<Family, readonly string[]> = {
  int: [
    "($int #sum $int)",
    "($int * $int)",
    "($int / #divisor)",
    "($int % #divisor)",
    "abs($int)",
    "(- $int)",
    "$int::int2",
    "$int::int8",
    "$numeric::int4",
    "$bool::int4",
    "length($text)",
    "octet_length($text)",
    "position($text IN $text)",
    "num_nulls($int, $int)",
  ],
  numeric: [
    "($numeric #sum $numeric)",
    "($numeric * $numeric)",
    "($numeric #sum $int)",
    "abs($numeric)",
    "round($numeric)",
    "round($numeric, 1)",
    "floor($numeric)",
    "ceil($numeric)",
    "$numeric::numeric(5, 1)",
    "$int::numeric",
  ],
  float: [
    "($float #sum $float)",
    "($float * $int)",
    "($float / #divisor)",
    "$int::float8",
    "$numeric::float8",
    "abs($float)",
    "floor($float)",
    "ceil($float)",
  ],
  text: [
    "($text || $text)",
    "($text || $int)",
    "$int::text",
    "trim($text)",
    "ltrim($text, 'aÉ')",
    "rtrim($text)",
    "replace($text, #text, #text)",
    "lower($text)",
    "upper($text)",
  ],
  bool: [
    "($int #comparison $int)",
    "($numeric #comparison $numeric)",
    "($numeric #comparison $int)",
    "($float #comparison $float)",
    "($text #comparison $text)",
    "($time #comparison $time)",
    "($int #not IN ($int, $int))",
    "($text #not IN (#text, #text))",
    "($time #not IN ($time))",
    "($numeric #not BETWEEN $numeric AND $numeric)",
    "($text #not LIKE #pattern)",
    "($bool AND $bool)",
    "($bool OR $bool)",
    "(NOT $bool)",
    "($bool IS #not #truth)",
    "($int IS #not NULL)",
    "($text IS #not DISTINCT FROM $text)",
    "(word = lower(word))",
    "(label = upper(label))",
    "(mail = #text)",
    "(mail #not LIKE #pattern)",
    "(mail #not IN (#text, #text))",
  ],
  time: ["$time::date", "$time::timestamp", "$time::timestamptz"],
};

const choices: Readonly<Record<string, readonly string[]>> = {
  sum: ["+", "-"],
  divisor: ["2", "3", "-1", "-4"],
  comparison: ["=", "<>", "<", "<=", ">", ">="],
  not: ["", "NOT"],
  truth: ["TRUE", "FALSE", "UNKNOWN"],
  text: texts,
  pattern: quoted(["a%", "A%", "%mile", "é%", "É____", "a\\%b", "a_b", "a*", "[a]", "_"]),
  interval: quoted(["1 hour", "1 day", "1 month", "90 minutes"]),
};

/** What an expression may refer to. */
export interface Reach {
  readonly columns: boolean;
  readonly clock: boolean;
}

export function randomExpression(draw: Draw, family: Family, reach: Reach, depth = 2): string {
  if (depth === 0) return operand(draw, family, reach);
  const usesColumns = (form: string): boolean => /\b(?:word|label|mail)\b/.test(form);
  const own = forms[family].filter((form) => reach.columns || !usesColumns(form));
  return draw.one(draw.chance(15) ? conditionals : own).replace(/([$#])(\w+)/g, (_, sign, name) => {
    if (sign === "#") return draw.one(choices[name] as string[]);
    return randomExpression(
      draw,
      name === "same" ? family : name,
      reach,
      draw.between(0, depth - 1),
    );
  });
}

export function operand(draw: Draw, family: Family, reach: Reach): string {
  if (family === "time" && reach.clock && draw.chance(reach.columns ? 40 : 85)) {
    const shift = `${draw.one(["+", "-"])} interval ${draw.one(choices.interval as string[])}`;
    return draw.chance(60) ? draw.one(clocks) : `(${draw.one(clocks)} ${shift})`;
  }
  if (!reach.columns || draw.chance(25)) return draw.one(constants[family]);
  return draw.one(columns.filter((column) => column.family === family)).name;
}

/** The value of each column, as SQL. */
export function randomRow(draw: Draw): string[] {
  return columns.map(({ values }) => (draw.chance(8) ? "NULL" : draw.one(values)));
}
