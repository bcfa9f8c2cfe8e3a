/** Maps a left-out write (an entry of `patina_left_out`) onto the current schema, and builds the SQL that redoes it (CT30). */
import { formatHlc } from "../../../../../core/clock/hlc.ts";
import { encodeKeyText } from "../../../../../core/crdt/key.ts";
import type { Origin } from "../../../../../core/crdt/origin.ts";
import { countOf } from "../../../../../core/crdt/policies.ts";
import type { Row } from "../../../../../core/crdt/row.ts";
import { idOf } from "../../../../../core/crdt/schema.ts";
import { slotsOf } from "../../../../../core/crdt/slots.ts";
import { integerValue, type Value, valuesEqual } from "../../../../../core/crdt/value.ts";
import {
  idIn,
  type Increments,
  type LeftOutSource,
  type NamedValues,
  notConverted,
  schemaChanged,
} from "../../../../../core/node/left-out.ts";
import {
  type AppliedWrites,
  type Counted,
  type Listed,
  type Remaining,
  timestampOf,
} from "../../../../../core/rejoin/applied-writes.ts";
import { stepsIn } from "../../../../../core/schema/schema-history.ts";
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../../core/sql/quoting.ts";
import { fromSqlExact, toSqlExact } from "../../../../base/sqlite/sql-value.ts";
import { allColumnNames } from "../../../../base/sqlite/table-info.ts";
import { skipUnchangedComment } from "../../../../../core/schema/parse-table.ts";
import { resetFunction } from "../../../../base/sqlite/text/counter-reset.ts";
import type { LeftOutOptions } from "../../../service/operator-command.ts";
import { type StoredEntry, valuesIn } from "../../../store/database/left-out-table.ts";
import { keyOf, readRows } from "../../../store/migration/copy-writer.ts";
import { restoredCell } from "../../../store/migration/restored-writes.ts";
import type { SqliteStore } from "../../../store/sqlite-store.ts";
import type { TablePlan } from "../../../store/tables/table-plan.ts";

/** The entry cannot be applied, or not without an option. */
export class EntryRefusedError extends Error {
  override name = "EntryRefusedError";
}

export type Written = readonly [sql: string, parameters: readonly Value[]];

export class LeftOutEntry {
  readonly listed: Listed;
  readonly #store: SqliteStore;
  readonly #stored: StoredEntry;
  readonly #key: NamedValues;
  readonly #values: NamedValues;
  /** The table that was written to, under whichever name. Undefined if it no longer exists. */
  readonly #own: TablePlan | undefined;
  /** The new ids of the columns that an undo has restored, by themselves or with their table. */
  readonly #restored = new Map<string, string>();
  /** The table that was written to, or the replicated table that has its name now. */
  readonly plan: TablePlan | undefined;

  constructor(store: SqliteStore, stored: StoredEntry) {
    this.#store = store;
    this.#stored = stored;
    this.#key = valuesIn(stored.key);
    this.#values = valuesIn(stored.values);
    const source =
      stored.source === null ? this.#assumedSource() : (JSON.parse(stored.source) as LeftOutSource);
    let { table } = source;
    // Only these entries have been reduced by what an undo has restored (CT31).
    const steps = source.versions === undefined ? [] : stepsIn(store.cluster.rows());
    for (const [, id] of source.columns) {
      const back = restoredCell(steps, source.table, id);
      if (back === null) continue;
      ({ table } = back);
      this.#restored.set(id, back.columnOf(id));
    }
    this.#own = store.engine.byId.get(table);
    this.plan = this.#own ?? store.engine.plans.get(stored.table);
    const idOfName = (name: string): string => idIn(source, name);
    const key = [...this.#key].toSorted(([a], [b]) => (idOfName(a) < idOfName(b) ? -1 : 1));
    this.listed = {
      action: stored.action,
      key: encodeKeyText(key.map(([, value]) => value)),
      columns: [...this.#values.keys()].map(idOfName),
      source,
    };
  }

  /** For an entry without ids, assumes that its names mean today's table and columns, unless those may have been recreated. */
  #assumedSource(): LeftOutSource {
    const { table, reason, action, written_at: at } = this.#stored;
    const plan = this.#store.engine.plans.get(table);
    const dropped = this.#store.cluster.rows().filter(({ gone }) => gone);
    const formerColumns = dropped
      .filter(({ kind, owner }) => kind === "column" && owner === plan?.id)
      .map(({ name }) => name)
      .filter((name) => this.#values.has(name));
    const isSuccessor =
      dropped.some(({ kind, name }) => kind === "table" && foldCase(name) === foldCase(table)) ||
      (reason === schemaChanged && formerColumns.length === 0);
    const own = isSuccessor ? undefined : plan;
    const columns = (own?.schema.columns ?? []).map((one) => {
      const id = formerColumns.includes(one.name) ? `former ${one.name}` : idOf(one);
      return [one.name, id] as const;
    });
    const timestamp = formatHlc({ ms: Date.parse(at ?? "") || 0, counter: 0xffff });
    const increments = (action === "add" ? [...this.#values] : []).map(([name, value]) => {
      const [column, amount] = [idIn({ columns }, name), String(countOf(value))];
      return { column, actor: "", life: "", after: null, upTo: timestamp, amount, total: amount };
    });
    return {
      table: own?.id ?? `former ${table}`,
      columns,
      stamp: timestamp,
      cells: [],
      increments,
    };
  }

  get #table(): string {
    return this.plan?.schema.name ?? this.#stored.table;
  }

  /** Today's name of the column that the entry names. Undefined if that column no longer exists. */
  #renamed(name: string): string | undefined {
    const id = this.#idNow(name);
    return this.#own?.schema.columns.find((column) => idOf(column) === id)?.name;
  }

  #idNow(name: string): string {
    const id = idIn(this.listed.source, name);
    return this.#restored.get(id) ?? id;
  }

  #columnFor(name: string): string {
    return this.#renamed(name) ?? name;
  }

  /** The row in the table that was written to, whether it lives, stands aside or is deleted. */
  ownRow(): Row | undefined {
    const { engine } = this.#store;
    if (this.#own === undefined) return undefined;
    const values = [...this.#key].map(([name, v]) => [this.#idNow(name), v] as const);
    const key = keyOf(this.#own.schema, new Map(values));
    if (key === null) return undefined;
    engine.flushNow();
    return readRows(engine, this.#own, [key])[0];
  }

  /** Whether the entry has increments that a rebuild has listed, of counters that still exist (CT40). */
  get isAddedByNode(): boolean {
    const { reason, source } = this.#stored;
    const isCounter = ({ column }: Increments): boolean =>
      this.#own?.rules.policies[this.#own.rules.position(column) ?? -1] === "counter";
    return (
      reason === "counter" && source !== null && this.listed.source.increments.every(isCounter)
    );
  }

  /** Looks up, by counter column and actor, how much of that actor's increments the row already includes. */
  counted(): Counted {
    const row = this.listed.action === "add" ? this.ownRow() : undefined;
    return (column, actor) => {
      // The running totals of a restored counter begin anew.
      if (this.#restored.has(column)) return undefined;
      const counter = row?.counters?.[this.#own?.rules.position(column) ?? -1];
      const tally = counter?.tallies.find(({ origin }) => origin.actor === actor);
      if (tally === undefined) return undefined;
      return { upTo: formatHlc(tally.origin.hlc), total: BigInt(tally.total as number | bigint) };
    };
  }

  /** @throws EntryRefusedError */
  checkPlace({ recreated }: LeftOutOptions): void {
    const { action, reason } = this.#stored;
    if (action === "schema") throw refused("it is a schema change; run patina schema apply again");
    if (reason === notConverted && action === "add")
      throw refused(
        "the cluster may have counted a part of these amounts before the counter was dropped; correct the row by hand, and discard the entry",
      );
    if (reason === notConverted)
      throw refused(
        "its values are from before a migration; correct the row by hand, and discard the entry",
      );
    const table = this.#table;
    const present = new Set(allColumnNames(this.#store.engine.db, table).map(foldCase));
    if (present.size === 0) throw refused(`no such table: ${table}`);
    const names = [...this.#key.keys(), ...this.#values.keys()];
    const absent = names.find((name) => !present.has(foldCase(this.#columnFor(name))));
    if (absent !== undefined) throw refused(`no such column: ${table}.${absent}`);
    // Earlier releases listed an increment of a dropped counter as an assignment of its actor's running total.
    const mayBeIncrement =
      reason === schemaChanged && action === "write" && this.#stored.source === null;
    const counter = mayBeIncrement ? names.find((name) => this.#isCounter(name)) : undefined;
    if (counter !== undefined)
      throw refused(
        `the value of ${table}.${counter} may be an increment; correct the row by hand, and discard the entry`,
      );
    const other = names.find((name) => this.#renamed(name) === undefined);
    if (other === undefined || recreated) return;
    const what = this.#own === undefined ? `table ${table}` : `column ${table}.${other}`;
    const now = this.plan === undefined ? "is now local to this node" : "was created again";
    throw refused(
      `${what} was dropped after this write, and ${now}; to write there, add --allow-recreated`,
    );
  }

  /** The SQL that redoes the write, or null if the table already matches. Call `checkPlace` first. @throws EntryRefusedError */
  statement(remaining: Remaining, applied: AppliedWrites, options: LeftOutOptions): Written | null {
    const { action, source } = this.listed;
    const values: NamedValues = new Map();
    for (const [name, value] of this.#values) {
      const amount = remaining.amounts.get(idIn(source, name));
      if (amount !== undefined) values.set(name, integerValue(amount));
      else if (remaining.columns.includes(idIn(source, name))) values.set(name, value);
    }
    const row = this.ownRow();
    const shown = row === undefined ? this.#shownRow(values) : null;
    const exists = row?.alive ?? shown !== null;
    if (action === "delete" && !exists) return null;
    if (!exists && (action === "add" || this.#stored.row === null))
      throw refused(
        `no such row in ${this.#table}, and the entry changes only a part of the row; insert the row and apply the entry again, or discard it`,
      );
    const later =
      row === undefined ? this.#differing(values, shown) : this.#later(values, row, applied);
    if (later !== null && !options.overwrite)
      throw refused(`${later}; to write over that, add --allow-overwrite`);
    const table = quoteName(this.#table);
    const key = [...this.#key.values()];
    if (action === "delete") return [`DELETE FROM ${table} ${this.#where}`, key];
    if (!exists) return this.#insert();
    const sets = [...values.keys()].map((name) => {
      const column = quoteName(this.#columnFor(name));
      if (action === "add") return `${column} = ${column} + ?`;
      return `${column} = ${this.#isCounter(name) ? `${resetFunction}(?)` : "?"}`;
    });
    if (sets.length === 0) return null;
    const update = `UPDATE ${table} SET ${sets.join(", ")} ${this.#where} ${skipUnchangedComment}`;
    return [update, [...values.values(), ...key]];
  }

  get #where(): string {
    const columns = [...this.#key.keys()].map((name) => quoteName(this.#columnFor(name)));
    return `WHERE ${columns.map((column) => `${column} = ?`).join(" AND ")}`;
  }

  #isCounter(name: string): boolean {
    const column = this.plan?.schema.columns.find((one) => one.name === this.#columnFor(name));
    return column?.policy === "counter";
  }

  #insert(): Written {
    // A column that was dropped since matters only if the entry wrote it.
    const present = new Set(allColumnNames(this.#store.engine.db, this.#table));
    const isKept = (name: string): boolean =>
      this.#values.has(name) ||
      this.#key.has(name) ||
      (this.#own === undefined ? present.has(name) : this.#renamed(name) !== undefined);
    const row = [...valuesIn(this.#stored.row ?? "{}")].filter(([name]) => isKept(name));
    const names = row.map(([name]) => quoteName(this.#columnFor(name)));
    const sql = `INSERT INTO ${quoteName(this.#table)} (${names.join(", ")}) VALUES (${names.map(() => "?").join(", ")})`;
    return [sql, row.map(([, value]) => value)];
  }

  /** Reads these columns of the entry's row from a table that was recreated under the same name. @throws EntryRefusedError */
  #shownRow(values: NamedValues): readonly Value[] | null {
    const columns = [...[...values.keys()].map(quoteName), "1"].join(", ");
    const rows = this.#store.engine.db
      .prepare(`SELECT ${columns} FROM ${quoteName(this.#table)} ${this.#where} LIMIT 2`)
      .raw()
      .safeIntegers()
      .all([...this.#key.values()].map(toSqlExact)) as unknown[][];
    if (rows.length > 1)
      throw refused(`several rows of ${this.#table} match its key, which has changed since`);
    return rows[0]?.map(fromSqlExact) ?? null;
  }

  /** Like `#later`, for a recreated table. The entry's writer never saw its rows, so any different value counts as later. */
  #differing(values: NamedValues, shown: readonly Value[] | null): string | null {
    const { action } = this.listed;
    if (shown === null || action === "add") return null;
    const isSame = [...values.values()].every((value, i) => valuesEqual(value, shown[i] ?? null));
    return action === "write" && isSame ? null : `${this.#table} has another row with this key`;
  }

  /** Describes a write to the row that has won against the entry, or would have. */
  #later(values: NamedValues, row: Row, applied: AppliedWrites): string | null {
    const { action, source } = this.listed;
    const { reason } = this.#stored;
    const isAfter = (origins: readonly (Origin | null | undefined)[], timestamp: string): boolean =>
      origins.some((one) => one && applied.firstWritten(formatHlc(one.hlc)) > timestamp);
    const originsAt = (at: number) => [
      row.origins[at],
      // Increments commute, so only a reset or another insert matters to them.
      ...(action === "add" ? [] : (row.counters?.[at]?.tallies ?? []).map(({ origin }) => origin)),
    ];
    const sentinels = slotsOf(row).map(({ sentinel }) => sentinel);
    if (reason === "deleted" || (!row.alive && isAfter(sentinels, source.stamp)))
      return "the row was deleted or replaced";
    if (!row.alive) return null;
    // An undo restores values without their timestamps.
    const undone = "was restored by an undo, and may have been written later";
    if (action === "delete") {
      const all = [...sentinels, ...row.origins.flatMap((_, at) => originsAt(at))];
      if (isAfter(all, source.stamp)) return "the row was written later";
      return this.#restored.size > 0 ? `the row ${undone}` : null;
    }
    for (const [name, value] of values) {
      const [id, column] = [idIn(source, name), this.#columnFor(name)];
      const at = this.#own?.rules.dataColumns.findIndex((one) => one.name === column) ?? -1;
      if (action === "write" && valuesEqual(value, row.values[at] ?? null)) continue;
      if (isAfter(originsAt(at), timestampOf(source, id)))
        return `${this.#table}.${column} was written later`;
      if (action === "write" && this.#restored.has(id)) return `${this.#table}.${column} ${undone}`;
    }
    return null;
  }
}

function refused(why: string): EntryRefusedError {
  return new EntryRefusedError(why);
}
