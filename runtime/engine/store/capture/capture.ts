/**
 * Records every change that a local transaction makes to replicated tables, whether by a statement, an upsert, REPLACE,
 * a foreign-key action or a user trigger. TEMP triggers pass each changed row to a function of this connection; other
 * connections have neither. Changes are recorded in order, so those undone by a failed statement or ROLLBACK TO can be
 * truncated.
 *
 * SQLite parses all triggers again whenever a table is altered, and a table has one for each column. So a table gets
 * its triggers before it is first written (`cover`), and all are dropped before a table is altered.
 *
 * A statement that may call a function journals every page that it changes, in case the function fails. One that calls
 * an aggregate does not, and for a one-row delete or update that saves more than the slower call costs. So deletes and
 * updates are captured by aggregates, which never fail.
 */
import { isUtf8 } from "node:buffer";
import { assert } from "../../../../core/base/assert.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";
import { isStartValue } from "../../../../core/crdt/policies.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { makeAsideTriggers } from "./aside-triggers.ts";
import {
  asideTriggersOf,
  bringsTextKey,
  functionName,
  wholeRowTrigger,
} from "./capture-triggers.ts";
import type { BoundStatement } from "./counting-statement.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { InstalledTriggers } from "./installed-triggers.ts";
import { KeysAside } from "./keys-aside.ts";
import { isAmbiguous, notUtf8 } from "../../../base/sqlite/sql-value.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { assignedColumn } from "./row-changes.ts";
import { TableEffects } from "./table-effects.ts";
import { TriggerFrames } from "./trigger-frames.ts";

/**
 * The most changes in one transaction, since they stay in memory until it commits. Larger transactions must be split.
 */
const maxChanges = 4_000_000;

export type CapturedKind =
  | "insert"
  | "delete"
  | "update"
  | "rekey"
  | "was"
  | "whole"
  | "aside"
  | "assigned"
  | "moved";

/** What all captured changes of one kind to one table have in common. `plan` is the table's descriptor. */
export interface CapturedStream {
  readonly plan: TablePlan;
  readonly kind: CapturedKind;
  /** True if INTEGERs are bigints. Otherwise they are numbers, and none is ambiguous. */
  readonly exact: boolean;
  /** Whether the rows come from their statements' parameters, with valid UTF-8 text and no −0. */
  readonly told: boolean;
  /** For an assignment: whether its statement writes only the values that it changes. */
  readonly skipsUnchanged?: true;
  /** For an insert into a table with counters: the upsert that made it. */
  readonly by?: BoundStatement;
  /** For an update of a counter: whether it is a reset. */
  readonly resets?: (old: Value, value: Value) => boolean;
}

/**
 * Changes in the order they were made, as parallel arrays since large transactions have many. `args` by kind:
 * - insert, delete: the key, then the data columns;
 * - update: the data column's position, the key, the old value and the new value;
 * - rekey: the whole old row, then the whole new row;
 * - `was`: a whole row that is about to change, in reentrant tables (where a statement may change a row again while changing it);
 * - `whole`: the old row of an update that writes all columns;
 * - `aside`: an aside row (one that a merge keeps outside its table) that is about to be updated or deleted;
 * - `assigned`: an aside row's key, the position of a data column that was assigned, its old value and its new value;
 * - `moved`: an aside row's new key, then its old key.
 *
 * If the table stores clocks (merge metadata) by rowid, the rowid comes last.
 */
export interface CapturedChanges {
  readonly streams: readonly CapturedStream[];
  readonly args: readonly (readonly unknown[])[];
}

const none: never[] = [];

export class Capture {
  readonly #db: Db;
  /** Whether changes are recorded. Off while the store itself writes rows, as in merges. */
  on = false;
  /** Whether the user's triggers fire in the current local transaction. */
  firesTriggers = true;
  /** Whether the current statement asks that unique indexes ignore the case of all letters (`case-triggers.ts`). */
  foldsCase = false;
  /** The table that a non-SQL operation is writing. It has no syntax for a counter's reset, so that is inferred from the value. */
  operatesOn: string | null = null;
  /** The table in which the current statement writes whole rows, whatever the table's policy. */
  #wholeIn: TablePlan | null = null;
  /** The table in which the current statement writes only the values that it changes. */
  #skipsIn: TablePlan | null = null;
  #streams: CapturedStream[] = none;
  #args: unknown[][] = none;
  /** Whether there were more than `maxChanges` changes. */
  #overflowed = false;
  /** The table of the row that the current statement inserts next. The row itself is in the next field. */
  #expectedPlan: TablePlan | null = null;
  #expected: unknown[] = none;
  /** For a multi-row insert: all its rows, and how many have been inserted. */
  #expectedRows: readonly unknown[][] = none;
  #inserted = 0;
  readonly #triggers: InstalledTriggers;
  #effects: TableEffects;
  /** Tables whose aside tables have capture triggers. */
  readonly #withAsideCapture = new Set<TablePlan>();
  /** Names of the TEMP copies of user triggers for aside rows. */
  #asideTriggers: string[] = [];
  readonly frames: TriggerFrames;
  readonly keysAside: KeysAside;

  constructor(db: Db) {
    this.#db = db;
    db.function("patina_writes_only_through_a_node", () => null);
    db.function("patina_captures", () => (this.on ? 1 : 0));
    db.function("patina_is_local", () => (this.on && this.firesTriggers ? 1 : 0));
    db.function("patina_folds_case", () => Number(this.foldsCase));
    db.function("patina_not_unique", (subject: unknown) => {
      throw new OpError(
        "SQLITE_CONSTRAINT_UNIQUE",
        `UNIQUE constraint failed: ${subject as string}`,
      );
    });
    this.frames = new TriggerFrames(db, () => this.on && this.firesTriggers);
    this.keysAside = new KeysAside(db, this.frames);
    this.#triggers = new InstalledTriggers(db, (plan) => this.#defineFunctions(plan));
    this.#effects = new TableEffects(db, []);
  }

  /** The number of recorded changes, usable as a position for `cut`. */
  get length(): number {
    return this.#args.length;
  }

  /** The next statement inserts exactly this row, or fails, so the trigger need not report it. */
  expectRow(plan: TablePlan, row: unknown[]): void {
    this.#expectedPlan = plan;
    this.#expected = row;
    this.#expectedRows = none;
    this.#inserted = 0;
  }

  /** Like `expectRow`, for a statement that inserts these rows in this order. */
  expectRows(plan: TablePlan, rows: readonly unknown[][]): void {
    this.expectRow(plan, rows[0] as unknown[]);
    this.#expectedRows = rows;
  }

  /** Call before each statement. @param plan its table, if it asks to write whole rows */
  expectWholeRows(plan: TablePlan | null): void {
    this.#wholeIn = plan;
    // Created on demand, so that other tables do not pay for it. A rollback may have dropped it again.
    if (plan !== null) this.#db.exec(wholeRowTrigger(plan));
  }

  /** Call before each statement. @param plan its table, if it asks to skip unchanged values */
  expectSkipping(plan: TablePlan | null): void {
    this.#skipsIn = plan;
  }

  /** The recorded change at index `at`. */
  at(at: number): { readonly stream: CapturedStream; readonly args: readonly unknown[] } {
    return { stream: this.#streams[at] as CapturedStream, args: this.#args[at] as unknown[] };
  }

  /** Discards the changes recorded since position `mark`, which were rolled back. */
  cut(mark: number): void {
    this.#expectedPlan = null;
    if (mark === this.length) return;
    this.#streams.length = mark;
    this.#args.length = mark;
  }

  /** Returns the recorded changes and resets. @throws OpError if there were too many. */
  take(): CapturedChanges {
    const changes = { streams: this.#streams, args: this.#args };
    const overflowed = this.#overflowed;
    this.discard();
    if (overflowed) {
      const why = `a transaction can change at most ${maxChanges} rows; split it into several`;
      throw new OpError("SQLITE_TOOBIG", why);
    }
    return changes;
  }

  discard(): void {
    this.#streams = none;
    this.#args = none;
    this.#overflowed = false;
    this.operatesOn = null;
    this.foldsCase = false;
    this.#wholeIn = null;
    this.#skipsIn = null;
    this.#expectedPlan = null;
  }

  /** Call when the transaction is rolled back. */
  fail(): void {
    this.discard();
  }

  /** Call whenever the tables have been reloaded. */
  adopt(plans: readonly TablePlan[]): void {
    this.#effects = new TableEffects(this.#db, plans);
    this.frames.adopt(plans);
    this.#triggers.keepOnly(new Set(plans));
  }

  /**
   * Call before each write of a local transaction, and again after any rollback. Captures all that the write may change.
   * @param table the table or view that it names; null if that is not known
   */
  cover(table: string | null): void {
    for (const plan of this.#effects.of(table)) this.#triggers.ensure(plan);
  }

  /** Call before each local transaction. @param aside the tables that have rows standing aside */
  prepare(aside: readonly TablePlan[]): void {
    this.#triggers.settle();
    this.keysAside.follow(aside);
    if (!aside.every((plan) => this.#withAsideCapture.has(plan))) this.#reachAside(aside);
  }

  /** Call before a table is altered, and after the rollback of any schema change, which may bring triggers back. */
  dropTriggers(): void {
    this.#discardAside();
    this.#triggers.dropAll();
  }

  /** Call before any schema change: these triggers copy the user's, and name other tables. */
  dropAsideTriggers(): void {
    this.#discardAside();
    this.#triggers.dropForAside();
  }

  #discardAside(): void {
    this.#asideTriggers = [];
    this.keysAside.follow([]);
    this.#withAsideCapture.clear();
  }

  /** Also captures changes to the aside rows of these tables, which is rarely needed. */
  #reachAside(plans: readonly TablePlan[]): void {
    for (const plan of plans) {
      if (this.#withAsideCapture.has(plan)) continue;
      for (const kind of ["aside", "assigned", "moved"] as const) {
        const stream = { plan, kind, exact: true, told: false };
        const options = { varargs: true, deterministic: false, safeIntegers: true };
        this.#db.function(functionName(plan, kind), options, (...args: unknown[]) => {
          this.#push(stream, args);
          return 0;
        });
      }
      for (const sql of asideTriggersOf(plan)) this.#db.exec(sql);
      this.#withAsideCapture.add(plan);
    }
    for (const name of this.#asideTriggers) this.#db.exec(`DROP TRIGGER IF EXISTS temp.${name}`);
    this.#asideTriggers = makeAsideTriggers(this.#db, this.#withAsideCapture);
  }

  /**
   * Drops the table's capture triggers before a large merge, which needs no capture, so that SQLite need not run them.
   */
  silence(plan: TablePlan): void {
    this.#triggers.drop(plan);
  }

  #defineFunctions(plan: TablePlan): void {
    const kinds: CapturedKind[] = ["insert", "delete", "update", "rekey", "whole"];
    if (plan.reentrant) kinds.push("was");
    const varargs = { varargs: true, deterministic: false };
    for (const kind of kinds) {
      const isDoubtful = ambiguityTest(plan, kind);
      const mayHaveBytes = invalidUtf8Test(plan, kind);
      const stream = { plan, kind, exact: false, told: false };
      this.#db.function(functionName(plan, kind), varargs, (...args: unknown[]) => {
        if (!this.on) return 0;
        if (mayHaveBytes(args)) return 2;
        if (isDoubtful(args)) return 1;
        this.#push(stream, args);
        return 0;
      });
      if (kind === "insert") this.#installInsertCheck(plan);
      const exact = { ...varargs, safeIntegers: true };
      const exactStream = { plan, kind, exact: true, told: false };
      this.#db.function(functionName(plan, kind, "exact"), exact, (...args: unknown[]) => {
        this.#push(exactStream, args);
        return 0;
      });
      this.#db.aggregate(functionName(plan, kind, "collect"), {
        ...varargs,
        start: 0,
        step: (_: unknown, ...args: unknown[]) => {
          if (this.on) this.#push(stream, args);
        },
      });
      this.#db.aggregate(functionName(plan, kind, "collect_exact"), {
        ...exact,
        start: 0,
        step: (_: unknown, ...args: unknown[]) => {
          if (this.on) this.#push(exactStream, args);
        },
      });
    }
    this.#db.function(functionName(plan, "insert", "key"), varargs, (...key: unknown[]) => {
      if (key.every((bytes) => bytes === null || isUtf8(bytes as Uint8Array))) return 1;
      throw notUtf8(`a primary key of ${plan.schema.name}`);
    });
  }

  /** Annotates a change with how to treat counter columns: the upsert that inserted the row, or a test for a reset. */
  #counted(stream: CapturedStream, args: readonly unknown[]): CapturedStream {
    const { kind, plan, told } = stream;
    const by = this.frames.countingIn(plan);
    if (kind === "insert") return by === null || told ? stream : { ...stream, by };
    const i = kind === "update" || kind === "assigned" ? assignedColumn(stream, args) : -1;
    if (plan.rules.policies[i] !== "counter") return stream;
    if (by?.upsert.resets(plan, i) === true) return { ...stream, resets: () => true };
    if (this.operatesOn !== plan.schema.name || this.frames.inTrigger) return stream;
    return {
      ...stream,
      resets: (old, value) => isStartValue(old, value, plan.rules.defaults[i] ?? null),
    };
  }

  /**
   * Installs the function that the insert trigger calls to ask whether it must report the row. An expected row is
   * recorded here instead, with its rowid if clocks are stored by rowid.
   */
  #installInsertCheck(plan: TablePlan): void {
    const stream: CapturedStream = { plan, kind: "insert", exact: false, told: true };
    const taken = (): unknown[] | null => {
      if (this.#expectedPlan === null) return null;
      assert(this.#expectedPlan === plan, "a row is inserted where it was expected");
      const row = this.#expected;
      const next = this.#expectedRows[++this.#inserted];
      if (next === undefined) this.#expectedPlan = null;
      else this.#expected = next;
      this.#push(stream, row);
      return row;
    };
    const name = functionName(plan, "insert", "asks");
    const options = { deterministic: false };
    if (plan.rowids === null) {
      this.#db.function(name, options, () => (this.on && taken() === null ? 1 : 0));
      return;
    }
    this.#db.function(name, options, (rowid: unknown) => {
      if (!this.on) return 0;
      const row = taken();
      row?.push(rowid);
      return row === null ? 1 : 0;
    });
  }

  #push(from: CapturedStream, args: unknown[]): void {
    const { kind, plan } = from;
    if (kind === "whole" && plan.schema.wholeRows !== true && plan !== this.#wholeIn) return;
    let stream = plan.rules.hasCounters ? this.#counted(from, args) : from;
    if (plan === this.#skipsIn && (kind === "update" || kind === "assigned"))
      stream = { ...stream, skipsUnchanged: true };
    if (this.#args.length >= maxChanges) {
      this.#overflowed = true;
      return;
    }
    if (this.#args.length === 0) {
      // Usually there is only one: an array literal takes a third of the memory that `push` allocates.
      this.#streams = [stream];
      this.#args = [args];
      return;
    }
    this.#streams.push(stream);
    this.#args.push(args);
  }
}

/** Returns a test for whether any argument is ambiguous when INTEGERs are read as numbers. */
function ambiguityTest(plan: TablePlan, kind: CapturedKind): (args: readonly unknown[]) => boolean {
  const row = [...plan.keyAffinities, ...plan.dataAffinities];
  if (!row.includes("blob")) return hasUnsafe;
  // A trailing rowid needs no check.
  const last = plan.rowids === null ? 0 : 1;
  const keys = plan.keyAffinities;
  const affinityOf =
    kind === "update"
      ? // The first argument is the column's position, which is never ambiguous.
        (i: number, args: readonly unknown[]) =>
          i === 0 ? "integer" : (keys[i - 1] ?? plan.dataAffinities[Number(args[0])] ?? "blob")
      : (i: number) => row[i % row.length] ?? "blob";
  return (args) =>
    args.some((arg, i) => i < args.length - last && isAmbiguous(arg, affinityOf(i, args)));
}

/** If every column has an affinity, only numbers outside the safe integer range are ambiguous. */
function hasUnsafe(args: readonly unknown[]): boolean {
  for (let i = 0; i < args.length; i++) {
    const arg = args[i];
    if (typeof arg !== "number") continue;
    if (arg > Number.MAX_SAFE_INTEGER || arg < Number.MIN_SAFE_INTEGER) return true;
  }
  return false;
}

/**
 * Returns a test for whether the new key contains U+FFFD. That may stand for invalid UTF-8, so the text alone could
 * equal another row's key.
 */
function invalidUtf8Test(
  plan: TablePlan,
  kind: CapturedKind,
): (args: readonly unknown[]) => boolean {
  if (!bringsTextKey(plan, kind)) return () => false;
  const count = plan.keyNames.length;
  const from = kind === "rekey" ? count + plan.dataNames.length : 0;
  return (args) => {
    for (let i = from; i < from + count; i++) {
      const arg = args[i];
      if (typeof arg === "string" && arg.includes("\ufffd")) return true;
    }
    return false;
  };
}
