/**
 * A table that gets another key, or a column that is merged another way, begins anew, filled by the node on which that was
 * asked: the maker. What others wrote there before they had heard of it is not in what it filled it with. So the maker
 * keeps all rows as they were, with what decides their merges. Each other node, when it follows, puts rows that it wrote
 * and the maker lacked beside the cluster's schema, where they wait for the maker. It merges them into what it kept, and
 * writes the difference into the new table, or to whatever has taken its place by then.
 */
import type { ActorId } from "../../../core/base/ids.ts";
import type { Row } from "../../../core/crdt/row.ts";
import { exportRow } from "../../../core/crdt/row-exchange.ts";
import { type SchemaStep, stepsIn } from "../../../core/crdt/schema-history.ts";
import { lateKind, type SchemaRow, schemaTable } from "../../../core/crdt/schema-rows.ts";
import { type ColumnSchema, idOf } from "../../../core/crdt/schema.ts";
import { realValue } from "../../../core/crdt/value.ts";
import type { CommitOutcome, Op, RowState } from "../../../core/node/store.ts";
import type { Engine } from "../engine/engine.ts";
import { FormerTable, type LateChange } from "./former-table.ts";
import { quarantinedVersions } from "../merge/quarantine.ts";
import { undoKeptMs } from "./schema-undo.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** So much is put into one row of the cluster's. */
const maxRows = 500;
const maxBytes = 128 * 1024;

/** Commits these, and runs the rest in the same transaction. */
export type Commit = (wallMs: number, ops: readonly Op[], also: () => void) => CommitOutcome;

interface Leaving {
  readonly step: SchemaStep;
  readonly isOwn: boolean;
  /** Of a table that stays, the columns that begin anew; null: the table does. */
  readonly columns: ReadonlySet<string> | null;
}

/** Keys and cells in base 64, as they stand in the cluster's row. */
type Packed = readonly (readonly [key: string, causalLength: number, cells: string])[];

/** Up to which version of each author the rows here have all that was written. */
export function heldWhole(engine: Engine): Record<string, number> {
  const held: Record<string, number> = {};
  for (const { actor, complete } of engine.actors.logs) if (complete > 0) held[actor] = complete;
  for (const { actor, version } of quarantinedVersions(engine))
    held[actor] = Math.min(held[actor] ?? 0, version - 1);
  return held;
}

export class LateRows {
  readonly #engine: Engine;
  readonly #commit: Commit;
  /** By what versions call tables that begin anew in the change that comes into force. */
  #leaving = new Map<string, Leaving>();
  /** There may be something to carry over. */
  #mayCarry = true;
  /** For people: what was carried over since this was last taken. */
  #told: string[] = [];

  constructor(engine: Engine, commit: Commit) {
    this.#engine = engine;
    this.#commit = commit;
  }

  /** Before changes of the schema come into force here. @param isOwn it was asked here */
  expect(steps: readonly SchemaStep[], isOwn: boolean): void {
    for (const step of steps) {
      for (const { from, to, columns } of step.anew) {
        const only = from === to ? new Set(columns.map(([column]) => column)) : null;
        this.#leaving.set(from, { step, isOwn, columns: only });
      }
    }
  }

  /** They are, or are not. */
  settled(): void {
    this.#leaving.clear();
    this.#mayCarry = true;
  }

  /** Rows of a table as it was, within the transaction that takes it away. */
  take(plan: TablePlan, rows: readonly Row[]): void {
    const leaving = this.#leaving.get(plan.id);
    if (leaving === undefined) return;
    const { step, isOwn } = leaving;
    const { rules } = plan;
    if (isOwn) {
      FormerTable.keep(this.#engine, step, plan, rows);
      return;
    }
    const late = rows.filter((row) => this.#isLate(row, plan, leaving));
    if (late.length === 0) return;
    const { db } = this.#engine;
    db.exec(
      "CREATE TABLE IF NOT EXISTS patina_late (n INTEGER PRIMARY KEY, change TEXT NOT NULL, id TEXT NOT NULL, key BLOB NOT NULL, life INTEGER NOT NULL, cells BLOB NOT NULL)",
    );
    const insert = db.prepare(
      "INSERT INTO patina_late (change, id, key, life, cells) VALUES (?, ?, ?, ?, ?)",
    );
    for (const row of late) {
      const { table, key, causalLength, cells } = exportRow(rules, row);
      insert.run(step.id, table, key, causalLength, cells);
    }
  }

  /** This node wrote some of it, and the maker had not heard of that. */
  #isLate(row: Row, { rules }: TablePlan, { step, columns }: Leaving): boolean {
    const { actor: own } = this.#engine.identity;
    const known = step.held[own] ?? 0;
    const isLate = (origin: { readonly actor: ActorId; readonly version: number } | null) =>
      origin !== null && origin.actor === own && origin.version > known;
    if (columns === null && isLate(row.sentinel)) return true;
    return row.origins.some((origin, i) => {
      if (columns !== null && !columns.has(idOf(rules.dataColumns[i] as ColumnSchema)))
        return false;
      const tallies = row.counters?.[i]?.tallies ?? [];
      return isLate(origin) || tallies.some((tally) => isLate(tally.origin));
    });
  }

  /** Between two transactions: puts what is late where the maker finds it, and does as the maker what there is to do. */
  *carry(wallMs: number, rows: () => readonly SchemaRow[]): Generator<CommitOutcome> {
    if (!this.#mayCarry) return;
    this.#mayCarry = false;
    for (const outcome of this.#handOver(wallMs)) {
      if (outcome.type === "failed") {
        // The disk may be full: again after the next change.
        this.#mayCarry = true;
        return;
      }
      yield outcome;
    }
    const { db, plans } = this.#engine;
    if (!plans.has(schemaTable) || !isTable(db, "patina_former")) return;
    this.#mayCarry = yield* this.#takeOver(wallMs, stepsIn(rows()));
  }

  *#handOver(wallMs: number): Generator<CommitOutcome> {
    const { db, own, identity } = this.#engine;
    if (!isTable(db, "patina_late")) return;
    const next = db.prepare(
      `SELECT n, change, id, key, life, cells FROM patina_late WHERE (change, id) = (SELECT change, id FROM patina_late ORDER BY n LIMIT 1) ORDER BY n LIMIT ${maxRows}`,
    );
    for (;;) {
      const found = next.all() as (Omit<RowState, "table" | "causalLength"> & {
        readonly n: number;
        readonly change: string;
        readonly id: string;
        readonly life: number;
      })[];
      const [first] = found;
      if (first === undefined) return;
      let bytes = 0;
      const taken = found.filter(({ key, cells }, i) => {
        bytes += key.length + cells.length;
        return i === 0 || bytes <= maxBytes;
      });
      const packed: Packed = taken.map(({ key, life, cells }) => [
        toText(key),
        life,
        toText(cells),
      ]);
      const key = { kind: lateKind, owner: first.change, id: `${identity.actor}/${own.head + 1}` };
      const told = { name: first.id, sql: JSON.stringify(packed), place: realValue(taken.length) };
      const remove = db.prepare("DELETE FROM patina_late WHERE n = ?");
      yield this.#commit(wallMs, [["insert", schemaTable, { ...key, ...told }]], () => {
        for (const { n } of taken) remove.run(n);
      });
      this.#told.push(
        `${first.id}: sent ${countRows(taken.length)} to the node on which it began anew, written here before that was known`,
      );
    }
  }

  /** @returns whether some of it has to wait for what its authors wrote before. */
  *#takeOver(wallMs: number, steps: readonly SchemaStep[]): Generator<CommitOutcome, boolean> {
    let waits = false;
    for (const { owner, id, name, sql } of waitingRows(this.#engine)) {
      const former = FormerTable.find(this.#engine, owner, name);
      if (former === null) continue;
      const [author, version] = id.split("/");
      if ((this.#engine.actors.find(author as ActorId)?.complete ?? 0) < Number(version)) {
        waits = true;
        continue;
      }
      const states = (JSON.parse(sql) as Packed).map(([key, causalLength, cells]): RowState => {
        return { table: name, key: fromText(key), causalLength, cells: fromText(cells) };
      });
      const target = former.targetIn(steps);
      const changes = former.changesOf(states, target);
      const mark: Op = ["update", schemaTable, { kind: lateKind, owner, id }, { sql: "", gone: 1 }];
      const left = yield* this.#write(wallMs, changes, mark);
      if (left === null) return true;
      if (target === null) continue;
      const lacking = left === 0 ? "" : `; ${left} had no place: look for equal UNIQUE values`;
      this.#told.push(
        `${target.table.name}: took over ${countRows(changes.length - left)} that another node had written before it heard of the change${lacking}`,
      );
    }
    return waits;
  }

  /** @returns how many rows had no place; null: it has to be tried again. */
  *#write(
    wallMs: number,
    changes: readonly LateChange[],
    mark: Op,
  ): Generator<CommitOutcome, number | null> {
    const all = this.#commit(wallMs, [...changes.flatMap(({ ops }) => ops), mark], () => {
      for (const { keep } of changes) keep();
    });
    if (all.type === "committed") {
      yield all;
      return 0;
    }
    // One that has no place holds up no other; it may get one when another is where it belongs.
    let left = changes;
    for (let before = Infinity; left.length < before; ) {
      before = left.length;
      const next: LateChange[] = [];
      for (const change of left) {
        const one = this.#commit(wallMs, change.ops, change.keep);
        if (one.type === "committed") yield one;
        else if (isAboutRows(one)) next.push(change);
        else return null;
      }
      left = next;
    }
    const marked = this.#commit(wallMs, [mark], () => {});
    yield marked;
    return marked.type === "failed" ? null : left.length;
  }

  takeTold(): readonly string[] {
    const told = this.#told;
    if (told.length > 0) this.#told = [];
    return told;
  }

  /** For people: what waits for its maker, a line for each table. */
  waiting(): readonly string[] {
    if (!this.#engine.plans.has(schemaTable)) return [];
    const counts = new Map<string, number>();
    for (const { name, place } of waitingRows(this.#engine))
      counts.set(name, (counts.get(name) ?? 0) + place);
    return [...counts].map(([table, count]) => {
      return `${table}: ${countRows(count)} written before its new key was known everywhere, to be taken over by the node on which that was applied`;
    });
  }

  /** Gives back the room of what is too old to be written to any more. */
  forgetOld(wallMs: number, steps: () => readonly SchemaStep[]): void {
    const engine = this.#engine;
    if (!isTable(engine.db, "patina_former")) return;
    const young = steps().filter(({ atMs }) => wallMs - atMs <= undoKeptMs);
    engine.inTransaction(() => FormerTable.forgetBut(engine, new Set(young.map(({ id }) => id))));
  }
}

interface WaitingRow {
  readonly owner: string;
  readonly id: string;
  readonly name: string;
  readonly sql: string;
  readonly place: number;
}

function waitingRows({ db }: Engine): readonly WaitingRow[] {
  const all = `SELECT owner, id, name, sql, place FROM ${schemaTable} WHERE kind = ? AND name IS NOT NULL AND sql <> '' AND NOT gone ORDER BY owner, id`;
  return db.prepare(all).all(lateKind) as WaitingRow[];
}

function countRows(count: number): string {
  return `${count} ${count === 1 ? "row" : "rows"}`;
}

function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}

function fromText(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, "base64"));
}

/** The transaction failed for one of its rows, and not for the disk. */
export function isAboutRows(outcome: CommitOutcome): boolean {
  return (
    outcome.type === "failed" && /^SQLITE_(CONSTRAINT|MISMATCH|RANGE|ERROR)/.test(outcome.code)
  );
}
