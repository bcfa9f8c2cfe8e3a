/** Describes what a schema change would do to this node's rows, as counts and as text, for the plan that an operator sees. */
import { takeApart } from "../../../../core/schema/schema-text.ts";
import { idOf } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { plural } from "../../../base/plural.ts";
import { allColumnNames } from "../../../base/sqlite/table-info.ts";
import type { Engine } from "../database/engine.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { generatedColumns, needsFilling } from "../migration/copy-rows.ts";
import { declaredColumns, idOfTable, type MadeUp } from "../migration/local-tables.ts";
import { literal } from "../schema/aside-schema.ts";
import { statementOf } from "../schema/constraints.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { asideNameOf } from "../tables/table-plan.ts";
import type { NextTable } from "./affected-tables.ts";
import { tryRows } from "./row-trial.ts";

export interface RowEffect {
  /**
   * `dropped`: rows of a table, or values of a column other than NULL. `replaced`: values that are changed. `filled`:
   * rows that get a value in a new column without a constant default. `aside`: rows that leave the table and stand
   * aside.
   */
  readonly kind: "dropped" | "replaced" | "filled" | "aside";
  /** The names before the change for what is dropped, otherwise those after it. */
  readonly table: string;
  readonly column: string | null;
  readonly count: number;
}

export interface DescribedEffect extends RowEffect {
  readonly text: string;
}

/**
 * The tables and columns that `after` lacks. A table that becomes local or replicated counts as dropped, since it
 * starts empty.
 */
export function droppedData(
  db: Db,
  before: readonly SchemaObject[],
  after: readonly SchemaObject[],
): DescribedEffect[] {
  const holdsRows = ({ kind, local }: SchemaObject): boolean => kind === "table" || local;
  const keyOf = (one: SchemaObject): string =>
    `${one.kind} ${one.local} ${one.kind === "table" ? idOfTable(one) : one.name.toLowerCase()}`;
  const left = new Map(after.filter(holdsRows).map((one) => [keyOf(one), declaredColumns(one)]));
  return before.filter(holdsRows).flatMap((object) => {
    const { name: table, local, sql } = object;
    const others = local ? "nodes" : takeApart(sql).regional ? "regions" : null;
    const effect = (column: string | null): DescribedEffect => {
      const count = countIn(db, table, column);
      const what =
        column === null
          ? `table ${table}: ${plural(count, "row")}`
          : `column ${table}.${column}: ${plural(count, "value")}`;
      const text = others === null ? what : `${what}, and those of other ${others}`;
      return { kind: "dropped", table, column, count, text };
    };
    const kept = left.get(keyOf(object));
    if (kept === undefined) return [effect(null)];
    return [...declaredColumns(object)].flatMap(([id, { name }]) =>
      kept.has(id) ? [] : effect(name),
    );
  });
}

function countIn(db: Db, table: string, column: string | null): number {
  let found = 0;
  for (const from of [table, asideNameOf(table)]) {
    if (!allColumnNames(db, from).some((name) => name === (column ?? name))) continue;
    const what = column === null ? "*" : quoteName(column);
    found += db
      .prepare(`SELECT count(${what}) FROM ${quoteName(from)}`)
      .pluck()
      .get() as number;
  }
  return found;
}

/** What happens to the rows of a table that stays. `notes` need no permission. @throws SchemaRefusedError */
export function changedData(
  engine: Engine,
  next: NextTable,
  isRewritten: boolean,
): { readonly effects: DescribedEffect[]; readonly notes: string[] } {
  const { db } = engine;
  const { plan, schema } = next;
  const { name: table } = schema;
  const { rows, aside, why, unchecked, replaced } = tryRows(engine, next, isRewritten);
  const effects: DescribedEffect[] = [];
  for (const [column, { count, example }] of replaced) {
    const [was, is] = example.map((value) => shown(db, value));
    const text = `column ${table}.${column}: ${plural(count, "value")} replaced, such as ${was} by ${is}`;
    effects.push({ kind: "replaced", table, column, count, text });
  }
  const known = new Set([
    ...plan.schema.columns.map(idOf),
    ...generatedColumns(statementOf(db, plan.schema.name)).keys(),
  ]);
  // An undo fills only the rows that have no saved values, and counts them itself.
  for (const one of next.copies === undefined ? schema.columns : []) {
    const { name: column, defaultExpression, defaultValue } = one;
    if (known.has(idOf(one)) || !needsFilling(one) || rows === 0) continue;
    const value = defaultExpression === undefined ? defaultValue : undefined;
    effects.push(filledData(db, { table, column, count: rows, value }));
  }
  if (aside > 0) {
    const text = `table ${table}: ${plural(aside, "row")} set aside (${why})`;
    effects.push({ kind: "aside", table, column: null, count: aside, text });
  }
  const note = `table ${table}: a CHECK fails for ${plural(unchecked, "row")}; such rows stay, and patina_conflicts lists them`;
  return { effects, notes: unchecked === 0 ? [] : [note] };
}

export function filledData(db: Db, { table, column, count, value }: MadeUp): DescribedEffect {
  const what =
    value === undefined
      ? "its DEFAULT, evaluated now"
      : `${shown(db, value)}, because it is NOT NULL without a DEFAULT`;
  const text = `column ${table}.${column}: ${plural(count, "row")} filled with ${what}`;
  return { kind: "filled", table, column, count, text };
}

const longestValue = 40;

function shown(db: Db, value: Value): string {
  const text = literal(db, value).replace(/\p{Cc}+/gu, " ");
  return text.length > longestValue ? `${text.slice(0, longestValue).toWellFormed()}…` : text;
}
