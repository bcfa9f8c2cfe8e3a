/** Builds the sentences with which the console describes the history of a row or a table. */
import { shellWord } from "../../../core/base/shell-word.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { quoteText } from "../../../core/sql/quoting.ts";
import type {
  HistoryAnswer,
  HistoryStatement,
  HistoryTransaction,
} from "../../../runtime/client/wire/history.ts";
import { literalText } from "../../../runtime/client/wire/row-writer.ts";
import { count, list, localTime } from "../format.ts";

type Reach = Pick<HistoryAnswer, "members">;

/** Why changes may be missing, one sentence for each cause. A large cluster may have many members with the same cause. */
export function omissions({ members }: Reach): string[] {
  const byError = Map.groupBy(members, ({ error }) => error);
  const unanswered = [...byError].flatMap(([error, alike]) => {
    if (error === null) return [];
    const names = list(alike.map(({ name }) => name));
    return alike.length === 1
      ? `${names} ${error}, so its writes are not listed.`
      : `Each of ${names} ${error}, so their writes are not listed.`;
  });
  const gaps = members.flatMap(({ name, gaps: periods }) => {
    if (periods.length === 0) return [];
    const times = periods.map(({ from, to }) => `from ${localTime(from)} to ${localTime(to)}`);
    return `${name} has no record of its writes ${list(times)}.`;
  });
  return [...unanswered, ...gaps];
}

/** All that the transaction did, which is what reverting it undoes. */
export function extentText({ tables }: Pick<HistoryTransaction, "tables">): string {
  const parts = tables.flatMap((table) =>
    (["inserted", "updated", "deleted"] as const)
      .filter((verb) => table[verb] > 0)
      .map((verb) => `${verb} ${count(table[verb], "row")} of ${table.table}`),
  );
  return list(parts);
}

/** Null if the old values of some rows were not recorded. */
export function revertCommand({
  id,
  tables,
}: Pick<HistoryTransaction, "id" | "tables">): string | null {
  return tables.every(({ recorded }) => recorded) ? `patina revert ${shellWord(id)}` : null;
}

/** The statement, with its parameters and its number of runs as comments. */
export function statementText({ sql, parameters, times }: HistoryStatement): string {
  const values = Object.entries(parameters).map(
    ([name, value]: [string, Value]) =>
      (Array.isArray(parameters) ? "" : `${name} = `) + valueText(value),
  );
  return [
    sql.trim(),
    ...(values.length > 0 ? [`-- ${times > 1 ? "first " : ""}with ${values.join(", ")}`] : []),
    ...(times > 1 ? [`-- ran ${count(times)} times`] : []),
  ].join("\n");
}

/** As in SQL, so that NULL and the text 'NULL' differ. */
export function valueText(value: Value): string {
  return typeof value === "string" ? quoteText(value) : literalText(value);
}
