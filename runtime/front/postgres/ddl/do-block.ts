/** Recognizes the DO block in which migration tools catch `duplicate_object`, since some DDL statements lack IF NOT EXISTS. */
import type { DoStmt, Node } from "libpg-query";
import { parse } from "../sql/parse.ts";
import { as } from "../sql/tree.ts";

const head = /^\s*begin\s/i;
const tail = /\bexception\s+when\s+duplicate_object\s+then\s+null\s*;\s*end\s*(?:;\s*)?$/i;

/** @returns the statement of such a block; undefined for any other block @throws PgError */
export function guardedStatement({ args = [] }: DoStmt): Node | undefined {
  const body = (args.length === 1 && as(as(args[0], "DefElem")?.arg, "String")?.sval) || "";
  if (!head.test(body) || !tail.test(body)) return undefined;
  const [first, second] = parse(body.replace(head, "").replace(tail, ""));
  return second === undefined ? first?.tree : undefined;
}
