/**
 * For a revert, takes back counter increments that this node has made (UN06). `patina_reverted` marks each in the same
 * transaction, so however many operators ask, it happens once.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { hashText } from "../../../../core/base/hash.ts";
import type { Hlc } from "../../../../core/clock/hlc.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { nameOfGeneration } from "../../../../core/crdt/generation.ts";
import { mainGenerationOf } from "../../../../core/crdt/main-generation.ts";
import { type Row, tallyOf } from "../../../../core/crdt/row.ts";
import { generationsOf } from "../../../../core/crdt/slots.ts";
import { integerValue, isInt64, type Value } from "../../../../core/crdt/value.ts";
import { count, sum } from "../../../../core/revert/former-values.ts";
import { timestampAfter } from "../../../../core/revert/row-writes.ts";
import type { Engine } from "../database/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { type ActorsIncrement, RevertRefusedError } from "./jobs.ts";
import type { RevertVersions, RowPart } from "./revert-versions.ts";

/** `cell` is a hash, since a deleted row's key must not stay in the file after a purge. */
const tableSql = `CREATE TABLE IF NOT EXISTS patina_reverted (actor TEXT, version INTEGER, cell INTEGER, at_ms INTEGER NOT NULL,
  PRIMARY KEY (actor, version, cell)) WITHOUT ROWID`;
const isMark = "actor = ? AND version = ? AND cell = ?";

/** A mark outlasts the history of its transaction by this long, for a revert that had already read it. */
const spareMs = 3_600_000;

export interface CountedRow {
  readonly table: TablePlan;
  readonly row: Row;
  /** What to add, by data column. */
  readonly amounts: Map<number, bigint>;
  readonly increments: ActorsIncrement[];
}

export class OwnIncrements {
  readonly #engine: Engine;
  readonly #hasMarks: boolean;
  readonly #rows = new Map<Row, CountedRow>();

  constructor(engine: Engine) {
    this.#engine = engine;
    const exists = "SELECT 1 FROM sqlite_schema WHERE name = 'patina_reverted'";
    this.#hasMarks = engine.statements.get(exists).get() !== undefined;
  }

  get rows(): CountedRow[] {
    return [...this.#rows.values()];
  }

  /** Plans to take back an increment, or to add it again. Does nothing if an earlier revert has already done so. */
  take(table: TablePlan, row: Row, column: number, increment: ActorsIncrement): void {
    const sql = `SELECT 1 FROM patina_reverted WHERE ${isMark}`;
    const isTakenBack =
      this.#hasMarks && this.#engine.statements.get(sql).get(markOf(increment)) !== undefined;
    if (isTakenBack === increment.isUndone) return;
    const counted = getOrAdd(this.#rows, row, () => ({
      table,
      row,
      amounts: new Map(),
      increments: [],
    }));
    const amount = increment.isUndone ? -increment.amount : increment.amount;
    counted.amounts.set(column, (counted.amounts.get(column) ?? 0n) + amount);
    counted.increments.push(increment);
  }

  /** Adds the versions that correct the counters. Call after the rows have been restored. @throws RevertRefusedError */
  write(versions: RevertVersions): void {
    const replaced: Hlc[] = [];
    const parts = this.rows.flatMap(({ table, row, amounts, increments }): RowPart[] => {
      const returned = versions.returned(row);
      const main = mainGenerationOf(generationsOf(row));
      const before = returned?.values ?? row.values;
      const values = before.slice();
      const added = [...amounts].filter(([, amount]) => amount !== 0n).sort(([a], [b]) => a - b);
      const cells = added.map(([i, amount]) => {
        const tally = main === undefined ? null : tallyOf(main, i, this.#engine.actorOf(table));
        const total = count(tally?.total) + amount;
        if (!isInt64(amount) || !isInt64(total)) throw overflow(table, i);
        if (tally !== null) replaced.push(tally.origin.hlc);
        values[i] = sum(before[i] as Value, amount);
        const column = table.columns[i] as string;
        return { column, add: integerValue(amount), total: integerValue(total) };
      });
      if (cells.length === 0) return [];
      const generation = nameOfGeneration(returned?.generation ?? (main as Row));
      const changes = [{ table: table.id, key: row.key, ...generation, cells }];
      const recorded = { key: row.key, before, values };
      return [{ table, row, changes, type: "update", recorded, reverts: increments }];
    });
    versions.add(parts, timestampAfter(replaced));
  }

  /** Updates the marks in `patina_reverted`, and deletes expired ones. Call in the transaction that stores the versions. */
  mark(wallMs: number, historyFromMs: number): void {
    if (this.#rows.size === 0) return;
    const { db, statements } = this.#engine;
    db.exec(tableSql);
    const expired = Math.min(historyFromMs, wallMs) - spareMs;
    statements.get("DELETE FROM patina_reverted WHERE at_ms < ?").run(expired);
    const insert = statements.get("INSERT OR IGNORE INTO patina_reverted VALUES (?, ?, ?, ?)");
    const remove = statements.get(`DELETE FROM patina_reverted WHERE ${isMark}`);
    for (const increment of this.rows.flatMap(({ increments }) => increments)) {
      if (increment.isUndone) insert.run(...markOf(increment), Math.floor(wallMs));
      else remove.run(markOf(increment));
    }
  }
}

function markOf({ actor, version, table, column, key }: ActorsIncrement): unknown[] {
  const { hi, lo } = hashText(JSON.stringify([table, column, encodeKeyText(key)]));
  return [actor, version, (BigInt(hi | 0) << 32n) | BigInt(lo >>> 0)];
}

function overflow({ schema, rules }: TablePlan, column: number): RevertRefusedError {
  return new RevertRefusedError(
    `the amount to take back from counter ${schema.name}.${rules.dataColumns[column]?.name} does not fit in 64 bits`,
    "set it with counter_reset",
  );
}
