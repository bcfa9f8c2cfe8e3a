/** How `patina history` prints an answer. Values are SQL literals, so that NULL and the text 'NULL' differ. */
import { type Value, valuesEqual } from "../../../core/crdt/value.ts";
import { literalText } from "../../client/wire/row-writer.ts";
import { quoteText } from "../../../core/sql/quoting.ts";
import type {
  HistoryAnswer,
  HistoryChange,
  HistoryStatement,
  HistoryTable,
  HistoryTransaction,
} from "../../client/wire/history.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import { formatCount, plural } from "../common/format.ts";
import type { Paint } from "../common/terminal.ts";
import { timeText } from "../common/time-text.ts";

/** Longer values are cut short. `--json` prints them whole. */
const maxValueLength = 120;

/** The most statements that are shown for each transaction in a list. */
const maxStatements = 5;

/** @param asked what the user asked for. For a row, the transaction's other rows are not reported as omitted. */
export function transactionLines(
  { id, time, token, statements, tables, changes }: HistoryTransaction,
  asked: "transaction" | "row" | "list",
  paint: Paint,
): string[] {
  const isRow = asked === "row";
  const shown = statements?.slice(0, asked === "transaction" ? undefined : maxStatements);
  const hidden = (statements?.length ?? 0) - (shown?.length ?? 0);
  const who = token === null ? "no token" : `token ${token}`;
  const count = tables.reduce((sum, one) => sum + one.inserted + one.updated + one.deleted, 0);
  const left = isRow || changes.length === 0 ? 0 : count - changes.length;
  const details = [
    ...(shown?.map(statementText) ?? ["(you may not see its statements)"]),
    ...(hidden > 0 ? [`… and ${plural(hidden, "more statement")}`] : []),
    ...changes.map(changeText),
    ...(left > 0 ? [`… and ${plural(left, "more row")}`] : []),
    ...(isRow && changes.length === 0 ? ["it may have changed this row"] : []),
  ];
  const about = [timeText(Date.parse(time)), who, tables.map(countsText).join("; ")].join("  ");
  return [
    `${paint("bold", shownLine(id))}  ${shownLine(about)}`,
    ...details.map((line) => `  ${shownLine(line)}`),
  ];
}

function countsText(table: HistoryTable): string {
  const counts = (["inserted", "updated", "deleted"] as const)
    .filter((kind) => table[kind] > 0)
    .map((kind) => `${formatCount(table[kind])} ${kind}`);
  return `${table.table}: ${counts.join(", ")}${table.recorded ? "" : " (values not available)"}`;
}

function statementText({ sql, parameters, times }: HistoryStatement): string {
  const values = Array.isArray(parameters)
    ? parameters.map(valueText).join(", ")
    : pairsText(parameters as Record<string, Value>);
  const notes = [
    ...(times > 1 ? [`${formatCount(times)} times`] : []),
    ...(values === "" ? [] : [`${times > 1 ? "first " : ""}with ${values}`]),
  ];
  const text = sql.trim().replaceAll(/\s*\n\s*/g, " ");
  return notes.length === 0 ? text : `${text}  -- ${notes.join(", ")}`;
}

export function changeText({ table, type, key, old, new: next }: HistoryChange): string {
  const row = `${type} ${table} (${pairsText(key)})`;
  const values =
    old === null || next === null
      ? pairsText(old ?? next ?? {})
      : Object.entries(next)
          .map(([name, value]) => `${name} ${stepText(old[name] ?? null, value)}`)
          .join(", ");
  return values === "" ? row : `${row}: ${values}`;
}

function stepText(old: Value, value: Value): string {
  if (valuesEqual(old, value)) return `${valueText(value)} (unchanged)`;
  return `${valueText(old)} -> ${valueText(value)}`;
}

function pairsText(values: Readonly<Record<string, Value>>): string {
  return Object.entries(values)
    .map(([name, value]) => `${name} = ${valueText(value)}`)
    .join(", ");
}

function valueText(value: Value): string {
  const text = typeof value === "string" ? quoteText(value) : literalText(value);
  return text.length > maxValueLength ? `${text.slice(0, maxValueLength).toWellFormed()}…` : text;
}

/** Remarks on what the answer may lack: older transactions, members that did not answer, and gaps in their history. */
export function reachLines(answer: HistoryAnswer): string[] {
  const shown = (time: string): string => timeText(Date.parse(time));
  const last = answer.more ? answer.transactions.at(-1) : undefined;
  const hasAnswers = answer.members.some(({ error }) => error === null);
  return [
    ...(last === undefined ? [] : [`there are older transactions; add --before ${last.id}`]),
    ...(hasAnswers ? [`the history reaches back to ${shown(answer.reaches_back_to)}`] : []),
    ...answer.members.flatMap(({ name, error, gaps }) => [
      ...(error === null ? [] : [`${name} ${error}, so its transactions are missing`]),
      ...gaps.map(
        ({ from, to }) => `${name} lacks transactions between ${shown(from)} and ${shown(to)}`,
      ),
    ]),
  ].map(shownLine);
}
