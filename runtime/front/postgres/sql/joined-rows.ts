/**
 * Translates an UPDATE … FROM or DELETE … USING whose RETURNING names the joined tables, which SQLite's RETURNING cannot see. The
 * join is computed first, with one row for each written row. The write and RETURNING then both read that result.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import type { Relation } from "./relations.ts";
import type { RangeColumn, Scope } from "./scope.ts";
import { isIncrement } from "../../../base/sqlite/text/counter-assignments.ts";
import { resetFunction } from "../../../base/sqlite/text/counter-reset.ts";

/** SQL for the new values, by the quoted names of their columns. `resets`: the value is wrapped in a call of `resetFunction`. */
export type Assignments = ReadonlyMap<string, { readonly sql: string; readonly resets: boolean }>;

/** @param valueAt where the values are, if they have been computed before */
export const setList = (set: Assignments, valueAt?: (i: number, name: string) => string): string =>
  Array.from(set, ([name, { sql, resets }], i) => {
    const value = valueAt?.(i, name) ?? sql;
    return `${name} = ${resets ? `${resetFunction}(${value})` : value}`;
  }).join(", ");

export class JoinedRows {
  readonly #table: string;
  readonly #key: readonly string[];
  readonly #set: Assignments;
  /** The quoted names of the counters that the statement adds to. */
  readonly #added: readonly string[];
  /** The other tables' columns. */
  readonly #values: string[] = [];

  /** From here on, the other tables in `scope` stand for look-ups in the join. */
  constructor(scope: Scope, { name, columns }: Relation, set: Assignments) {
    const key = columns.filter(({ isKey }) => isKey).map((column) => quoteName(column.name));
    this.#table = quoteName(name);
    this.#key = key.length > 0 ? key : ["_rowid_"];
    this.#set = set;
    this.#added = columns.flatMap((column) => {
      const given = column.isCounter ? set.get(quoteName(column.name)) : undefined;
      if (given === undefined || given.resets) return [];
      const assignment = { column: foldCase(column.name), value: wordsOf(given.sql) };
      return isIncrement(assignment, name) ? quoteName(column.name) : [];
    });
    const assigned = [...set.keys()];
    const isReturnedRow = this.#key
      .map(
        (part, i) =>
          `${set.has(part) ? `s${assigned.indexOf(part)}` : `k${i}`} IS +${this.#table}.${part}`,
      )
      .join(" AND ");
    // SQLite builds an index only for an inner loop. Without one, the time would be quadratic.
    const lookUp = (sql = ""): string =>
      `(SELECT "#joined".v${this.#values.push(sql) - 1} FROM json_each('[0]') CROSS JOIN "#joined" WHERE ${isReturnedRow})`;
    const moved = ({ value, ...column }: RangeColumn): RangeColumn => ({
      ...column,
      value: {
        ...scope.context.choice([value], ([one]) => lookUp(one?.sql)),
        typmod: value.typmod,
      },
    });
    scope.columns = scope.columns.map((column, i) => (i < columns.length ? column : moved(column)));
    scope.ranges = scope.ranges.map((range, i) =>
      i === 0
        ? range
        : {
            ...range,
            columns: range.columns.map(moved),
            witness: range.witness && lookUp(range.witness),
          },
    );
  }

  /** @returns the statement before RETURNING, a DELETE if nothing is assigned; null if `returned` needs no join */
  statement(prefix: string, from: string | null, where: string, returned: string): string | null {
    const used = new Set(returned.match(/(?<="#joined"\.)v\d+/g));
    const values = this.#values.flatMap((sql, i) => (used.has(`v${i}`) ? `${sql} AS v${i}` : []));
    if (values.length === 0) return null;
    const table = this.#table;
    const key = this.#key.map((part) => `${table}.${part}`);
    const list = [
      ...key.map((sql, i) => `${sql} AS k${i}`),
      ...Array.from(this.#set.values(), ({ sql }, i) => `${sql} AS s${i}`),
      ...values,
    ];
    const join = `SELECT ${list.join(", ")} FROM ${from ?? "(SELECT 1)"}, ${table}${where} GROUP BY ${key.join()}`;
    const start = `${prefix === "" ? "WITH" : `${prefix},`} "#joined" AS MATERIALIZED (${join})`;
    const chosen = key.map((_, i) => `"#joined".k${i}`).join();
    if (this.#set.size === 0)
      return `${start} DELETE FROM ${table} WHERE (${key.join()}) IN (SELECT ${chosen} FROM "#joined")`;
    const set = setList(this.#set, (i, name) => {
      const [value, old] = [`"#joined".s${i}`, `${table}.${name}`];
      // Written as `old + difference`, so that the store still recognizes an increment of the counter.
      return this.#added.includes(name) ? `${old} + (${value} - ${old})` : value;
    });
    return `${start} UPDATE ${table} SET ${set} FROM "#joined" WHERE (${key.join()}) = (${chosen})`;
  }
}
