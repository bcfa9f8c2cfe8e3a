/** Runs the row operations of the `Store` interface (insert, upsert, update, delete) as SQL, so that they are captured as usual. */
import { quoteName } from "../../../../core/sql/quoting.ts";
import {
  checkNames,
  dataValue,
  insertedValues,
  keyForLookup,
  keyInRow,
  OpError,
} from "../../../../core/crdt/op-values.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Op } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import { type SqlValue, toSql } from "../../../base/sqlite/sql-value.ts";
import { type TablePlan, whereKey } from "../tables/table-plan.ts";

type Columns = Readonly<Record<string, Value>>;

/** @throws OpError, or a SQLite error. */
export function runOp(engine: Engine, op: Op): void {
  const plan = engine.plans.get(op[1]);
  if (plan === undefined) throw new OpError("SQLITE_ERROR", `no such table: ${op[1]}`);
  const { rules } = plan;
  engine.capture?.cover(op[1]);
  switch (op[0]) {
    case "insert":
      insert(engine, plan, op[2]);
      return;
    case "upsert": {
      checkNames(rules, op[2]);
      const { key } = keyInRow(rules, op[2]);
      const place = placeOf(engine, plan, key);
      if (place === null) insert(engine, plan, op[2]);
      else set(engine, plan, place, key, op[2]);
      return;
    }
    case "update":
      update(engine, plan, op[2], op[3]);
      return;
    case "delete": {
      const at = keyForLookup(rules, op[2]);
      if (at === null) return;
      const place = placeOf(engine, plan, at.key);
      if (place === null) return;
      engine.statements
        .get(`DELETE FROM ${place} WHERE ${whereKey(plan)}`)
        .run(plan.keyToSql(at.key));
      return;
    }
    default:
      throw new OpError("SQLITE_ERROR", `no such operation: ${(op as Op)[0]}`);
  }
}

function insert(engine: Engine, plan: TablePlan, columns: Columns): void {
  const { rules } = plan;
  checkNames(rules, columns);
  const { key } = keyInRow(rules, columns);
  // Unlike SQLite, report a duplicate key before invalid values.
  if (placeOf(engine, plan, key) !== null) throw keyTaken(rules);
  const values = insertedValues(rules, columns);
  const names = [...plan.keyNames];
  const parameters = plan.keyToSql(key);
  rules.dataColumns.forEach(({ name, affinity, defaultExpression }, i) => {
    // SQLite evaluates the default.
    if (defaultExpression !== undefined && columns[name] === undefined) return;
    names.push(quoteName(name));
    parameters.push(toSql(values[i] as Value, affinity));
  });
  engine.statements
    .get(
      `INSERT INTO ${plan.table} (${names.join(", ")}) VALUES (${names.map(() => "?").join(", ")})`,
    )
    .run(parameters);
}

function update(engine: Engine, plan: TablePlan, keyColumns: Columns, columns: Columns): void {
  const { rules } = plan;
  checkNames(rules, columns);
  const at = keyForLookup(rules, keyColumns);
  const place = at === null ? null : placeOf(engine, plan, at.key);
  if (at === null || place === null) return;
  const { key, keyText } = at;
  set(engine, plan, place, key, columns);
  if (!rules.keyColumns.some((column) => columns[column.name] !== undefined)) return;
  const names = rules.keyColumns.map((column) => column.name);
  const moved = Object.fromEntries(
    names.map((name, i) => [name, columns[name] === undefined ? key[i] : columns[name]]),
  );
  const target = keyInRow(rules, moved as Columns);
  if (target.keyText === keyText) return;
  if (rowExists(engine, plan, target.key)) throw keyTaken(rules);
  const assignments = plan.keyNames.map((name) => `${name} = ?`).join(", ");
  engine.statements
    .get(`UPDATE ${place} SET ${assignments} WHERE ${whereKey(plan)}`)
    .run([...plan.keyToSql(target.key), ...plan.keyToSql(key)]);
}

/** Sets the given data columns of a row that is in `table`. */
function set(
  engine: Engine,
  plan: TablePlan,
  table: string,
  key: readonly Value[],
  columns: Columns,
): void {
  const { rules } = plan;
  const names: string[] = [];
  const parameters: SqlValue[] = [];
  rules.dataColumns.forEach(({ name, affinity }, i) => {
    const given = columns[name];
    if (given === undefined) return;
    names.push(quoteName(name));
    parameters.push(toSql(dataValue(rules, i, given), affinity));
  });
  if (names.length === 0) return;
  const assignments = names.map((name) => `${name} = ?`).join(", ");
  engine.statements
    .get(`UPDATE ${table} SET ${assignments} WHERE ${whereKey(plan)}`)
    .run([...parameters, ...plan.keyToSql(key)]);
}

/** The table that holds the row: its own or the aside table; null if neither does. */
function placeOf(engine: Engine, plan: TablePlan, key: readonly Value[]): string | null {
  if (rowExists(engine, plan, key)) return plan.table;
  const { aside, asideCount } = engine.rows(plan);
  if (aside === null || asideCount === 0) return null;
  return rowExists(engine, plan, key, aside.name) ? aside.name : null;
}

function rowExists(
  engine: Engine,
  plan: TablePlan,
  key: readonly Value[],
  table = plan.table,
): boolean {
  const found = engine.statements
    .get(`SELECT 1 FROM ${table} WHERE ${whereKey(plan)}`)
    .get(plan.keyToSql(key));
  return found !== undefined;
}

function keyTaken(rules: TableRules): OpError {
  const columns = rules.keyColumns.map((column) => `${rules.name}.${column.name}`);
  const what = `UNIQUE constraint failed: ${columns.join(", ")}`;
  return new OpError("SQLITE_CONSTRAINT_PRIMARYKEY", what);
}
