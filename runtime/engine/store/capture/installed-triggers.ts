/**
 * Keeps track of which tables have the triggers that record changes (`capture.ts`). Creating and dropping a trigger are part of
 * the transaction, and a rollback, even SQLite's own, undoes them without notice. So triggers count as present only if they were
 * seen outside a transaction; about others, SQLite is asked each time.
 */
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { whileSchemaWritable } from "../file/writable-schema.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { triggerNames, triggersOf } from "./capture-triggers.ts";
import { caseTriggerNames, caseTriggersOf } from "./case-triggers.ts";

/** A trigger's row in `sqlite_temp_schema`. While that row exists, no rollback has undone the creation of its table's triggers. */
type Witness = readonly [rowid: number, name: string];

const isOwn = "name GLOB 'patina_capture_*' OR name GLOB 'patina_aside_*'";
const isForAside = "name GLOB 'patina_capture_*_aside_*' OR name GLOB 'patina_aside_*'";
/** Each DROP TRIGGER scans all triggers. Beyond this many, it is faster to delete them together and reload the schema. */
const maxDroppedSingly = 200;

export class InstalledTriggers {
  readonly #db: Db;
  readonly #defineFunctions: (plan: TablePlan) => void;
  /** By table number: the table descriptor (plan) for which the SQL functions with that number were last defined. */
  readonly #defined = new Map<number, TablePlan>();
  readonly #committed = new Set<TablePlan>();
  /** The tables whose triggers a rollback may have dropped, each with the trigger that was created last. */
  readonly #tentative = new Map<TablePlan, Witness>();
  #exists: Statement | null = null;

  /** @param defineFunctions defines the functions that the table's triggers call */
  constructor(db: Db, defineFunctions: (plan: TablePlan) => void) {
    this.#db = db;
    this.#defineFunctions = defineFunctions;
  }

  ensure(plan: TablePlan): void {
    if (this.#committed.has(plan)) return;
    const witness = this.#tentative.get(plan);
    this.#exists ??= this.#db.prepare(
      "SELECT 1 FROM temp.sqlite_schema WHERE rowid = ? AND name = ?",
    ) as Statement;
    if (witness === undefined || this.#exists.get(...witness) === undefined) this.#create(plan);
  }

  /**
   * Outside a transaction, makes the tentative triggers permanent. Otherwise transactions that fail or are run without committing
   * would create them again and again, and each of their rollbacks would make SQLite reload the schema.
   */
  settle(): void {
    if (this.#tentative.size === 0 || this.#db.inTransaction) return;
    for (const plan of this.#tentative.keys()) {
      this.ensure(plan);
      this.#tentative.delete(plan);
      this.#committed.add(plan);
    }
  }

  drop(plan: TablePlan): void {
    if (this.#committed.has(plan) || this.#tentative.has(plan)) this.#drop(plan);
  }

  /** Drops the triggers of all other plans. */
  keepOnly(plans: ReadonlySet<TablePlan>): void {
    for (const plan of [...this.#committed, ...this.#tentative.keys()])
      if (!plans.has(plan)) this.#drop(plan);
  }

  dropForAside(): void {
    this.#dropWhere(isForAside);
  }

  /** Also drops the triggers for aside rows, and those that a rollback has brought back. */
  dropAll(): void {
    this.#committed.clear();
    this.#tentative.clear();
    this.#dropWhere(isOwn);
  }

  #dropWhere(condition: string): void {
    const db = this.#db;
    const from = `FROM temp.sqlite_schema WHERE type = 'trigger' AND (${condition})`;
    const names = db.prepare(`SELECT name ${from}`).pluck().all() as string[];
    if (names.length > maxDroppedSingly) whileSchemaWritable(db, () => db.exec(`DELETE ${from}`));
    else for (const name of names) db.exec(`DROP TRIGGER temp.${name}`);
  }

  #drop(plan: TablePlan): void {
    this.#committed.delete(plan);
    this.#tentative.delete(plan);
    for (const name of [...triggerNames(plan), ...caseTriggerNames(plan)])
      this.#db.exec(`DROP TRIGGER IF EXISTS temp.${name}`);
  }

  #create(plan: TablePlan): void {
    const db = this.#db;
    this.#drop(plan);
    if (this.#defined.get(plan.n) !== plan) {
      this.#defineFunctions(plan);
      this.#defined.set(plan.n, plan);
    }
    for (const sql of triggersOf(plan)) db.exec(sql);
    for (const sql of caseTriggersOf(db, plan)) db.exec(sql);
    const last = db.prepare("SELECT rowid, name FROM temp.sqlite_schema ORDER BY rowid DESC");
    this.#tentative.set(plan, last.raw().get() as Witness);
  }
}
