/**
 * A migration overwrites the timestamps of the cells that it converts. So it records when the most recent cells were written. From
 * that, an absent member can tell that its own write had already lost to a later one.
 */
import { hashText } from "../../../../../core/base/hash.ts";
import { Row } from "../../../../../core/crdt/row.ts";
import { type ColumnSchema, idOf } from "../../../../../core/crdt/schema.ts";
import { rowNameOf } from "../../../../../core/rejoin/unseen-rows.ts";
import { decodeChanges, type RowChange } from "../../../../../core/wire/changes.ts";
import { unpackCell } from "../../clocks/clock-cell.ts";
import type { Engine } from "../../database/engine.ts";
import type { ActorLog } from "../../log/actor-table.ts";
import type { LoggedVersion } from "../../log/version-log.ts";
import { allRows } from "../../merge/key-range.ts";
import type { TablePlan } from "../../tables/table-plan.ts";

/** Overflow policy: beyond either of these limits, older cells are not recorded, and so lose to a late write. */
const maxCells = 5000;
const maxReadBytes = 4 * 1024 * 1024;

export function cellName(row: Pick<RowChange, "table" | "key">, column: string): string {
  const { hi, lo } = hashText(`${rowNameOf(row)} ${column}`);
  return `${(hi >>> 0).toString(36)}.${(lo >>> 0).toString(36)}`;
}

/** Collects those times for one migration: from the log, or from row clocks if a purge has dropped a version's content. */
export class RecentCells {
  readonly #engine: Engine;
  /** The last version of this node before the migration. */
  readonly #formerHead: number;
  /** From the clocks, by table. */
  readonly #stable = new Map<string, LatestCells>();

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#formerHead = engine.own.head;
  }

  /** Runs a commit of the migration, and notes the clocks that it replaces. */
  watch<T>(commit: () => T): T {
    const engine = this.#engine;
    engine.onReplacedClock = (plan, key, cell) => {
      const row = new Row(plan.rules, "", key);
      unpackCell(plan, cell, row, engine.origins);
      this.#note(plan, row);
    };
    try {
      return commit();
    } finally {
      engine.onReplacedClock = null;
    }
  }

  /** When the cells of these tables were last written, by `cellName`. */
  of(tables: ReadonlySet<string>): Record<string, number> {
    const engine = this.#engine;
    const latest = new LatestCells();
    for (const [change, ms] of latestChanges(engine, this.#formerHead)) {
      if (latest.size >= maxCells) return latest.record();
      for (const { column } of tables.has(change.table) ? change.cells : [])
        latest.add(cellName(change, column), ms);
    }
    if (!engine.purges.any) return latest.record();
    engine.flushNow();
    for (const id of tables) {
      const plan = engine.byId.get(id);
      if (plan !== undefined) this.#noteAll(plan);
      for (const [name, ms] of Object.entries(this.#stable.get(id)?.record() ?? {}))
        latest.add(name, ms);
    }
    return latest.record();
  }

  #noteAll(plan: TablePlan): void {
    for (const rows of allRows(this.#engine, plan, false))
      for (const row of rows) this.#note(plan, row);
  }

  #note({ id, rules }: TablePlan, row: Row): void {
    const latest = this.#stable.get(id) ?? new LatestCells();
    this.#stable.set(id, latest);
    for (const [at, origin] of row.origins.entries()) {
      if (origin === null || origin.hlc.ms < latest.leastMs) continue;
      if (!this.#engine.purges.isStable(origin)) continue;
      const column = idOf(rules.dataColumns[at] as ColumnSchema);
      latest.add(cellName({ table: id, key: row.key }, column), origin.hlc.ms);
    }
  }
}

/** The `maxCells` cells that were written last, of any number. */
class LatestCells {
  #writtenMs = new Map<string, number>();
  /** A cell written before this time cannot be among the latest. */
  leastMs = 0;

  get size(): number {
    return this.#writtenMs.size;
  }

  add(name: string, ms: number): void {
    this.#writtenMs.set(name, Math.max(ms, this.#writtenMs.get(name) ?? 0));
    if (this.size >= 2 * maxCells) this.#trim();
  }

  record(): Record<string, number> {
    if (this.size > maxCells) this.#trim();
    return Object.fromEntries(this.#writtenMs);
  }

  #trim(): void {
    const kept = [...this.#writtenMs].sort(([, a], [, b]) => b - a).slice(0, maxCells);
    this.#writtenMs = new Map(kept);
    this.leastMs = 1 + (kept.at(-1)?.[1] ?? 0);
  }
}

/** Yields the changes in the log, newest first, each with the time of its version. */
function* latestChanges(
  { actors, log, own }: Engine,
  upTo: number,
): Generator<[RowChange, number]> {
  /** The next version of each actor, in the order of the log. */
  const queue: [ActorLog, LoggedVersion][] = [];
  const enqueue = (actor: ActorLog, version: number): void => {
    const logged = log.highest(actor.n, 1, version);
    if (logged === null) return;
    queue.splice(queue.findLastIndex(([, { id }]) => id < logged.id) + 1, 0, [actor, logged]);
  };
  for (const actor of actors.logs) enqueue(actor, actor === own ? upTo : actor.head);
  let bytes = 0;
  for (let next = queue.pop(); next !== undefined && bytes < maxReadBytes; next = queue.pop()) {
    const [actor, logged] = next;
    for (let index = 0; index < logged.count && bytes < maxReadBytes; index++) {
      const chunk = log.chunk(actor, logged, index);
      bytes += chunk.payload.length;
      for (const change of decodeChanges(chunk.payload, chunk)) yield [change, logged.hlc.ms];
    }
    enqueue(actor, logged.version - 1);
  }
}
