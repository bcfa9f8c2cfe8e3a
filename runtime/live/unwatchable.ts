/** Refuses queries whose result can change without any report of changed rows or of a new schema. */
import { ServiceError } from "../service/node-service.ts";
import { ownPrefix } from "../store/sql/schema-source.ts";
import { eachPart, firstWord } from "../store/sql/sql-text.ts";

/** What SQLite tells about the file or about all rows. Its other tables and pragmas change only with the schema. */
const ofFile =
  /^(?:dbstat|sqlite_stat\d|pragma_(?:data_version|freelist_count|page_count|(?:foreign_key|integrity|quick)_check))$/;

/** @param reads the tables that the query reads; null if unknown. @throws ServiceError */
export function refuseUnwatchable(sql: string, reads: readonly string[] | null): void {
  if (reads?.length === 0) {
    throw new ServiceError(
      "refused",
      "the query reads no table, so there are no writes to follow",
      { hint: "ask it once, by /v1/queries" },
    );
  }
  const tables = firstWord(sql) === "PRAGMA" ? [`pragma_${pragmaName(sql)}`] : reads;
  const own = tables?.find((table) => table.startsWith(ownPrefix) || ofFile.test(table));
  if (own !== undefined) throw cannotFollow(own === ownPrefix ? "a table of the node's own" : own);
}

function pragmaName(sql: string): string {
  const words: string[] = [];
  const take = (text: string): void => void words.push(text.toLowerCase());
  eachPart(sql, take, take);
  return (words[1] === "main" || words[1] === "temp" ? words[2] : words[1]) ?? "";
}

export function cannotFollow(table: string): ServiceError {
  return new ServiceError("refused", `changes of ${table} cannot be followed`, {
    hint: "it can be read by /v1/queries; subscribe to tables that are replicated, or local",
  });
}
