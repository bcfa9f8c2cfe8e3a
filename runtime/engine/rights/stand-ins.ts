/**
 * Lets the SQLite of Node.js prepare statements with functions that only the store's build has. Which those are depends
 * on the version of Node.js. The stand-ins are never called.
 */
import type { DatabaseSync } from "node:sqlite";
import BetterSqlite from "better-sqlite3";
import type { SchemaObject } from "../../../core/schema/schema-source.ts";

interface SqlFunction {
  readonly name: string;
  /** "s": scalar. "a": aggregate. "w": aggregate and window function. */
  readonly type: string;
  /** Negative if the number of arguments varies. */
  readonly narg: number;
}

/** Only built-in functions: they depend on their arguments alone, whereas those of extensions may read tables. */
const builtIn = "SELECT name, type, narg FROM pragma_function_list WHERE builtin";
let ofStore: readonly SqlFunction[] | null = null;

export function addMissingFunctions(copy: DatabaseSync): void {
  const present = new Set(Array.from(copy.prepare(builtIn).all(), ({ name }) => name));
  for (const { name, type, narg } of (ofStore ??= storeFunctions())) {
    if (present.has(name)) continue;
    const options = { varargs: narg < 0, deterministic: true };
    if (type === "s") copy.function(name, options, taking(narg));
    else {
      const step = taking(narg + 1);
      copy.aggregate(name, { ...options, start: null, step, inverse: step, result: () => null });
    }
  }
}

function storeFunctions(): readonly SqlFunction[] {
  const db = new BetterSqlite(":memory:");
  try {
    return db.prepare(builtIn).all() as SqlFunction[];
  } finally {
    db.close();
  }
}

/** Node.js takes the number of arguments from a function's `length`. */
function taking(count: number): () => null {
  return Object.defineProperty(() => null, "length", { value: Math.max(count, 0) });
}

const eitherName = /jsonb?_(?:each|tree)/i;
const notCalled = /jsonb?_(?:each|tree)\b(?!\s*\()/i;

/** Whether `jsonb_each` and `jsonb_tree`, new in SQLite 3.51, are missing, and no name in the schema resembles them. */
export function needsJsonbReplaced(copy: DatabaseSync, objects: readonly SchemaObject[]): boolean {
  try {
    copy.prepare("SELECT 1 FROM jsonb_each('[]')");
    return false;
  } catch {
    return !objects.some(({ kind, name, sql }) =>
      eitherName.test(kind === "view" || kind === "trigger" ? name : sql),
    );
  }
}

/**
 * Replaces `jsonb_each` and `jsonb_tree` by `json_each` and `json_tree`, which have the same columns. A text is left as
 * it is if a qualified column could then refer to another table.
 */
export function withoutJsonb(sql: string): string {
  if (/json_(?:each|tree)/i.test(sql) && notCalled.test(sql)) return sql;
  return sql.replace(/\b(json)b(_(?:each|tree))\b/gi, "$1$2");
}
