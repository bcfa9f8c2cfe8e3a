/**
 * The rows of a table as they were when it began anew here, with all that decides their merges (`late-rows.ts`). What
 * others had written to them is merged in, and what that changes is written to the table that has taken their place.
 */
import { normalise } from "../../../core/crdt/affinity.ts";
import { decodeKey, keyText } from "../../../core/crdt/key.ts";
import { Origin } from "../../../core/crdt/origin.ts";
import { parseSchema } from "../../../core/crdt/parse-schema.ts";
import { countOf, extremeOrder } from "../../../core/crdt/policies.ts";
import { exportRow, mergeRowState } from "../../../core/crdt/row-exchange.ts";
import { Row } from "../../../core/crdt/row.ts";
import type { SchemaStep, Successor } from "../../../core/crdt/schema-history.ts";
import { type ColumnSchema, idOf, type TableSchema } from "../../../core/crdt/schema.ts";
import { StateSum } from "../../../core/crdt/state-hash.ts";
import { TableRules } from "../../../core/crdt/table-rules.ts";
import { integerValue, type Value, valuesEqual } from "../../../core/crdt/value.ts";
import type { Op, RowState } from "../../../core/node/store.ts";
import { decodeRowCells } from "../../../core/wire/row-state.ts";
import type { Engine } from "../engine/engine.ts";
import type { Db } from "../file/db.ts";
import { fromSqlExact, toSqlExact } from "../file/sql-value.ts";
import { quoteName } from "../sql/quoting.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** What one late row comes to. */
export interface LateChange {
  readonly ops: readonly Op[];
  /** In the transaction that carries them out: it is not late any more. */
  readonly keep: () => void;
}

/** A row by what versions called its columns, those of the key too. */
type Values = ReadonlyMap<string, Value>;

/** Where its rows are by now. */
interface Target {
  readonly table: TableSchema;
  /** By what versions called the former columns; of a table that stayed, only those that began anew, and the key. */
  readonly columns: ReadonlyMap<string, ColumnSchema>;
  /** The table itself began anew, once or more often. */
  readonly times: number;
}

export class FormerTable {
  readonly #engine: Engine;
  readonly #n: number;
  readonly #change: string;
  readonly #rules: TableRules;

  private constructor(engine: Engine, n: number, change: string, sql: string) {
    this.#engine = engine;
    this.#n = n;
    this.#change = change;
    this.#rules = rulesOf(sql);
  }

  /** Adds to its rows, in the transaction that takes them away. */
  static keep(engine: Engine, { id }: SchemaStep, plan: TablePlan, rows: readonly Row[]): void {
    const { db } = engine;
    db.exec(
      "CREATE TABLE IF NOT EXISTS patina_former (n INTEGER PRIMARY KEY, change TEXT NOT NULL, id TEXT NOT NULL, sql TEXT NOT NULL, UNIQUE (change, id))",
    );
    db.prepare(
      "INSERT OR IGNORE INTO patina_former (change, id, sql) SELECT ?, ?, sql FROM patina_object WHERE n = ?",
    ).run(id, plan.id, plan.n);
    const n = numberOf(db, id, plan.id) as number;
    db.exec(
      `CREATE TABLE IF NOT EXISTS patina_former_${n} (key BLOB PRIMARY KEY, life INTEGER NOT NULL, cells BLOB NOT NULL) WITHOUT ROWID`,
    );
    const insert = db.prepare(`INSERT INTO patina_former_${n} VALUES (?, ?, ?)`);
    for (const row of rows) {
      const { key, causalLength, cells } = exportRow(plan.rules, row);
      insert.run(key, causalLength, cells);
    }
  }

  /** Null: it did not begin anew here, or too long ago. */
  static find(engine: Engine, change: string, id: string): FormerTable | null {
    const { db } = engine;
    const n = isTable(db, "patina_former") ? numberOf(db, change, id) : null;
    if (n === null) return null;
    const sql = db.prepare("SELECT sql FROM patina_former WHERE n = ?").pluck().get(n) as string;
    return new FormerTable(engine, n, change, sql);
  }

  /** Gives back the room of what began anew with other changes than these. */
  static forgetBut({ db }: Engine, changes: ReadonlySet<string>): void {
    if (!isTable(db, "patina_former")) return;
    const all = db.prepare("SELECT n, change FROM patina_former").all() as {
      readonly n: number;
      readonly change: string;
    }[];
    for (const { n, change } of all) {
      if (changes.has(change)) continue;
      db.exec(`DROP TABLE IF EXISTS patina_former_${n}`);
      db.prepare("DELETE FROM patina_former WHERE n = ?").run(n);
    }
  }

  /** Null: the table that took its place is gone, too, and so is what is written there. */
  targetIn(steps: readonly SchemaStep[]): Target | null {
    const { id, schema } = this.#rules;
    const names = new Map(schema.columns.map((column) => [idOf(column), idOf(column)]));
    const from = steps.findIndex((step) => step.id === this.#change);
    const successors = from < 0 ? [] : steps.slice(from).flatMap(({ anew }) => anew);
    let now = id;
    let times = 0;
    for (const successor of successors) {
      if (successor.from !== now) continue;
      if (successor.to !== now) times++;
      now = successor.to;
      follow(names, successor);
    }
    const table = this.#engine.byId.get(now)?.schema;
    if (table === undefined) return null;
    const present = new Map(table.columns.map((column) => [idOf(column), column]));
    const columns = new Map<string, ColumnSchema>();
    const keys = new Set(this.#rules.keyColumns.map(idOf));
    for (const [was, is] of names) {
      const column = present.get(is);
      // All else of a table that stayed comes as ever.
      const counts = times > 0 || keys.has(was) || was !== is;
      if (column !== undefined && counts) columns.set(was, column);
    }
    return { table, columns, times };
  }

  /** @param states rows as another node has written them. */
  changesOf(states: readonly RowState[], target: Target | null): readonly LateChange[] {
    const writer = target === null ? null : new TargetWriter(this.#engine.db, this.#rules, target);
    return states.map((state) => {
      const row = this.#read(state.key);
      const before = valuesOf(this.#rules, row);
      this.#merge(row, state);
      const after = valuesOf(this.#rules, row);
      return {
        ops: writer?.opsFor(before, after) ?? [],
        keep: () => this.#write(row),
      };
    });
  }

  #read(key: Uint8Array): Row {
    const found = this.#engine.db
      .prepare(`SELECT life, cells FROM patina_former_${this.#n} WHERE key = ?`)
      .get(key) as { readonly life: number; readonly cells: Uint8Array } | undefined;
    const values = decodeKey(key, this.#rules.keyAffinities) ?? [];
    const row = new Row(this.#rules, keyText(key), values);
    if (found !== undefined) {
      const { life: causalLength, cells } = found;
      this.#merge(row, { table: this.#rules.id, key, causalLength, cells });
    }
    return row;
  }

  #merge(row: Row, state: RowState): void {
    const rules = this.#rules;
    // Its author may have had columns more, by his own files.
    const { cells } = decodeRowCells(state.cells);
    rules.gone = new Set(
      cells.flatMap(({ column }) => (rules.position(column) === undefined ? [column] : [])),
    );
    const originOf = ({ actor, hlc }: { actor: Origin["actor"]; hlc: Origin["hlc"] }): Origin =>
      new Origin(actor, hlc, 0);
    mergeRowState(rules, state, () => row, originOf, new StateSum());
  }

  #write(row: Row): void {
    const { key, causalLength, cells } = exportRow(this.#rules, row);
    this.#engine.db
      .prepare(`INSERT OR REPLACE INTO patina_former_${this.#n} VALUES (?, ?, ?)`)
      .run(key, causalLength, cells);
  }
}

function numberOf(db: Db, change: string, id: string): number | null {
  const find = "SELECT n FROM patina_former WHERE change = ? AND id = ?";
  return (db.prepare(find).pluck().get(change, id) as number | undefined) ?? null;
}

function rulesOf(sql: string): TableRules {
  const parsed = parseSchema([sql]);
  if (!parsed.ok) throw new Error(`a former table is stored as what it cannot be: ${parsed.error}`);
  const rules = new TableRules(parsed.tables[0] as TableSchema);
  rules.isCommon = true;
  return rules;
}

function follow(names: Map<string, string>, { from, to, columns }: Successor): void {
  const next = new Map(columns);
  for (const [was, is] of names) {
    const after = next.get(is);
    if (after !== undefined) names.set(was, after);
    else if (from !== to) names.delete(was);
  }
}

/** Null: it is dead, or never was. */
function valuesOf(rules: TableRules, row: Row): Values | null {
  if (!row.alive) return null;
  return new Map([
    ...rules.keyColumns.map((column, i) => [idOf(column), row.key[i] as Value] as const),
    ...rules.dataColumns.map((column, i) => [idOf(column), row.values[i] as Value] as const),
  ]);
}

class TargetWriter {
  readonly #db: Db;
  readonly #former: TableRules;
  readonly #target: Target;
  readonly #keys: readonly ColumnSchema[];

  constructor(db: Db, former: TableRules, target: Target) {
    this.#db = db;
    this.#former = former;
    this.#target = target;
    const { table } = target;
    this.#keys = table.keyColumns.map((i) => table.columns[i] as ColumnSchema);
  }

  opsFor(before: Values | null, after: Values | null): readonly Op[] {
    const { table, times } = this.#target;
    const { name } = table;
    if (before === null && after === null) return [];
    if (times === 0)
      return after === null ? [] : this.#update(before ?? this.#unwritten(after), after);
    if (before === null) return this.#insert(after as Values);
    if (after !== null) return this.#update(before, after);
    const row = this.#present(before);
    return row !== null && this.#isOf(row, before) ? [["delete", name, this.#keyOf(before)]] : [];
  }

  /** A row that came with its table has the defaults in columns that began anew. */
  #unwritten(after: Values): Values {
    const defaults = this.#former.dataColumns.map(
      (column) => [idOf(column), column.defaultValue] as const,
    );
    return new Map([...after, ...defaults]);
  }

  /** Where another row has its key it is refused when it is carried out, and so told. */
  #insert(after: Values): readonly Op[] {
    const { table, columns } = this.#target;
    const row = this.#present(after);
    const isThere = ([was, column]: readonly [string, ColumnSchema]): boolean =>
      valuesEqual(row?.get(column.name) ?? null, stored(column, after.get(was) ?? null));
    if (row !== null && [...columns].every(isThere)) return [];
    const all = [...columns].map(([was, column]) => {
      return [column.name, made(column, after.get(was) ?? null)] as const;
    });
    return [["insert", table.name, Object.fromEntries(all)]];
  }

  #update(before: Values, after: Values): readonly Op[] {
    const { table, columns, times } = this.#target;
    const row = this.#present(before);
    // Whoever has made the table once more may not have written its rows yet.
    if (row === null) return times > 1 ? this.#insert(after) : [];
    const set: Record<string, Value> = {};
    for (const [was, column] of columns) {
      const [old, value] = [before.get(was) ?? null, after.get(was) ?? null];
      if (valuesEqual(old, value)) continue;
      const next = this.#next(was, column, old, value, row.get(column.name) ?? null);
      if (next !== undefined) set[column.name] = next;
    }
    return Object.keys(set).length === 0 ? [] : [["update", table.name, this.#keyOf(before), set]];
  }

  /** Undefined: what has been written there since stays. */
  #next(
    was: string,
    column: ColumnSchema,
    old: Value,
    value: Value,
    now: Value,
  ): Value | undefined {
    const { policy } = column;
    const at = this.#former.position(was);
    if (policy === "counter" || (at !== undefined && this.#former.policies[at] === "counter")) {
      const added = BigInt(countOf(value)) - BigInt(countOf(old));
      return integerValue(BigInt(countOf(now)) + added);
    }
    if (policy !== "lww") return extremeOrder(policy, value, now) > 0 ? value : undefined;
    return valuesEqual(now, stored(column, old)) ? made(column, value) : undefined;
  }

  /** The row that has the key of these values; null: none has. */
  #present(values: Values): Values | null {
    const { table } = this.#target;
    const key = this.#keyOf(values);
    const names = table.columns.map(({ name }) => name);
    const where = this.#keys.map(({ name }) => `${quoteName(name)} IS ?`).join(" AND ");
    const found = this.#db
      .prepare(
        `SELECT ${names.map(quoteName).join(", ")} FROM ${quoteName(table.name)} WHERE ${where}`,
      )
      .raw()
      .safeIntegers()
      .get(...this.#keys.map(({ name }) => toSqlExact(key[name] ?? null)));
    if (found === undefined) return null;
    return new Map(
      (found as unknown[]).map((value, i) => [names[i] as string, fromSqlExact(value)]),
    );
  }

  /** The row there is still this one, as far as its former key tells. */
  #isOf(row: Values, before: Values): boolean {
    return this.#former.keyColumns.every((one) => {
      const column = this.#target.columns.get(idOf(one));
      if (column === undefined) return true;
      return valuesEqual(
        row.get(column.name) ?? null,
        stored(column, before.get(idOf(one)) ?? null),
      );
    });
  }

  #keyOf(values: Values): Record<string, Value> {
    const { columns } = this.#target;
    const names = new Map([...columns].map(([was, { name }]) => [name, was]));
    return Object.fromEntries(
      this.#keys.map((column) => {
        const was = names.get(column.name);
        return [column.name, made(column, was === undefined ? null : (values.get(was) ?? null))];
      }),
    );
  }
}

/** What is written to a column for a value of the former one. */
function made({ policy, notNull, defaultValue }: ColumnSchema, value: Value): Value {
  if (policy === "counter") return countOf(value);
  return value === null && notNull ? defaultValue : value;
}

function stored(column: ColumnSchema, value: Value): Value {
  return normalise(made(column, value), column.affinity);
}
