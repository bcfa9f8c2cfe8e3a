/**
 * What a statement means for the counters of its table: which of its updates are resets (CR30), and what an upsert adds.
 * Without `counter_reset()`, a reset is inferred by rules that are closed: see docs/internals/decisions/resets.md.
 *
 * `INSERT … VALUES ('/', 1) ON CONFLICT DO UPDATE SET n = n + 1` counts, whether it inserts or updates (CR28). So of the
 * value that it inserts into a counter, the amount that its DO UPDATE would add is an increment, and only the rest is
 * the initial value. Nodes that insert the row at once then get the sum that they would get one after the other.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { isCount, isStartValue } from "../../../../core/crdt/policies.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { integerValue, isInt64, type Value } from "../../../../core/crdt/value.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { isPunctuation } from "../../../../core/sql/quoting.ts";
import { findClause, nameOf, type Tokens, unwrapped } from "../../../../core/sql/token-lists.ts";
import { outlineUpdates, outlineWrite } from "../../../../core/sql/outline-write.ts";
import { callAt, outlineExpression } from "../../../../core/sql/outline-expression.ts";
import {
  type Assignment,
  hasSubquery,
  onlyAdds,
  readsItself,
  triggerValues,
} from "../../../base/sqlite/text/upsert-text.ts";
import { isExplicitReset } from "../../../base/sqlite/text/counter-reset.ts";
import { boundedAbove } from "../../../base/sqlite/text/upper-bounds.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** A statement with its parameters. In a trigger, these are its `triggerValues`. */
export interface BoundStatement {
  /** Or an UPDATE. The name is part of a released type. */
  readonly upsert: CountingStatement;
  readonly parameters: readonly Value[] | Readonly<Record<string, Value>>;
  /** The row that it is about to update, and the last that it tried to insert: keys, then data columns. */
  old?: readonly Value[];
  excluded?: readonly Value[];
}

/** Evaluates what is assigned to one counter. */
interface Probe {
  readonly assignment: Assignment;
  readonly isExplicit?: true;
  /** Null if the expression needs more than the row and the parameters. */
  readonly select: Statement | null;
  /** The positions or names of the parameters that it reads. */
  readonly parameters: readonly (number | string)[];
}

export class CountingStatement {
  readonly #db: Db;
  readonly #sql: string;
  readonly #tokens: readonly Token[];
  readonly #assignments: readonly Assignment[];
  readonly #notOnlyAdding: readonly Assignment[];
  /** By data column; null for those that the statement does not assign. */
  readonly #probes = new WeakMap<TablePlan, readonly (Probe | null)[]>();
  #bounded: readonly string[] | undefined;

  constructor(db: Db, sql: string, tokens: readonly Token[], assignments: readonly Assignment[]) {
    this.#db = db;
    this.#sql = sql;
    this.#tokens = tokens;
    this.#assignments = assignments;
    this.#notOnlyAdding = assignments.filter((one) => !onlyAdds(one));
  }

  /** The data columns of a row that the statement inserted, with its increments subtracted from the counters. */
  initialValues(
    plan: TablePlan,
    key: readonly Value[],
    values: readonly Value[],
    parameters: BoundStatement["parameters"],
  ): Value[] {
    const row = [...key, ...values];
    return values.map((value, i) => {
      const probe = this.#probesOf(plan)[i];
      if (!probe || probe.isExplicit || !readsItself(probe.assignment) || !isCount(value))
        return value;
      const updated = evaluate(probe, row, row, parameters);
      // If the amount is unknown, all that was inserted counts.
      if (typeof updated !== "bigint") return 0;
      const initial = BigInt(value) - (updated - BigInt(value));
      return isInt64(initial) ? integerValue(initial) : 0;
    });
  }

  /** False if it plainly resets no counter. It runs no query, so it may be called within a statement. */
  mayReset({ rules }: TablePlan): boolean {
    return this.#notOnlyAdding.some(({ column }) =>
      rules.dataColumns.some(
        ({ name, policy }) => policy === "counter" && foldCase(name) === column,
      ),
    );
  }

  /** Whether its update of a row's counter `i` to `value` is a reset, rather than an increment. */
  resets(
    plan: TablePlan,
    i: number,
    value: Value,
    { old = [], excluded = old, parameters }: BoundStatement,
  ): boolean {
    const [probe, at] = [this.#probesOf(plan)[i], plan.keyNames.length + i];
    const held = old[at] ?? null;
    if (!probe || onlyAdds(probe.assignment) || !isCount(held) || !isCount(value)) return false;
    if (probe.isExplicit) return true;
    const { column, value: tokens } = probe.assignment;
    const step = BigInt(value) - BigInt(held);
    if (!readsItself(probe.assignment)) {
      if (isStartValue(held, value, plan.rules.defaults[i] ?? null)) return true;
      // A program may count by reading the value and storing another. Some drivers write that into the text.
      const copiesColumn = plan.rules.dataColumns.some(({ name }) =>
        readsItself({ column: foldCase(name), value: tokens }),
      );
      return (
        (step > 1n || step < -1n) &&
        (this.#movesWindow(column) || (probe.select !== null && copiesColumn))
      );
    }
    // Each node's first count is one of its own, however it was computed.
    if (held === 0 && value === 1) return false;
    // A token bucket is refilled for the time since its last refill, which must not be credited at each node.
    const isSpent = (other: Assignment) =>
      other.column !== column && readsItself({ ...other, value: tokens });
    const isCapped = tokens.some((_, j) => callAt(tokens, j) === "MIN");
    if (step > 0n && isCapped && this.#assignments.some(isSpent)) return true;
    const isSameFrom = (by: bigint): boolean =>
      evaluate(probe, old.with(at, BigInt(held) + by), excluded, parameters) === BigInt(value);
    if (isSameFrom(0n)) return isSameFrom(1n) || isSameFrom(-1n);
    // It reads another table, or a clock that has moved on. A constant branch of a CASE can still be told.
    return step < 0n && hasConstantBranch(probe.assignment, value);
  }

  /** Whether it sets another column only if that differs, as in `SET win = :win WHERE win < :win`. */
  #movesWindow(counter: string): boolean {
    this.#bounded ??= outlineUpdates(outlineWrite(this.#tokens)).flatMap(({ where }) =>
      boundedAbove(where),
    );
    return this.#assignments.some(
      ({ column }) => column !== counter && this.#bounded?.includes(column),
    );
  }

  #probesOf(plan: TablePlan): readonly (Probe | null)[] {
    const probes = this.#probes.get(plan) ?? plan.rules.allColumns.map((i) => this.#probe(plan, i));
    this.#probes.set(plan, probes);
    return probes;
  }

  #probe(plan: TablePlan, i: number): Probe | null {
    if (plan.rules.policies[i] !== "counter") return null;
    const name = foldCase(plan.rules.dataColumns[i]?.name ?? "");
    const all = this.#assignments.filter(({ column }) => column === name);
    const assignment = all.find(readsItself) ?? all[0];
    if (assignment === undefined) return null;
    if (isExplicitReset(assignment))
      return { assignment, isExplicit: true, select: null, parameters: [] };
    const { value } = assignment;
    // A subquery would run again for each row, and see what the transaction has written since.
    if (hasSubquery(value)) return { assignment, select: null, parameters: [] };
    const { sql, parameters } = this.#ofOneRow(value);
    const columns = [...plan.keyNames, ...plan.dataNames].map((column) => `? AS ${column}`);
    const text = `WITH r AS (SELECT ${columns.join()}), excluded AS (SELECT ${columns.join()})
      SELECT (SELECT CAST((${sql}) AS INTEGER) FROM r) FROM excluded`;
    const select = unlessRefused(() => this.#db.prepare(text).pluck().safeIntegers() as Statement);
    return { assignment, select, parameters };
  }

  /** The expression with no qualifier but `excluded`, and with `?` for all else. */
  #ofOneRow(value: readonly Token[]): { readonly sql: string } & Pick<Probe, "parameters"> {
    const ofTrigger = triggerValues(this.#assignments);
    const positional = this.#tokens.filter((token) => isPunctuation(token, "?"));
    const textOf = ({ at, end }: Token): string => this.#sql.slice(at, end);
    const parameters: (number | string)[] = [];
    let sql = "";
    for (let at = 0; at < value.length; at++) {
      const [token, next] = [value[at] as Token, value[at + 1]];
      const text = textOf(token);
      if (value[at - 1]?.end !== token.at) sql += " ";
      if (ofTrigger.includes(token)) {
        parameters.push(ofTrigger.indexOf(token));
        sql += "?";
        at += 2;
      } else if (/^[?:@$]$/.test(text)) {
        const isNamed = text !== "?" || next?.kind === "number";
        parameters.push(isNamed ? textOf(value[++at] as Token) : positional.indexOf(token));
        sql += "?";
      } else if (isPunctuation(next, ".") && foldCase(nameOf(token) ?? "") !== "excluded") at++;
      else sql += text;
    }
    return { sql, parameters };
  }
}

/** Whether a CASE or `iif` may give this constant, with no other use of the counter around it. */
function hasConstantBranch({ column, value }: Assignment, constant: number | bigint): boolean {
  const { operator, operands } = outlineExpression(value);
  if (operator === "") return false;
  const hasBranch = (one: Tokens): boolean => hasConstantBranch({ column, value: one }, constant);
  const [query = []] = operands;
  if (operator === "SELECT")
    return hasBranch(query.slice(1, findClause(query, 1, "AS", "FROM", "WHERE")));
  if (!["CASE", "IIF()", "IF()"].includes(operator)) {
    const reading = operands.filter((one) => readsItself({ column, value: one }));
    return reading.every(hasBranch) && reading.length > 0;
  }
  const signsOf = (one: Tokens): string =>
    unwrapped(one)
      .map((token) => ("text" in token ? token.text : "?"))
      .join("");
  return operands.some((one) => signsOf(one) === String(constant) || hasBranch(one));
}

function evaluate(
  probe: Probe,
  row: readonly Value[],
  excluded: readonly Value[],
  parameters: BoundStatement["parameters"],
): unknown {
  const given = parameters as Readonly<Record<number | string, Value>>;
  const bound = [...row, ...excluded, ...probe.parameters.map((name) => given[name] ?? null)];
  return unlessRefused(() => probe.select?.get(bound.map(toSqlExact)));
}

/** The statement never evaluated the expression for this row, so an error in that must not fail it. */
function unlessRefused<T>(work: () => T): T | null {
  try {
    return work();
  } catch {
    return null;
  }
}
