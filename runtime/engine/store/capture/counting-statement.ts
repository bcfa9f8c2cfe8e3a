/**
 * Works out what a statement means for its table's counters (columns whose concurrent increments are summed): which of its updates
 * are resets (CR30), and what an upsert adds.
 *
 * `INSERT … VALUES ('/', 1) ON CONFLICT DO UPDATE SET n = n + 1` counts, whether it inserts or updates (CR28). So of the value
 * that it inserts into a counter, the amount that its DO UPDATE would add is an increment, and only the rest is the initial value.
 * Nodes that insert the row at once then get the sum that they would get one after the other.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { unlessThrown } from "../../../../core/base/unless-thrown.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { isCount } from "../../../../core/crdt/policies.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { integerValue, isInt64, type Value } from "../../../../core/crdt/value.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { isPunctuation } from "../../../../core/sql/quoting.ts";
import { nameOf } from "../../../../core/sql/token-lists.ts";
import {
  type Assignment,
  hasSubquery,
  triggerValues,
} from "../../../base/sqlite/text/upsert-text.ts";
import { isExplicitReset } from "../../../base/sqlite/text/counter-reset.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** A statement with its parameters. In a trigger, these are its `triggerValues`. */
export interface BoundStatement {
  /** An upsert or an UPDATE. The name cannot change, because it is part of a released type. */
  readonly upsert: CountingStatement;
  readonly parameters: readonly Value[] | Readonly<Record<string, Value>>;
}

/** Evaluates the increment of one counter. */
interface Probe {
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
  /** The folded names of the columns that it resets. */
  readonly #resets: readonly string[];
  /** By data column; null for those that the statement does not add to. */
  readonly #probes = new WeakMap<TablePlan, readonly (Probe | null)[]>();

  constructor(db: Db, sql: string, tokens: readonly Token[], assignments: readonly Assignment[]) {
    this.#db = db;
    this.#sql = sql;
    this.#tokens = tokens;
    this.#assignments = assignments;
    this.#resets = assignments.filter(isExplicitReset).map(({ column }) => column);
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
      if (!probe || !isCount(value)) return value;
      const updated = evaluate(probe, row, parameters);
      // If the amount is unknown, all that was inserted counts.
      if (typeof updated !== "bigint") return 0;
      const initial = BigInt(value) - (updated - BigInt(value));
      return isInt64(initial) ? integerValue(initial) : 0;
    });
  }

  /** Whether it resets counter `i`, rather than adding to it. */
  resets(plan: TablePlan, i: number): boolean {
    const name = foldCase(plan.rules.dataColumns[i]?.name ?? "");
    return this.#resets.includes(name);
  }

  #probesOf(plan: TablePlan): readonly (Probe | null)[] {
    return getOrAdd(this.#probes, plan, () =>
      plan.rules.allColumns.map((i) => this.#probe(plan, i)),
    );
  }

  #probe(plan: TablePlan, i: number): Probe | null {
    if (plan.rules.policies[i] !== "counter") return null;
    const name = foldCase(plan.rules.dataColumns[i]?.name ?? "");
    const assignment = this.#assignments.find(({ column }) => column === name);
    if (assignment === undefined || isExplicitReset(assignment)) return null;
    const { value } = assignment;
    // A subquery would run again for each row, and see what the transaction has written since.
    if (hasSubquery(value)) return { select: null, parameters: [] };
    const { sql, parameters } = this.#ofOneRow(value);
    const columns = [...plan.keyNames, ...plan.dataNames].map((column) => `? AS ${column}`);
    const text = `WITH r AS (SELECT ${columns.join()}), excluded AS (SELECT ${columns.join()})
      SELECT (SELECT CAST((${sql}) AS INTEGER) FROM r) FROM excluded`;
    const select = unlessThrown(
      () => this.#db.prepare(text).pluck().safeIntegers() as Statement,
      null,
    );
    return { select, parameters };
  }

  /** Rewrites an expression to run on one row: drops all qualifiers but `excluded`, and turns parameters, OLD and NEW into `?`. */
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

/** What DO UPDATE would assign if the row were upserted again, so that it is `excluded` too. */
function evaluate(
  probe: Probe,
  row: readonly Value[],
  parameters: BoundStatement["parameters"],
): unknown {
  const given = parameters as Readonly<Record<number | string, Value>>;
  const bound = [...row, ...row, ...probe.parameters.map((name) => given[name] ?? null)];
  // The statement never evaluated the expression for this row, so an error in that must not fail it.
  return unlessThrown(() => probe.select?.get(bound.map(toSqlExact)), null);
}
