/** Looks up the foreign keys that refer to a table, for the cases in which the store must enforce them in place of SQLite. */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import type { Engine } from "../database/engine.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";

export interface Reference {
  /** The quoted names of the tables that may hold child rows: the child table and its aside table. */
  readonly children: readonly string[];
  /** The quoted names of the child columns. */
  readonly from: readonly string[];
  /** The child columns' defaults for SET DEFAULT, as SQL. */
  readonly defaults: readonly string[];
  /** The quoted names of the parent columns. */
  readonly to: readonly string[];
  /** The parent columns' positions in a captured row, which has the key first, then the data columns. */
  readonly positions: readonly number[];
  readonly onUpdate: string;
  readonly onDelete: string;
}

export interface ReferenceRow {
  readonly child: string;
  readonly id: number;
  readonly parent: string;
  readonly from: string;
  readonly to: string | null;
  readonly onUpdate: string;
  readonly onDelete: string;
  readonly default: string | null;
}

export class References {
  readonly #engine: Engine;
  #rows: ReadonlyMap<string, readonly ReferenceRow[]> | null = null;
  readonly #found = new Map<TablePlan, readonly Reference[]>();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Call after a schema change. */
  discard(): void {
    this.#rows = null;
    this.#found.clear();
  }

  /** The foreign keys that refer to stored columns of this table. */
  to(plan: TablePlan): readonly Reference[] {
    return getOrAdd(this.#found, plan, () => {
      this.#rows ??= referenceRows(this.#engine.db);
      const rows = this.#rows.get(foldCase(plan.schema.name)) ?? [];
      return [...Map.groupBy(rows, ({ child, id }) => `${id} ${child}`).values()].flatMap(
        (columns) => this.#reference(plan, columns) ?? [],
      );
    });
  }

  #reference(plan: TablePlan, columns: readonly ReferenceRow[]): Reference | null {
    const { child, onUpdate, onDelete } = columns[0] as ReferenceRow;
    const names = [...plan.keyNames, ...plan.dataNames];
    const folded = names.map(foldCase);
    const positions = columns.map(({ to }, i) => {
      return to === null ? i : folded.indexOf(foldCase(quoteName(to)));
    });
    if (positions.includes(-1)) return null;
    const beside = [...this.#engine.plans.values()].find(({ schema }) => schema.name === child);
    const children = [quoteName(child)];
    if (beside?.hasAside === true) children.push(quoteName(asideNameOf(child)));
    return {
      children,
      from: columns.map(({ from }) => quoteName(from)),
      defaults: columns.map((column) => column.default ?? "NULL"),
      to: positions.map((position) => names[position] as string),
      positions,
      onUpdate,
      onDelete,
    };
  }
}

export function referenceRows(db: Db): ReadonlyMap<string, readonly ReferenceRow[]> {
  const rows = db
    .prepare(
      `SELECT l.name AS child, f.id, f."table" AS parent, f."from", f."to",
         f.on_update AS onUpdate, f.on_delete AS onDelete,
         (SELECT dflt_value FROM pragma_table_xinfo(l.name) AS x WHERE x.name = f."from" COLLATE NOCASE) AS "default"
       FROM main.sqlite_schema AS l, pragma_foreign_key_list(l.name) AS f
       WHERE l.type = 'table' AND l.sql LIKE '%references%' AND l.name NOT LIKE 'patina\\_%' ESCAPE '\\' ORDER BY l.name, f.id, f.seq`,
    )
    .all() as ReferenceRow[];
  return Map.groupBy(rows, ({ parent }) => foldCase(parent));
}
