/**
 * Applies local transactions to rows that stand aside (live rows kept in a separate table after a conflict). An UPDATE or DELETE
 * of a table also runs on its aside rows, and foreign-key actions reach them. SQLite itself enforces references from aside rows
 * (`aside-schema.ts`); references to aside rows are enforced here, after each statement.
 *
 * An aside row that a statement changes must meet all constraints, except the UNIQUE constraint that it has already lost and
 * anything that it violated before.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";
import type { AsideStatement } from "./aside-statement.ts";
import type { Capture } from "../capture/capture.ts";
import type { Statement } from "../../../base/sqlite/db.ts";
import type { Engine } from "../database/engine.ts";
import { takenAside } from "../capture/keys-aside.ts";
import { readKey } from "../capture/row-changes.ts";
import { AsideMoves, type MovingRow, textOf } from "./aside-moves.ts";
import { ValuesAside } from "./values-aside.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { asideRowsHint, referenceHint, restrictHint } from "./reference-hint.ts";
import { IgnoredRows } from "./ignored-rows.ts";
import { type Reference, References } from "./references.ts";
import type { SqlValue } from "../../../base/sqlite/sql-value.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import { asideNameOf, type TablePlan, whereKey } from "../tables/table-plan.ts";

type Raw = readonly SqlValue[];
type OnConflict = AsideStatement["onConflict"];
/** @param changes the table being inserted into, case-folded, or null. */
type ExpectTriggers = (changes: string | null) => void;

/** An aside row, as it was before a change. */
interface ChangedRow {
  readonly plan: TablePlan;
  readonly was: Raw;
  readonly row: MovingRow;
}

export class AsideWrites {
  readonly #engine: Engine;
  readonly #capture: Capture;
  readonly #references: References;
  readonly #values: ValuesAside;
  readonly #prepared = new WeakMap<AsideStatement, Statement | "none">();
  readonly left: IgnoredRows;

  constructor(engine: Engine, capture: Capture) {
    this.#engine = engine;
    this.#capture = capture;
    this.#references = new References(engine);
    this.#values = new ValuesAside(engine, capture);
    this.left = new IgnoredRows(engine.db);
  }

  /** Call after a schema change. */
  adopt(): void {
    this.#references.discard();
  }

  /** Whether any row stood aside when the transaction began. If not, none can be moved aside during it. */
  get any(): boolean {
    return this.#engine.hasAsides;
  }

  /** The prepared statement for the aside table; null if that is empty or cannot be affected. */
  statement(given: AsideStatement | null): Statement | null {
    if (given?.sql == null || this.#engine.rows(given.plan).asideCount === 0) return null;
    const { sql } = given;
    const found = getOrAdd(this.#prepared, given, () => this.#prepare(sql) ?? "none");
    return found === "none" ? null : found;
  }

  /**
   * Prepares a statement for the aside table. Null if it uses something that the aside table lacks: a rowid, or a
   * column that SQLite may fail to compute. Also null for an upsert on anything but the key, which is the aside table's
   * only constraint.
   */
  #prepare(sql: string): Statement | null {
    try {
      return this.#engine.db.prepare(sql) as Statement;
    } catch (error) {
      if (/no such column|ON CONFLICT clause/.test((error as Error).message)) return null;
      throw error;
    }
  }

  /**
   * Rewords a statement's SQLite error for a user who may not find the offending row in the table.
   * @param mark changes captured since then are rolled back, but not truncated yet.
   * @param writes the table that the statement writes, case-folded
   */
  told(error: Error, mark: number, writes: string | null): Error {
    const { code, message } = error as { code?: string; message: string };
    if (error instanceof OpError || code === undefined) return error;
    if (message === failed) {
      const hint =
        referenceHint(this.#engine, this.#capture, this.#references, mark) ??
        restrictHint(this.#engine, this.#references, writes);
      return hint === null ? error : new OpError(code, failed, hint);
    }
    return message.includes(asidePrefix)
      ? new OpError(code, message.replaceAll(asidePrefix, ""))
      : error;
  }

  /**
   * Enforces constraints and foreign-key actions for the changes captured since `mark`.
   * @param expectTriggers called before anything that may fire triggers.
   * @returns false if OR IGNORE must skip some row: the statement must then be rolled back and run again.
   * @throws the error that the same change to the table itself would raise
   */
  settle(mark: number, expectTriggers: ExpectTriggers, onConflict: OnConflict = "abort"): boolean {
    const { left } = this;
    const known = left.size;
    const remove = (plan: TablePlan, key: readonly Value[]) => {
      // As with REPLACE, no trigger fires for the deleted row.
      expectTriggers(foldCase(asideNameOf(plan.schema.name)));
      const sql = `DELETE FROM ${asideOf(plan)} WHERE ${whereKey(plan)}`;
      this.#engine.statements.get(sql).run(plan.keyToSql(key));
    };
    // Check unique values first, so that foreign-key actions also run for the rows that this check deletes.
    this.#values.check(mark, onConflict, { remove, left });
    const checked = this.#capture.length;
    const following = new Following(this.#engine, this.#capture, this.#references, {
      expectTriggers,
      onConflict,
      left,
      mark,
    });
    following.run(left.size > known);
    if (left.size === known) {
      if (this.#capture.length > checked) this.#values.check(checked, "abort", { remove, left });
      return true;
    }
    if (left.rounds < maxRounds) return false;
    const why = "OR IGNORE cannot determine which of these rows to skip";
    throw new OpError("SQLITE_CONSTRAINT", why, "change them in separate statements");
  }
}

/** How many times a statement is rerun because OR IGNORE found more rows to skip. */
const maxRounds = 100;

interface Followed {
  readonly expectTriggers: ExpectTriggers;
  readonly onConflict: OnConflict;
  readonly left: IgnoredRows;
  readonly mark: number;
}

/** Follows one statement's captured changes: checks the aside rows that it changed, and runs their foreign-key actions. */
class Following {
  readonly #engine: Engine;
  readonly #capture: Capture;
  readonly #references: References;
  readonly #statement: Followed;
  readonly #moves: AsideMoves;
  readonly #changed = new Map<MovingRow, ChangedRow>();
  readonly #unchecked = new Set<ChangedRow>();
  /** Old parent keys to which no row may still refer at the end. */
  readonly #restricted: { readonly reference: Reference; readonly values: Raw }[] = [];
  /** The keys of the rows changed by the captured changes read so far. */
  readonly #changedKeys = new Map<TablePlan, Set<string>>();
  #changedKeysReadTo: number;

  constructor(engine: Engine, capture: Capture, references: References, statement: Followed) {
    this.#engine = engine;
    this.#capture = capture;
    this.#references = references;
    this.#statement = statement;
    this.#moves = new AsideMoves(capture, statement.mark);
    this.#changedKeysReadTo = statement.mark;
  }

  /** @param isAgain whether the statement is already known to need a rerun. */
  run(isAgain: boolean): void {
    const { left, mark, onConflict } = this.#statement;
    if (onConflict === "ignore") {
      // No foreign-key action may run for rows that are skipped.
      const known = left.size;
      for (let at = mark; at < this.#capture.length; at++) this.#inspect(at);
      this.#checkAll();
      if (isAgain || left.size > known) return;
    }
    for (let at = mark; at < this.#capture.length; ) {
      for (; at < this.#capture.length; at++) {
        this.#inspect(at);
        const { stream, args } = this.#capture.at(at);
        if (stream.kind === "aside") {
          this.#runForeignKeyActions(stream.plan, args as Raw, this.#moves.of(at));
        }
      }
      // Rows that REPLACE deletes may need foreign-key actions in turn.
      this.#checkAll();
    }
    for (const { reference, values } of this.#restricted) {
      if (this.#isReferred(reference, values)) throw foreignKeyError();
    }
  }

  /** Notes which aside row must be checked after change `at`, or resolves a key conflict that it causes. */
  #inspect(at: number): void {
    const { stream, args } = this.#capture.at(at);
    const { plan, kind } = stream;
    if (kind === "aside") {
      const row = this.#moves.of(at);
      // Keep the row as it was before its first change.
      const changed = getOrAdd(this.#changed, row, () => ({ plan, was: args as Raw, row }));
      this.#unchecked.add(changed);
    } else if ((kind === "insert" || kind === "rekey") && this.#hasAsides(plan)) {
      const width = plan.keyNames.length + plan.dataNames.length;
      const from = kind === "rekey" ? width : 0;
      this.#resolveKeyConflict(
        plan,
        args.slice(from, from + plan.keyNames.length) as Raw,
        kind === "insert",
      );
    }
  }

  #checkAll(): void {
    for (const row of this.#unchecked) this.#check(row);
    this.#unchecked.clear();
  }

  #hasAsides(plan: TablePlan): boolean {
    return plan.hasAside && this.#engine.rows(plan).asideCount > 0;
  }

  /** Resolves the conflict if a table row has taken the key of an aside row. */
  #resolveKeyConflict(plan: TablePlan, key: Raw, isNew: boolean): void {
    if (this.#read(asideOf(plan), plan, key) === null) return;
    const { onConflict, left } = this.#statement;
    if (isNew || onConflict === "replace") {
      // As with REPLACE, no trigger fires for the deleted row.
      const into = foldCase(asideNameOf(plan.schema.name));
      this.#run(`DELETE FROM ${asideOf(plan)} WHERE ${whereKey(plan)}`, key, into);
    } else if (this.#read(plan.table, plan, key) !== null) {
      const names = plan.rules.keyColumns.map(({ name }) => name);
      if (onConflict !== "ignore") throw takenAside(plan, names, "PRIMARYKEY");
      left.keepKeys(plan);
    }
  }

  #runForeignKeyActions(plan: TablePlan, was: Raw, row: MovingRow): void {
    const now = row.key === null ? null : this.#read(asideOf(plan), plan, row.key);
    for (const reference of this.#references.to(plan)) {
      const values = reference.positions.map((position) => was[position] as SqlValue);
      if (values.includes(null)) continue;
      const next = now === null ? null : reference.positions.map((i) => now[i] as SqlValue);
      if (next?.every((value, i) => isSame(value, values[i] as SqlValue)) === true) continue;
      // If the key changed, any row that has the old key now is a different row.
      const isOwn = next !== null && reference.positions.every((i) => i < plan.keyNames.length);
      if (isOwn || !this.#parentExists(plan, reference, values)) {
        this.#runAction(reference, values, next !== null);
      }
    }
  }

  /** Whether any row, aside or not, has the referenced values. */
  #parentExists(plan: TablePlan, { to }: Reference, values: Raw): boolean {
    const same = to.map((name) => `${name} = ?`).join(" AND ");
    return [plan.table, asideOf(plan)].some((table) => {
      return this.#get(`SELECT 1 FROM ${table} WHERE ${same}`, values) !== undefined;
    });
  }

  #runAction(reference: Reference, values: Raw, changes: boolean): void {
    const { children, from, defaults, onUpdate, onDelete } = reference;
    const same = from.map((name) => `${name} = ?`).join(" AND ");
    const set = (to: readonly string[]) => from.map((name, i) => `${name} = ${to[i]}`).join(", ");
    const each = (sql: (child: string) => string) => {
      for (const child of children) this.#run(sql(child), values);
    };
    const action = changes ? onUpdate : onDelete;
    if (action === "SET NULL" || action === "SET DEFAULT") {
      const to = action === "SET NULL" ? from.map(() => "NULL") : defaults;
      each((child) => `UPDATE ${child} SET ${set(to)} WHERE ${same}`);
    } else if (action === "CASCADE" && !changes) {
      each((child) => `DELETE FROM ${child} WHERE ${same}`);
    } else {
      // SQLite allows no reference to a row outside its table, so children cannot follow to the new key.
      this.#restricted.push({ reference, values });
    }
  }

  #isReferred({ children, from }: Reference, values: Raw): boolean {
    const same = from.map((name) => `${name} = ?`).join(" AND ");
    return children.some((child) => {
      return this.#get(`SELECT 1 FROM ${child} WHERE ${same}`, values) !== undefined;
    });
  }

  /** Checks a changed aside row against its table's constraints. */
  #check(changed: ChangedRow): void {
    const { plan, was } = changed;
    const { onConflict, left } = this.#statement;
    for (let found = this.#obstacle(changed); found !== null; found = this.#obstacle(changed)) {
      const { error, rival, hasKey } = found;
      if (onConflict === "ignore" && isConflict(error)) {
        if (hasKey) left.keepKeys(plan);
        else left.add(plan, textOf(plan, was));
        return;
      }
      if (onConflict !== "replace" || rival === null) throw error;
      const into = foldCase(plan.schema.name);
      this.#run(`DELETE FROM ${plan.table} WHERE ${whereKey(plan)}`, rival, into);
    }
  }

  /** A constraint that now keeps the row out of its table but did not before the statement; null if there is none. */
  #obstacle({ plan, was, row }: ChangedRow): Obstacle | null {
    const { key } = row;
    const now = key === null ? null : this.#read(asideOf(plan), plan, key);
    if (key === null || now === null) return null;
    const isTaken = this.#read(plan.table, plan, key) !== null;
    if (isTaken) return { error: takenKey(plan), rival: key, hasKey: true };
    const { error, key: rival } = this.#tryInsert(plan, now);
    if (error === null) return null;
    let before = this.#tryInsert(plan, was);
    if (before.key !== null && textOf(plan, before.key) === textOf(plan, was)) {
      // Another row has taken this row's old key.
      before = this.#tryInsert(plan, [...key, ...was.slice(key.length)]);
    }
    if (rival === null)
      return before.error?.message === error.message ? null : { error, rival, hasKey: false };
    const own = textOf(plan, rival);
    if (before.key !== null && textOf(plan, before.key) === own) return null;
    return this.#wasChanged(plan, own) ? null : { error, rival, hasKey: false };
  }

  /** Whether the statement has changed the row with this key. */
  #wasChanged(plan: TablePlan, own: string): boolean {
    for (; this.#changedKeysReadTo < this.#capture.length; this.#changedKeysReadTo++) {
      const { stream, args } = this.#capture.at(this.#changedKeysReadTo);
      const keys = getOrAdd(this.#changedKeys, stream.plan, () => new Set());
      const width = stream.plan.keyNames.length + stream.plan.dataNames.length;
      const places = stream.kind === "rekey" ? [0, width] : [stream.kind === "update" ? 1 : 0];
      for (const from of places) {
        keys.add(encodeKeyText(readKey(stream.plan, args, from, stream.exact)));
      }
    }
    return this.#changedKeys.get(plan)?.has(own) === true;
  }

  /**
   * Tries inserting the row into its table, and rolls back. Returns SQLite's error and the conflicting row's key, if
   * any.
   */
  #tryInsert(
    plan: TablePlan,
    row: Raw,
  ): { readonly error: Error | null; readonly key: Raw | null } {
    const { db, statements } = this.#engine;
    const names = [...plan.keyNames, ...plan.dataNames];
    const insert = `INSERT INTO ${plan.table} (${names.join(", ")}) VALUES (${names.map(() => "?").join(", ")})`;
    db.exec("SAVEPOINT patina_try");
    // The trial insert must not be captured.
    this.#capture.on = false;
    try {
      statements.get(insert).run([...row]);
      return { error: null, key: null };
    } catch (error) {
      if (!isAboutRow(error)) throw error;
      const { code } = error as { code?: string };
      // The row's foreign keys were already checked in the aside table.
      if (code === "SQLITE_CONSTRAINT_FOREIGNKEY") return { error: null, key: null };
      if (!isUnique(code)) return { error: error as Error, key: null };
      const set = `${names.at(-1)} = ${names.at(-1)}`;
      const rival = `${insert} ON CONFLICT DO UPDATE SET ${set} RETURNING ${plan.keyNames.join(", ")}`;
      return { error: error as Error, key: this.#get(rival, row) ?? null };
    } finally {
      this.#capture.on = true;
      if (db.inTransaction) db.exec("ROLLBACK TO patina_try; RELEASE patina_try");
    }
  }

  /** Reads a whole row: the key, then the data columns. */
  #read(table: string, plan: TablePlan, key: Raw): Raw | null {
    const names = [...plan.keyNames, ...plan.dataNames].join(", ");
    return this.#get(`SELECT ${names} FROM ${table} WHERE ${whereKey(plan)}`, key) ?? null;
  }

  #get(sql: string, values: Raw): Raw | undefined {
    const found = this.#engine.statements
      .get(sql)
      .raw()
      .safeIntegers()
      .get([...values]);
    return found as Raw | undefined;
  }

  #run(sql: string, values: Raw, into: string | null = null): void {
    this.#statement.expectTriggers(into);
    this.#engine.statements.get(sql).run([...values]);
  }
}

interface Obstacle {
  readonly error: Error;
  /** The key of the conflicting row in the table, or null. */
  readonly rival: Raw | null;
  /** Whether the conflict is on the primary key. */
  readonly hasKey: boolean;
}

function takenKey(plan: TablePlan): OpError {
  const names = plan.rules.keyColumns.map(({ name }) => `${plan.schema.name}.${name}`);
  const what = `UNIQUE constraint failed: ${names.join(", ")}`;
  return new OpError("SQLITE_CONSTRAINT_PRIMARYKEY", what, asideRowsHint);
}

/** Whether a conflict clause applies to this error. Other errors, such as a foreign key's, undo only the statement. */
export function isConflict(error: Error): boolean {
  const { code } = error as { code?: string };
  return (
    isUnique(code) || ["CHECK", "NOTNULL"].some((kind) => code === `SQLITE_CONSTRAINT_${kind}`)
  );
}

function isUnique(code: string | undefined): boolean {
  return ["UNIQUE", "PRIMARYKEY", "ROWID"].some((kind) => code === `SQLITE_CONSTRAINT_${kind}`);
}

function asideOf({ schema }: TablePlan): string {
  return quoteName(asideNameOf(schema.name));
}

function isSame(a: SqlValue, b: SqlValue): boolean {
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  return a === b;
}

const failed = "FOREIGN KEY constraint failed";

function foreignKeyError(): OpError {
  return new OpError("SQLITE_CONSTRAINT_FOREIGNKEY", failed, asideRowsHint);
}

const asidePrefix = asideNameOf("");
