/** Read-only pragmas (sqlite.org/pragma.html), which are therefore allowed on a reader. */

const telling = new Set([
  "application_id",
  "collation_list",
  "compile_options",
  "data_version",
  "database_list",
  "encoding",
  "foreign_key_check",
  "foreign_keys",
  "freelist_count",
  "function_list",
  "integrity_check",
  "journal_mode",
  "module_list",
  "page_count",
  "page_size",
  "pragma_list",
  "quick_check",
  "schema_version",
  "synchronous",
  "table_list",
  "user_version",
]);
/** Pragmas that are read-only with an argument, which names a table or an index. */
const tellingOf = new Set([
  "foreign_key_check",
  "foreign_key_list",
  "index_info",
  "index_list",
  "index_xinfo",
  "integrity_check",
  "quick_check",
  "table_info",
  "table_list",
  "table_xinfo",
]);

/** Whether the pragma is read-only. @param name a lower-case name. @param argument whether it has one. */
export function pragmaTells(name: string, argument: boolean): boolean {
  return (argument ? tellingOf : telling).has(name);
}

/** Whether the pragma's result depends on table rows, not only on the schema. @param name a lower-case name. */
export function pragmaTellsOfRows(name: string): boolean {
  return /^(?:data_version|freelist_count|page_count|(?:foreign_key|integrity|quick)_check)$/.test(
    name,
  );
}
