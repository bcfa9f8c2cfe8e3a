/** Turns a translated query into the DECLARE CURSOR or EXPLAIN statement that contains it, and checks that statement's options. */
import type { DeclareCursorStmt, ExplainStmt } from "libpg-query";
import { types } from "../types/types.ts";
import type { Context } from "./context.ts";
import type { Query } from "./statement.ts";
import { constantText, open, unsupported } from "./tree.ts";

/** The bits of a cursor's options, from PostgreSQL's parsenodes.h. */
const [binary, scroll, hold] = [0x1, 0x2, 0x20];

export function cursorFor(
  query: Query,
  { portalname: name = "", options = 0 }: DeclareCursorStmt,
): Query {
  if (options & binary)
    throw unsupported("a BINARY cursor", "Ask for the binary format when binding FETCH.");
  if (options & scroll) throw unsupported("a SCROLL cursor", "Use NO SCROLL, or LIMIT and OFFSET.");
  if (query.changesSequence) throw unsupported(`${query.changesSequence} in a cursor`);
  const withHold = (options & hold) !== 0;
  if (withHold && query.locks.length > 0)
    throw unsupported("DECLARE CURSOR WITH HOLD ... FOR UPDATE");
  return { ...query, use: { kind: "cursor", name, withHold } };
}

export function explanationOf(
  query: Query,
  { options = [] }: ExplainStmt,
  { tables }: Context,
): Query {
  for (const option of options) {
    const { defname = "", arg } = open(option, "DefElem", "defname arg defaction");
    if (/^(costs|verbose)$/.test(defname) || /^(false|off|0|text)$/i.test(constantText(arg) ?? ""))
      continue;
    throw unsupported(
      `the option ${defname.toUpperCase()} of EXPLAIN`,
      "Plain EXPLAIN shows SQLite's plan, as text.",
    );
  }
  return {
    ...query,
    verb: "SELECT",
    columns: [{ name: "QUERY PLAN", type: types.text }],
    table: null,
    locks: [],
    changesSequence: undefined,
    use: { kind: "explain", tables },
    bind(...execution) {
      const { sql, parameters } = query.bind(...execution);
      return { sql: `EXPLAIN QUERY PLAN ${sql}`, parameters };
    },
  };
}
