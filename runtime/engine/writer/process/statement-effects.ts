/** Records what a statement of an open transaction wrote, so that a later run can be compared with it, or write it again. */
import { isCount } from "../../../../core/crdt/policies.ts";
import { Hasher, StateSum } from "../../../../core/crdt/state-hash.ts";
import { integerValue, type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { ownPrefix } from "../../../../core/schema/schema-source.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { fromSql, fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { columnNames, keyOf } from "../../../base/sqlite/table-info.ts";
import { resetFunction } from "../../../base/sqlite/text/counter-reset.ts";
import type { StatementRecord } from "../../service/node-service.ts";
import type { Engine } from "../../store/database/engine.ts";
import type { OpenTransaction } from "../../store/local/local-transaction.ts";
import type { TablePlan } from "../../store/tables/table-plan.ts";
import type { Reach } from "./statement-reach.ts";

export type Kept = NonNullable<StatementRecord["kept"]>;
type Change = Kept["changes"][number];

/** Kept changes travel to the main thread and back, so those of a large statement are only compared. */
const maxKeptBytes = 1024 * 1024;
const hasher = new Hasher();

export class Effects {
  /** Independent of the order of the changes. */
  readonly sum = new StateSum();
  /** Null if they are too large. */
  changes: Change[] | null = [];
  bytes = 0;
  /** Whether writing `changes` again has the same effect as the statement. */
  isComplete = true;

  add({ stream, args }: ReturnType<OpenTransaction["changes"]["at"]>): void {
    const { plan, kind, exact, by, resets } = stream;
    const { keyAffinities: keys, dataAffinities: data, schema } = plan;
    if (kind === "was") return;
    const isInternal = schema.name.startsWith(ownPrefix);
    if (isInternal || by !== undefined || stream.skipsUnchanged === true) this.isComplete = false;
    if (isInternal) return;
    const cell = data[kind === "update" ? Number(args[0]) : 0];
    const row =
      kind === "update" ? (["integer", ...keys, cell, cell] as const) : [...keys, ...data];
    // A rowid at the end is left out: it may differ between runs.
    const values = args
      .slice(0, row.length * (kind === "rekey" ? 2 : 1))
      .map((raw, i) => (exact ? fromSqlExact(raw) : fromSql(raw, row[i % row.length] ?? "blob")));
    this.isComplete &&= resets?.(values.at(-2) ?? null, values.at(-1) ?? null) !== true;
    this.#add([schema.name, kind, ...values]);
  }

  #add(change: Change): void {
    addTo(this.sum, change);
    for (const value of change) this.bytes += 8 + ((value as string | null)?.length ?? 0);
    if (this.bytes > maxKeptBytes) this.changes = null;
    this.changes?.push(change);
  }

  /** Adds the rows that `work` writes to a local table. BEFORE, since SQLite may generate other keys in each run. */
  watch<T>(db: Db, { event, table, onlyKeys }: NonNullable<Reach["watched"]>, work: () => T): T {
    const side = event === "DELETE" || onlyKeys ? "OLD" : "NEW";
    const key = onlyKeys ? keyOf(db, table) : [];
    const names = key.length > 0 ? key : columnNames(db, table);
    const row = names.map((name) => `${side}.${quoteName(name)}`);
    db.function("patina_watch", { varargs: true, safeIntegers: true }, (...args: unknown[]) =>
      this.#add([table, event, ...args.map(fromSqlExact)]),
    );
    db.exec(`CREATE TEMP TRIGGER patina_watch BEFORE ${event} ON main.${quoteName(table)}
      BEGIN SELECT patina_watch(${row.join()}); END`);
    try {
      return work();
    } finally {
      db.exec("DROP TRIGGER IF EXISTS temp.patina_watch");
    }
  }
}

function addTo(sum: StateSum, values: readonly Value[]): StateSum {
  hasher.begin(1, 2);
  for (const value of values) hasher.value(value);
  hasher.finish();
  sum.add(hasher);
  return sum;
}

/** What an update adds to an integer; otherwise its new value. */
function amountOf(change: Change): Value {
  const [old = null, value = null] = change.slice(-2);
  if (!isCount(old) || !isCount(value)) return value;
  return integerValue(BigInt.asIntN(64, BigInt(value) - BigInt(old)));
}

/** Whether two runs set the same values or added the same amounts, whatever the rows held before. */
export function isSameWrite({ plans }: Engine, a: readonly Change[], b: readonly Change[]) {
  const forms = (change: Change): string[] => {
    const [table, kind] = change;
    const isOldRow = kind === "delete" || kind === "whole";
    const lists =
      kind === "update"
        ? [change.at(-1) ?? null, amountOf(change)].map((last) => [...change.slice(0, -2), last])
        : [isOldRow ? change.slice(0, 2 + (plans.get(table)?.keyNames.length ?? 0)) : change];
    return lists.map((list) => addTo(new StateSum(), list).hex());
  };
  const others = b.map(forms);
  const isSame = (one: Change, i: number) => forms(one).some((form, k) => form === others[i]?.[k]);
  return a.length === b.length && a.every(isSame);
}

/** Writes the changes with ordinary statements. They include those of triggers, which the caller must turn off. */
export function writeAgain({ plans }: Engine, to: OpenTransaction, changes: readonly Change[]) {
  let cells = new Map<string, Value>();
  changes.forEach(([name, kind, ...values], at) => {
    const { table, keyNames, dataNames, rules } = plans.get(name) as TablePlan;
    const names = [...keyNames, ...dataNames];
    const [columns, marks] = [`(${names.join()})`, `(${names.map(() => "?").join()})`];
    const where = `WHERE ${keyNames.join(" = ? AND ")} = ?`;
    const key = values.slice(Number(kind === "update")).slice(0, keyNames.length);
    if (kind === "insert") to.run(`INSERT INTO ${table} ${columns} VALUES ${marks}`, values);
    if (kind === "delete") to.run(`DELETE FROM ${table} ${where}`, key);
    if (kind === "rekey") {
      const row = values.slice(names.length);
      const isCounter = (i: number) => rules.policies[i - keyNames.length] === "counter";
      const given = names.map((_, i) => (isCounter(i) ? `${resetFunction}(?)` : "?"));
      to.run(`UPDATE ${table} SET ${columns} = (${given.join()}) ${where}`, [...row, ...key]);
    }
    if (kind !== "update") return;
    const assignment = (i: unknown): string => {
      const column = dataNames[Number(i)];
      return `${column} = ${rules.policies[Number(i)] === "counter" ? `${column} + ?` : "?"}`;
    };
    const set = assignment(values[0]);
    cells.set(set, set.endsWith("+ ?") ? amountOf(changes[at] as Change) : (values.at(-1) ?? null));
    // A constraint may span the cells of a row, so they are set together.
    const [nextName, nextKind, column, ...next] = changes[at + 1] ?? [];
    const isSameRow = key.every((part, i) => valuesEqual(part, next[i] ?? null));
    if (nextName === name && nextKind === kind && isSameRow && !cells.has(assignment(column)))
      return;
    to.run(`UPDATE ${table} SET ${[...cells.keys()].join()} ${where}`, [...cells.values(), ...key]);
    cells = new Map();
  });
}
