/** Computes the names of the locks that a write of a row needs: on the row, its unique values, and the rows it refers to. */
import { hash } from "node:crypto";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import type { Engine } from "../../store/database/engine.ts";
import type { TablePlan } from "../../store/tables/table-plan.ts";
import { indexedBy } from "../../store/tables/unique-index.ts";

export type Key = readonly unknown[];

/** The values as text for a lock's name. A number equals its bigint. Long values are hashed, to bound a lock's memory. */
export function textOf(values: Key): string {
  const text = values
    .map((value) => {
      if (typeof value === "string") return JSON.stringify(value);
      return value instanceof Uint8Array ? `x${hash("sha256", value, "base64")}` : String(value);
    })
    .join();
  return text.length > 48 ? hash("sha256", text, "base64") : text;
}

/** Finds one further lock of a written row. */
interface Probe {
  /** It is needed if one of these columns was written. */
  readonly columns: readonly string[];
  readonly mode: string;
  readonly table: string;
  /** Takes the row's key, and gives the values that name the lock. */
  readonly query: Statement;
}

/** A replicated table. Its keys have their columns in declared order. */
export class LockedTable {
  readonly probes: readonly Probe[];
  /** Reads a row by its key. */
  readonly row: Statement;
  readonly #order: readonly number[];

  constructor(db: Db, plan: TablePlan, plans: ReadonlyMap<string, TablePlan>) {
    const { schema, table } = plan;
    this.#order = declaredOrder(plan);
    const isRow = this.#order.map((i) => `${table}.${plan.keyNames[i]} = ?`).join(" AND ");
    const select = (list: string, join: string, where: string): Statement =>
      db
        .prepare(`SELECT ${list} FROM ${table}${join} WHERE ${isRow} AND (${where})`)
        .raw()
        .safeIntegers() as Statement;
    this.row = select("*", "", "1");
    const uniques = plan.uniques.map((index, n): Probe => {
      const { terms, where } = indexedBy(db, index);
      // The constants keep the name apart from those of rows and of other indexes.
      const query = select(`x'', ${n}, ${terms.join()}`, "", where);
      return { columns: index.columns, mode: "x", table: foldCase(schema.name), query };
    });
    const parts = db
      .prepare("SELECT * FROM pragma_foreign_key_list(?) ORDER BY id, seq")
      .all(schema.name) as { id: number; table: string; from: string; to: string | null }[];
    const parents = [...Map.groupBy(parts, ({ id }) => id).values()].flatMap((key): Probe[] => {
      const name = foldCase(key[0]?.table ?? "");
      const parent = plans.get(name);
      if (parent === undefined) return [];
      const targets = key.map(({ to }, i) => (to === null ? parent.keyNames[i] : quoteName(to)));
      // SQLite accepts a reference to a column that does not exist.
      const stored = [...parent.keyNames, ...parent.dataNames].map(foldCase);
      if (!targets.every((target = "") => stored.includes(foldCase(target)))) return [];
      const on = key.map(({ from }, i) => `"#".${targets[i]} = ${table}.${quoteName(from)}`);
      const list = declaredOrder(parent).map((i) => `"#".${parent.keyNames[i]}`);
      const query = select(list.join(), `, ${parent.table} AS "#"`, on.join(" AND "));
      return [{ columns: key.map(({ from }) => from), mode: "k", table: name, query }];
    });
    this.probes = [...uniques, ...parents];
  }

  /** The key that begins at `args[at]` of a captured change. */
  keyIn(args: Key, at: number): Key {
    return this.#order.map((i) => args[at + i]);
  }
}

function declaredOrder({ schema: { keyColumns } }: TablePlan): number[] {
  return keyColumns.toSorted((a, b) => a - b).map((column) => keyColumns.indexOf(column));
}

type Finder = (table: string) => LockedTable | undefined;
const ofSchema = new WeakMap<Engine["plans"], Finder>();

/** Finds the replicated tables of the current schema by their case-folded names. */
export function lockedTables({ db, plans }: Engine): Finder {
  const known = ofSchema.get(plans);
  if (known !== undefined) return known;
  const byName = new Map([...plans].map(([name, plan]) => [foldCase(name), plan]));
  const tables = new Map<string, LockedTable>();
  const find: Finder = (name) => {
    const plan = byName.get(name);
    if (plan !== undefined && !tables.has(name))
      tables.set(name, new LockedTable(db, plan, byName));
    return tables.get(name);
  };
  ofSchema.set(plans, find);
  return find;
}
