/** Formats the plan of `patina revert`: the transactions to undo, the rows that would change, and the rows that stay. */
import type { Value } from "../../../core/crdt/value.ts";
import { quoteText } from "../../../core/sql/quoting.ts";
import type { RevertAnswer } from "../../client/client.ts";
import type { RevertTable } from "../../client/wire/revert.ts";
import { literalText } from "../../client/wire/row-writer.ts";
import { formatCount, plural } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import { timeText } from "../common/time-text.ts";

type Cells = Readonly<Record<string, Value>>;
type Count = Exclude<keyof RevertTable, "table">;

const counts: readonly Count[] = ["inserted", "updated", "deleted", "counters", "kept"];
const maxValueLength = 40;

export function planLines(plan: RevertAnswer): string[] {
  const { selected, tables, changes, increments, kept, notes } = plan;
  const sources = selected.map(({ node, transactions, from, to }) => {
    const [first, last] = [from, to].map((time) => timeText(Date.parse(time)));
    const when = first === last ? `at ${first}` : `from ${first} to ${last}`;
    return `${plural(transactions, "transaction")} of ${node}, ${when}`;
  });
  const head = ["TABLE", "RESTORE", "UPDATE", "DELETE", "COUNTERS", "LEAVE"];
  const rows = tables.map((one) => [one.table, ...counts.map((name) => formatCount(one[name]))]);
  const changed = [
    ...changes.map((one) => [one.table, assigned(one.key), changeText(one)]),
    ...increments.map(({ table, key, column, amount }) => {
      return [table, assigned(key), `${column}: add ${shown(amount)}`];
    }),
  ];
  const left = kept.map(({ table, key, column, reason, by }) => {
    return [
      table,
      assigned(key),
      `${column ?? "the row"}: ${reason}${by === null ? "" : `, by ${by}`}`,
    ];
  });
  return [
    sources,
    rows.length === 0
      ? []
      : formatTable([head, ...rows], ["left", ...counts.map(() => "right" as const)]),
    listed("Changes:", changed, totalOf(plan, "inserted", "updated", "deleted", "counters")),
    listed("Left as they are:", left, totalOf(plan, "kept")),
    notes.map((note) => `note: ${note}`),
  ]
    .filter((lines) => lines.length > 0)
    .flatMap((lines, i) => (i === 0 ? lines : ["", ...lines]));
}

/** A one-line summary of a revert; null if it changes nothing. */
export function summaryOf(answer: RevertAnswer): string | null {
  const part = (name: Count, noun: string, verb: string): string[] =>
    totalOf(answer, name) === 0 ? [] : [`${plural(totalOf(answer, name), noun)} ${verb}`];
  const parts = [
    ...part("inserted", "row", "restored"),
    ...part("updated", "row", "updated"),
    ...part("deleted", "row", "deleted"),
    ...part("counters", "counter", "corrected"),
  ];
  const left = totalOf(answer, "kept");
  if (parts.length === 0) return null;
  return `${parts.join(", ")}${left === 0 ? "" : `; ${formatCount(left)} left unchanged`}`;
}

function totalOf({ tables }: RevertAnswer, ...names: readonly Count[]): number {
  return tables.flatMap((table) => names.map((name) => table[name])).reduce((a, b) => a + b, 0);
}

function listed(title: string, rows: readonly string[][], total: number): string[] {
  if (rows.length === 0) return [];
  const more = total - rows.length;
  const rest = more > 0 ? [`and ${formatCount(more)} more; --limit lists more`] : [];
  return [title, ...[...formatTable(rows), ...rest].map((line) => `  ${line}`)];
}

function changeText({ old, new: next }: RevertAnswer["changes"][number]): string {
  if (next === null) return "delete";
  if (old === null) return `restore ${assigned(next)}`;
  const pairs = Object.entries(next);
  return pairs
    .map(([name, value]) => `${name}: ${shown(old[name] ?? null)} -> ${shown(value)}`)
    .join(", ");
}

function assigned(cells: Cells): string {
  return Object.entries(cells)
    .map(([name, value]) => `${name}=${shown(value)}`)
    .join(" ");
}

function shown(value: Value): string {
  const text = typeof value === "string" ? quoteText(value) : literalText(value);
  return text.length > maxValueLength ? `${text.slice(0, maxValueLength - 1)}…` : text;
}
