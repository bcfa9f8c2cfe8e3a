/**
 * Checks local writes against the unique values of rows that stand aside. They are kept in a separate table after a conflict, so
 * SQLite's UNIQUE checks miss them. An aside row returns as soon as the row that it lost to is gone, and a row that had taken one
 * of its values meanwhile would then stand aside instead.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Capture, CapturedStream } from "../capture/capture.ts";
import type { IgnoredRows } from "./ignored-rows.ts";
import { takenAside } from "../capture/keys-aside.ts";
import { readKey } from "../capture/row-changes.ts";
import type { Engine } from "../database/engine.ts";
import { fromSql, fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import type { OnConflict } from "../../../base/sqlite/text/insert-conflict.ts";
import { equalRows } from "../tables/equal-rows.ts";
import { isRefused } from "../tables/reasons.ts";
import { waitingFor } from "../tables/rivals.ts";
import type { TablePlan } from "../tables/table-plan.ts";

type Key = readonly Value[];

/** A row of a table that a statement has written. */
interface Written {
  readonly key: Key;
  /** The row's previous key; null for a new row. */
  readonly was: Key | null;
  /** The previous values of the data columns that changed. */
  readonly before: (Value | undefined)[];
}

interface Waiting {
  readonly key: Key;
  /**
   * The table row that has held this aside row's unique values throughout; null if none has. Undefined if the aside row
   * itself changed.
   */
  rival: string | null | undefined;
}

/** An aside row whose unique values a row of the table has taken. */
interface Taken {
  readonly key: Key;
  readonly columns: readonly string[];
  /** The previous key of the row that took the values, or its current key if it is new. */
  readonly by: Key;
  readonly isNew: boolean;
}

/** The rows that a statement wrote in one table, by the text of their keys. */
class Writes {
  readonly rows = new Map<string, Written>();
  /** The keys of the aside rows that the statement changed. */
  readonly aside = new Set<string>();
  /** The conflict action for new rows. */
  readonly or: OnConflict;

  constructor(or: OnConflict) {
    this.or = or;
  }
}

export class ValuesAside {
  readonly #engine: Engine;
  readonly #capture: Capture;
  /** For indexes that only SQLite can evaluate: aside rows that this transaction may have freed to return. */
  readonly #waiting = new Map<TablePlan, Map<string, Waiting>>();

  constructor(engine: Engine, capture: Capture) {
    this.#engine = engine;
    this.#capture = capture;
  }

  /**
   * Checks the changes captured since `mark`.
   * @param remove deletes an aside row, as REPLACE does.
   * @param left receives the rows that OR IGNORE must skip.
   * @throws if a value is taken
   */
  check(
    mark: number,
    onConflict: OnConflict,
    { remove, left }: { remove: (plan: TablePlan, key: Key) => void; left: IgnoredRows },
  ): void {
    if (mark === 0) this.#waiting.clear();
    for (const [plan, writes] of this.#writesSince(mark, onConflict)) {
      for (const { key, columns, by, isNew } of this.#findTaken(plan, writes)) {
        const or = isNew ? writes.or : onConflict;
        if (or === "replace") remove(plan, key);
        else if (this.#isRefused(plan, key)) continue;
        else if (or === "ignore") left.add(plan, encodeKeyText(by));
        else throw takenAside(plan, columns, "UNIQUE");
      }
    }
  }

  #writesSince(mark: number, onConflict: OnConflict): Map<TablePlan, Writes> {
    const found = new Map<TablePlan, Writes>();
    for (let at = mark; at < this.#capture.length; at++) {
      const { stream, args } = this.#capture.at(at);
      const { plan } = stream;
      if (plan.uniques.length === 0 || this.#engine.rows(plan).asideCount === 0) continue;
      let writes = found.get(plan);
      if (writes === undefined)
        found.set(plan, (writes = new Writes(this.#capture.keysAside.orOf(plan, onConflict))));
      this.#read(writes, stream, args);
    }
    return found;
  }

  #read(writes: Writes, { plan, kind, exact }: CapturedStream, args: readonly unknown[]): void {
    const width = plan.keyNames.length;
    const keyAt = (from: number) => readKey(plan, args, from, exact);
    const valueAt = (at: number, i: number) =>
      exact ? fromSqlExact(args[at]) : fromSql(args[at], plan.dataAffinities[i] ?? "blob");
    if (kind === "aside" || kind === "moved") {
      const key = keyAt(0);
      const own = encodeKeyText(key);
      writes.aside.add(own);
      if (plan.worksOut) this.#waitingIn(plan).set(own, { key, rival: undefined });
    } else if (kind === "insert") {
      const key = keyAt(0);
      writes.rows.set(encodeKeyText(key), { key, was: null, before: [] });
    } else if (kind === "rekey") {
      const was = keyAt(0);
      const key = keyAt(width + plan.dataNames.length);
      this.#noteFreed(plan, was);
      this.#noteKeyChange(plan, encodeKeyText(was), encodeKeyText(key));
      const before = plan.dataNames.map((_, i) => valueAt(width + i, i));
      writes.rows.set(encodeKeyText(key), { key, was, before });
    } else if (kind === "update") {
      const i = Number(args[0]);
      if (!plan.uniqueColumns.includes(i)) return;
      const key = keyAt(1);
      this.#noteFreed(plan, key);
      const text = encodeKeyText(key);
      const row = writes.rows.get(text) ?? { key, was: key, before: [] };
      if (row.before[i] === undefined) row.before[i] = valueAt(1 + width, i);
      writes.rows.set(text, row);
    } else if (kind === "delete") this.#noteFreed(plan, keyAt(0));
  }

  /** Aside rows that lost a conflict to this row may now be able to return. */
  #noteFreed(plan: TablePlan, rival: Key): void {
    if (!plan.worksOut) return;
    const text = encodeKeyText(rival);
    for (const key of waitingFor(this.#engine.statements, plan, rival)) {
      const rows = this.#waitingIn(plan);
      const own = encodeKeyText(key);
      if (!rows.has(own)) rows.set(own, { key, rival: text });
    }
  }

  #waitingIn(plan: TablePlan): Map<string, Waiting> {
    return getOrAdd(this.#waiting, plan, () => new Map());
  }

  /** Updates the aside rows that lost to a row whose key changed. */
  #noteKeyChange(plan: TablePlan, was: string, now: string): void {
    for (const [text, { key, rival }] of this.#waiting.get(plan) ?? []) {
      if (rival === was) this.#waiting.get(plan)?.set(text, { key, rival: now });
    }
  }

  /** The aside rows whose values a row of the table has taken. */
  *#findTaken(plan: TablePlan, writes: Writes): Iterable<Taken> {
    const { table } = this.#engine.rows(plan);
    for (const [own, { key, was, before }] of writes.rows) {
      const [values] = table.read([key]);
      if (!values) continue;
      const old = values.map((value, i) =>
        before[i] === undefined ? value : (before[i] as Value),
      );
      for (const index of plan.uniques) {
        if (index.workedOut) continue;
        const rivals = this.#equalAsideRows(plan, index, key, values);
        if (rivals.length === 0) continue;
        const had = new Set(
          was === null
            ? []
            : this.#equalAsideRows(plan, index, was, old).map((rival) => encodeKeyText(rival)),
        );
        for (const rival of rivals) {
          const text = encodeKeyText(rival);
          // The values were equal before, or the statement changed both rows.
          if (text === own || had.has(text) || (was !== null && writes.aside.has(text))) continue;
          yield { key: rival, columns: index.columns, by: was ?? key, isNew: was === null };
        }
      }
    }
    for (const [text, waiting] of this.#waiting.get(plan) ?? []) {
      const { key, rival } = waiting;
      const holder = this.#holderOf(plan, key);
      // If the old holder returns, it takes the value like any other row.
      if (holder !== rival) waiting.rival = rival === undefined ? holder : null;
      const row = holder === null ? undefined : writes.rows.get(holder);
      if (row === undefined) continue;
      if (row.was !== null && (holder === rival || writes.aside.has(text))) continue;
      const columns = plan.uniques.find(({ workedOut }) => workedOut)?.columns ?? [];
      yield { key, columns, by: row.was ?? row.key, isNew: row.was === null };
    }
  }

  /** Whether SQLite rejects the aside row itself. Until it is valid again, it does not hold its unique values. */
  #isRefused(plan: TablePlan, key: Key): boolean {
    const { aside } = this.#engine.rows(plan);
    if (aside === null) return false;
    return isRefused(this.#engine.statements, plan, aside.name, plan.keyToSql(key));
  }

  #equalAsideRows(
    plan: TablePlan,
    index: TablePlan["uniques"][number],
    key: Key,
    values: Key,
  ): Value[][] {
    const { aside } = this.#engine.rows(plan);
    if (aside === null) return [];
    return equalRows(this.#engine.statements, plan, aside.name, index, key, values);
  }

  /** The table row that has this aside row's unique values, or null. */
  #holderOf(plan: TablePlan, key: Key): string | null {
    const { db } = this.#engine;
    const { table, aside } = this.#engine.rows(plan);
    const values = aside?.read([key])[0] ?? null;
    if (values === null) return null;
    db.exec("SAVEPOINT patina_try");
    // The trial insert must not be captured.
    this.#capture.on = false;
    try {
      const holder = table.claim({ key, values });
      return holder === null ? null : encodeKeyText(holder);
    } catch (error) {
      if (!isAboutRow(error)) throw error;
      return null;
    } finally {
      this.#capture.on = true;
      if (db.inTransaction) db.exec("ROLLBACK TO patina_try; RELEASE patina_try");
    }
  }
}
