/** Refuses subscriptions to queries whose result can change without any report of changed rows or of a new schema. */
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { ServiceError } from "../../../service/node-service.ts";
import { pragmaTells, pragmaTellsOfRows } from "../../../../base/sqlite/text/read-only-pragmas.ts";
import { ownPrefix } from "../../../../../core/schema/schema-source.ts";
import { eachPart, firstWord } from "../../../../../core/sql/sql-text.ts";
import type { LiveSchema } from "./live-schema.ts";
import { hints } from "../../../service/hints.ts";

/** @param reads the tables that the query reads; null if unknown. @throws ServiceError */
export function refuseUnwatchable(sql: string, reads: readonly string[] | null): void {
  if (reads?.length === 0) {
    throw new ServiceError("refused", "cannot subscribe to a query that reads no table", {
      hint: hints.useQuery,
    });
  }
  if (firstWord(sql) === "PRAGMA") {
    const name = pragmaName(sql);
    if (!describesTables(name)) throw cannotFollow(`PRAGMA ${name}`);
  }
  // Checked before the query is prepared: the node creates some of its tables only when it needs them.
  refuseOwn(reads);
}

/** Call for each schema that a query runs under: a view may read other tables then. @throws ServiceError */
export function refuseUnreported(reads: readonly string[] | null, schema: LiveSchema): void {
  refuseOwn(reads);
  const isOfFile = (table: string): boolean =>
    table.startsWith("pragma_")
      ? pragmaTellsOfRows(table.slice("pragma_".length))
      : /^(?:dbstat|sqlite_stat\d)$/.test(table);
  const table = reads?.find((name) =>
    schema.has(name) ? schema.isLocalVirtual(name) : isOfFile(name),
  );
  if (table !== undefined) throw cannotFollow(table);
}

function refuseOwn(reads: readonly string[] | null): void {
  const own = reads?.find((table) => table.startsWith(ownPrefix));
  if (own !== undefined) throw cannotFollow(own === ownPrefix ? "an internal table" : own);
}

/** True for pragmas such as `table_info` and `index_list`. The others describe the file, the connection or the build. */
function describesTables(pragma: string): boolean {
  return pragmaTells(pragma, true) && !pragmaTellsOfRows(pragma);
}

function pragmaName(sql: string): string {
  const words: string[] = [];
  const take = (text: string): void => void words.push(foldCase(text));
  eachPart(sql, take, take);
  return (words[1] === "main" || words[1] === "temp" ? words[2] : words[1]) ?? "";
}

function cannotFollow(table: string): ServiceError {
  return new ServiceError("refused", `cannot subscribe to ${table}: its changes are not tracked`, {
    hint: hints.pollQuery,
  });
}
