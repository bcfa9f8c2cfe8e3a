/**
 * The statements that clients may not run, by their first keyword. Two places check them: the SQL inspector (`sql-inspector.ts`),
 * for every request, and the store, which must also protect itself from programs that call it directly.
 */

export interface StatementRefusal {
  readonly why: string;
  readonly hint: string | null;
}

export const schemaHint =
  "declare tables, indexes, views and triggers in schema files; see docs/develop/tables.md";
const transactionHint =
  "send all statements of a transaction in one request; it commits after the last one, and rolls back if one fails";

/** By keyword. If `writes` is set, the statement gets the same error as an INSERT when it is sent as a query. */
const refused: Readonly<Record<string, { readonly hint: string; readonly writes: boolean }>> = {
  BEGIN: { hint: transactionHint, writes: true },
  COMMIT: { hint: transactionHint, writes: true },
  END: { hint: transactionHint, writes: true },
  ROLLBACK: { hint: transactionHint, writes: true },
  CREATE: { hint: schemaHint, writes: true },
  ALTER: { hint: schemaHint, writes: true },
  DROP: { hint: schemaHint, writes: true },
  REINDEX: { hint: "the node maintains its indexes itself", writes: true },
  ANALYZE: { hint: "the node gathers statistics itself", writes: true },
  ATTACH: { hint: "a node has only one database", writes: false },
  DETACH: { hint: "a node has only one database", writes: false },
  VACUUM: {
    hint: "the node frees unused space itself; `patina backup` writes a compact copy",
    writes: false,
  },
};
const writeVerbs = new Set(["INSERT", "UPDATE", "DELETE", "REPLACE", "SAVEPOINT", "RELEASE"]);

/** ROLLBACK TO a savepoint is allowed, so callers must rule that out first. @param verb an upper-case keyword. */
export function refusalOf(verb: string): StatementRefusal | null {
  const hint = refused[verb]?.hint;
  return hint === undefined ? null : { why: `${verb} is not allowed`, hint };
}

/** Whether a statement that begins with this keyword is certainly not read-only. @param verb an upper-case keyword. */
export function isWriteVerb(verb: string): boolean {
  return writeVerbs.has(verb) || refused[verb]?.writes === true;
}

const pragmas =
  /^\s*PRAGMA\s+(?:(defer_foreign_keys)\s*=\s*(?:ON|1|TRUE|YES)|fire_triggers\s*=\s*(?:OFF|0|FALSE|NO))[\s;]*$/i;

/** The two pragmas that a transaction may run. Each lasts until the transaction ends. Null for any other statement. */
export function transactionPragma(sql: string): "defer_foreign_keys" | "fire_triggers" | null {
  const match = pragmas.exec(sql);
  if (match === null) return null;
  return match[1] === undefined ? "fire_triggers" : "defer_foreign_keys";
}

/** The error for any other PRAGMA in a transaction. This includes read-only pragmas, which are allowed as queries. */
export const pragmaInTransaction: StatementRefusal = {
  why: "PRAGMA is not allowed in a transaction",
  hint: "send a read-only pragma as a query; settings belong in the node's configuration",
};
