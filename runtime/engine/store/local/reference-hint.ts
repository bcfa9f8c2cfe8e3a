/** Adds a hint to a foreign-key error if it involves rows that stand aside (are kept outside their table after a conflict). */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Capture } from "../capture/capture.ts";
import type { Engine } from "../database/engine.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";
import type { Reference, References } from "./references.ts";
import type { SqlValue } from "../../../base/sqlite/sql-value.ts";

type Raw = readonly SqlValue[];

export const asideRowsHint =
  "rows that stand aside are also checked: SELECT * FROM patina_conflicts lists them";
const notReferred =
  "the referenced row stands aside and cannot be referenced until it is back in its table: SELECT * FROM patina_conflicts shows why";

/** @param mark changes captured since then are rolled back, but not truncated yet. */
export function referenceHint(
  engine: Engine,
  capture: Capture,
  references: References,
  mark: number,
): string | null {
  const has = (table: string, names: readonly string[], values: Raw) => {
    if (values.includes(null)) return false;
    const same = names.map((name) => `${name} = ?`).join(" AND ");
    const sql = `SELECT 1 FROM ${table} WHERE ${same}`;
    return engine.statements.get(sql).get([...values]) !== undefined;
  };
  const asides = engine.plansAside();
  for (let at = mark; at < capture.length; at++) {
    const { stream, args } = capture.at(at);
    const { plan, kind } = stream;
    const width = plan.keyNames.length + plan.dataNames.length;
    const now = kind === "insert" ? args : kind === "rekey" ? args.slice(width) : null;
    for (const parent of asides) {
      const aside = quoteName(asideNameOf(parent.schema.name));
      for (const reference of references.to(parent)) {
        if (!isFrom(reference, plan)) continue;
        const values =
          now === null ? updated(plan, reference, kind, args) : valuesOf(plan, reference.from, now);
        if (values !== null && has(aside, reference.to, values)) return notReferred;
      }
    }
    if (kind === "insert" || kind === "moved" || kind === "assigned" || kind === "whole") continue;
    for (const { children, from, positions } of references.to(plan)) {
      const beside = children[1];
      if (beside === undefined || kind === "update") continue;
      const values = positions.map((position) => args[position] as SqlValue);
      if (has(beside, from, values)) return asideRowsHint;
    }
  }
  return null;
}

/**
 * The hint for a RESTRICT error, which aborts a statement before its changes are captured.
 * @param table the table that the statement writes, case-folded
 */
export function restrictHint(
  { plans, statements }: Engine,
  references: References,
  table: string | null,
): string | null {
  const plan = [...plans.values()].find(({ schema }) => foldCase(schema.name) === table);
  if (plan === undefined) return null;
  for (const { children, from, to, onDelete, onUpdate } of references.to(plan)) {
    const beside = children[1];
    if (beside === undefined || (onDelete !== "RESTRICT" && onUpdate !== "RESTRICT")) continue;
    const same = from.map((name, i) => `c.${name} = p.${to[i]}`).join(" AND ");
    const sql = `SELECT 1 FROM ${beside} AS c, ${plan.table} AS p WHERE ${same} LIMIT 1`;
    if (statements.get(sql).get() !== undefined) return asideRowsHint;
  }
  return null;
}

function isFrom({ children }: Reference, { table }: TablePlan): boolean {
  return foldCase(children[0] ?? "") === foldCase(table);
}

function valuesOf(plan: TablePlan, names: readonly string[], row: readonly unknown[]): Raw {
  const all = [...plan.keyNames, ...plan.dataNames].map(foldCase);
  return names.map((name) => (row[all.indexOf(foldCase(name))] ?? null) as SqlValue);
}

/** The foreign-key values that a captured update has set. A captured update records only one column. */
function updated(
  plan: TablePlan,
  { from }: Reference,
  kind: string,
  args: readonly unknown[],
): Raw | null {
  const name = plan.dataNames[Number(args[0])];
  if (kind !== "update" || from.length !== 1 || name === undefined) return null;
  if (foldCase(name) !== foldCase(from[0] ?? "")) return null;
  return [(args[plan.keyNames.length + 2] ?? null) as SqlValue];
}
