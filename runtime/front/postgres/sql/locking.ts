/**
 * Translates what takes locks: FOR UPDATE and its relatives, UPDATE and DELETE, and the advisory lock functions. The writer runs a
 * long transaction's statements again at the commit. So `pg_lock_row` locks each row that a statement chooses, and `pg_may_choose`
 * keeps a rerun to those rows. The modes are "x" (UPDATE), "n" (NO KEY UPDATE) and "s" (SHARE); "!" adds NOWAIT.
 */
import type { FuncCall, Node, SelectStmt } from "libpg-query";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { hashtext } from "../../../base/sqlite/pg-values/hashtext.ts";
import { holds } from "../../../engine/rights/authenticator.ts";
import { applyBest, cast } from "./casts.ts";
import type { Context } from "./context.ts";
import type { Relation } from "./relations.ts";
import type { Range, Rows, Scope } from "./scope.ts";
import { as, builtInName, constantText, open, unsupported } from "./tree.ts";
import type { Expr, Named } from "./typed.ts";

/** SQL that calls a function of `pg-values/row-locking.ts` for the row with this primary key. */
const call = (name: string, how: string, table: string, key: readonly string[]): string =>
  `${name}(${[quoteText(how), quoteText(table), ...key].join(", ")})`;

/** @param where empty, or a clause with its keyword */
function narrowed(where: string, conditions: readonly string[]): string {
  if (conditions.length === 0) return where;
  return `${where === "" ? " WHERE" : `${where} AND`} ${conditions.join(" AND ")}`;
}

/** KEY SHARE is taken as SHARE, because the statement must give the same rows when the writer runs it again at the commit. */
const modes: Readonly<Record<string, string>> = { LCS_FORUPDATE: "x", LCS_FORNOKEYUPDATE: "n" };

interface Locked {
  readonly table: string;
  readonly key: readonly string[];
  readonly mode: string;
  readonly policy: string | undefined;
}

/** The locking clauses of one SELECT. */
export class LockingClauses {
  readonly #scope: Scope;
  readonly #statement: SelectStmt;
  readonly #locked: readonly Locked[];

  /** @param scope has the tables of FROM */
  constructor(scope: Scope, statement: SelectStmt) {
    this.#scope = scope;
    this.#statement = statement;
    this.#locked = (statement.lockingClause ?? []).flatMap((node) => {
      const clause = open(node, "LockingClause", "lockedRels strength waitPolicy");
      const { lockedRels, strength = "", waitPolicy } = clause;
      const named = lockedRels?.map((name) => scope.range(as(name, "RangeVar")?.relname ?? ""));
      return (named ?? scope.ranges).flatMap((range) =>
        this.#lock(range, modes[strength] ?? "s", waitPolicy),
      );
    });
  }

  #lock(range: Range, mode: string, policy: string | undefined): Locked[] {
    const { table, columns } = range;
    if (range.subquery) {
      const hint = "Put it inside the subquery, or use FOR UPDATE OF.";
      throw unsupported("FOR UPDATE of a subquery", hint);
    }
    if (table === undefined) return [];
    // A lock keeps writers waiting, so it needs their right, as in PostgreSQL.
    if (this.#scope.context.rules.relation(table, "write").reads !== null)
      throw unsupported("FOR UPDATE of a view", "Select from its tables, or use FOR UPDATE OF.");
    this.#scope.context.locks.add(table);
    const values = (range.key ?? []).map((i) => (columns[i] as Named).value);
    // Rows without a key share one lock, which cannot tell whether a given row is held.
    if ((values.length === 0 || range.nullable) && policy !== "LockWaitBlock")
      throw unsupported(
        "NOWAIT or SKIP LOCKED on a table without a primary key or the nullable side of an outer join",
      );
    if (policy === "LockWaitSkip" && this.#hasOffset) throw unsupported("SKIP LOCKED with OFFSET");
    return [{ table, key: values.map(({ stored, sql }) => stored ?? sql), mode, policy }];
  }

  get #hasOffset(): boolean {
    const { limitOffset } = this.#statement;
    const constant = as(limitOffset, "A_Const")?.ival;
    return limitOffset !== undefined && (constant === undefined || Boolean(constant.ival));
  }

  /** Excludes the rows that SKIP LOCKED skips and, when the writer reruns the statement, those that its first run did not choose. */
  where(clause: string): string {
    // OFFSET counts rows that are not chosen.
    if (this.#hasOffset) return clause;
    const conditions = this.#locked.map(({ table, key, mode, policy }) =>
      call("pg_may_choose", policy === "LockWaitSkip" ? mode : "", table, key),
    );
    return narrowed(clause, conditions);
  }

  /** Locks in an outer query, which sees only the rows that ORDER BY and LIMIT have left. */
  around(rows: Rows): Rows {
    const { lockingClause, groupClause, distinctClause, limitCount, limitOffset } = this.#statement;
    if (lockingClause && (this.#scope.hasAggregate || groupClause || distinctClause)) {
      const what = "FOR UPDATE with aggregates, GROUP BY or DISTINCT";
      throw unsupported(what, "Lock the rows in a subquery.");
    }
    if (this.#locked.length === 0) return rows;
    const print = (expressions: readonly string[]): string => {
      const all = [...expressions];
      const calls = this.#locked.map(({ table, key, mode, policy }) => {
        const columns = key.map((sql) => `c${all.push(sql) - 1}`);
        return call("pg_lock_row", policy === "LockWaitError" ? `${mode}!` : mode, table, columns);
      });
      // With a LIMIT, SQLite keeps the subquery's order, and moves no condition into it.
      const inner = rows.print(all) + (limitCount || limitOffset ? "" : " LIMIT -1");
      const list = expressions.map((_, i) => `c${i}`).join(", ") || "NULL";
      return `SELECT ${list} FROM (${inner})${narrowed("", calls)}`;
    };
    return { ...rows, print, simple: false };
  }
}

/**
 * Restricts an UPDATE or DELETE, when it is rerun, to the rows of its first run. The writer sees changed rows by itself, but an
 * UPDATE must also lock those that it leaves as they are: `locking` wraps one of its values, or the condition of an upsert.
 */
export function chosenRows(
  { style: { readable } }: Context,
  { name, columns }: Relation,
  verb: "update" | "delete",
  where: string,
): { where: string; locking: (value: string) => string } {
  const [table, prefix] = [foldCase(name), `${quoteName(name)}.`];
  const key = columns.filter(({ isKey }) => isKey).map((one) => prefix + quoteName(one.name));
  // Reading the key takes a right that a statement without conditions does not need.
  const mayRead = !readable || holds(readable, name) || where.includes(prefix);
  if (key.length === 0 || !mayRead) return { where, locking: (value) => value };
  return {
    where: narrowed(where, [call("pg_may_choose", verb === "delete" ? verb : "", table, key)]),
    locking: (value) => `CASE WHEN ${call("pg_lock_row", "n", table, key)} THEN ${value} END`,
  };
}

export const advisoryFunctions =
  /^pg_((try_)?advisory_(xact_)?lock(_shared)?|advisory_unlock(_shared|_all)?)$/;

/** An argument, which may be `'table'::regclass::int`. A table's number follows from its name, and so survives schema changes. */
export function advisoryKey(scope: Scope, node: Node | undefined): Expr {
  const { arg, typeName } = as(node, "TypeCast") ?? {};
  if (typeName === undefined) return scope.expr(node);
  const type = builtInName(typeName.names);
  if (type === "oid") return advisoryKey(scope, arg);
  if (/^int[48]$/.test(type)) return cast(scope.context, advisoryKey(scope, arg), typeName);
  const text = type === "regclass" && arg && as(arg, "A_Const") && constantText(arg);
  if (!text) return scope.expr(node);
  const { name } = scope.context.rules.relation(text.replace(/^"?public"?\.|"/g, ""), "read");
  return scope.context.constant("int4", hashtext(foldCase(name)) >>> 1);
}

/** The session makes the call before it binds the statement. @returns null if the arguments do not fit */
export function advisoryCall(
  context: Context,
  name: string,
  args: readonly Expr[],
  node: FuncCall,
): Expr | null {
  const refusal = (): Error =>
    unsupported(
      `${name}() in this place`,
      `Send SELECT ${name}(...) by itself, with constants or parameters.`,
    );
  const make = (_: Context, ...given: Expr[]): Expr => {
    const key = given.map(({ known }) => known);
    if (!context.evaluatedOnce.has(node) || !key.every((part) => part !== undefined))
      throw refusal();
    const index = context.sessionCalls.push({ name, key }) - 1;
    return context.bound(/try|unlock(?!_all)/.test(name) ? "bool" : "void", ({ values }) => {
      const result = values[context.parameters.length + index];
      // The calls of a statement that another process has translated do not reach the session.
      if (result === undefined) throw refusal();
      return result;
    });
  };
  const signatures = name.endsWith("_all") ? [[]] : [["int8"], ["int4", "int4"]];
  return applyBest(
    context,
    signatures.map((types) => ({ args: types, make })),
    args,
  );
}
