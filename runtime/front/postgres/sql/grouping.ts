/** Refuses columns that are neither grouped nor aggregated, as PostgreSQL does. SQLite would read them from an arbitrary row. */
import type { Node } from "libpg-query";
import { PgError } from "../errors.ts";
import type { Range } from "./scope.ts";
import { kindOf, shapeOf } from "./tree.ts";
import type { Expr, Named } from "./typed.ts";

export interface GroupKey {
  readonly value: Expr;
  readonly node: Node | undefined;
}

export class Grouping {
  /** The references outside aggregates, in the clauses that are evaluated after grouping. */
  readonly uses: Named[] = [];
  readonly #operations: { node: Node; sql: string; from: number; to: number }[] = [];

  /** Records an expression that contains the column references in `uses` from index `from` on. */
  enclose(from: number, node: Node, { sql }: Expr): void {
    const to = this.uses.length;
    if (to > from && !("ColumnRef" in node)) this.#operations.push({ node, sql, from, to });
  }

  check(keys: readonly GroupKey[], tables: readonly Range[]): void {
    const grouped = new Set(keys.map(({ value }) => value.sql));
    for (const { columns, key = [] } of tables) {
      const isDetermined =
        key.length > 0 && key.every((i) => grouped.has(columns[i]?.value.sql ?? ""));
      if (isDetermined) for (const { value } of columns) grouped.add(value.sql);
    }
    const nodes = keys.flatMap(({ node }) => node ?? []);
    const [kinds, shapes] = [new Set(nodes.map(kindOf)), new Set(nodes.map(shapeOf))];
    const covered = new Uint8Array(this.uses.length);
    // Comparing trees is slow, and needed only where equal ones were printed differently.
    let comparisons = 1000;
    for (const { node, sql, from, to } of this.#operations) {
      const mayBeKey = sql.length < 4096 && kinds.has(kindOf(node)) && comparisons-- > 0;
      if (grouped.has(sql) || (mayBeKey && shapes.has(shapeOf(node)))) covered.fill(1, from, to);
    }
    const loose = this.uses.find(({ value }, i) => !covered[i] && !grouped.has(value.sql));
    if (loose === undefined) return;
    const rule = "must appear in the GROUP BY clause or be used in an aggregate function";
    throw new PgError("42803", `column "${loose.name}" ${rule}`);
  }
}
