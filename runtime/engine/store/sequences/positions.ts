/**
 * Tracks this node's *position* in each SQL sequence: how far it has counted. A position does not go back with a rollback, so it
 * lives in memory, and the file has a bound ahead of it.
 *
 * Setting a sequence back must be undone by a rollback, though. So that begins a new *era* with a position of its own, and the
 * transaction only records which era is current. (These eras are unrelated to those of purges.)
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";

export const positionTableSql =
  "CREATE TABLE IF NOT EXISTS patina_position (id TEXT NOT NULL, era INTEGER NOT NULL, next INTEGER NOT NULL, is_current INTEGER NOT NULL DEFAULT 0, PRIMARY KEY (id, era)) WITHOUT ROWID";

export interface Position {
  readonly id: string;
  readonly era: number;
  /** No lower number is given. */
  next: number;
  /** The bound saved in the file, from which counting resumes after a crash; 0 if it must be written again. */
  saved: number;
}

const selectRows = "SELECT id, era, next, is_current FROM patina_position";
type Row = { id: string; era: number; next: number; is_current: number };

/** The position of an earlier era stays in memory for this many further eras, since a rollback may return to it. */
const erasKept = 1000;

export class Positions {
  readonly #statements: StatementCache;
  readonly #known = new Map<string, Position>();
  /** The positions that the file may lack, each with how far ahead to save it. */
  readonly #unsaved = new Map<Position, number>();
  /** Where the positions stood when a client could last have seen a number. `takeBack` rewinds to here, to reuse later ones. */
  readonly #shown = new Map<Position, number>();
  #lastEra = 0;

  constructor(statements: StatementCache) {
    this.#statements = statements;
  }

  get isUnsaved(): boolean {
    return this.#unsaved.size > 0;
  }

  current(id: string): Position {
    const sql = `${selectRows} WHERE id = ? ORDER BY is_current DESC`;
    return this.#currentAmong(id, this.#statements.get(sql).all(id) as Row[]);
  }

  /** `current` for many sequences, with one query. The result is valid until the next write. */
  reader(): (id: string) => Position {
    const all = this.#statements.get(`${selectRows} ORDER BY is_current DESC`).all() as Row[];
    const rows = Map.groupBy(all, ({ id }) => id);
    return (id) => this.#currentAmong(id, rows.get(id) ?? []);
  }

  #currentAmong(id: string, rows: readonly Row[]): Position {
    for (const { era } of rows) this.#lastEra = Math.max(this.#lastEra, era);
    const row = rows.find(({ era, is_current }) => is_current === 1 || era === 0);
    return this.of(id, row?.era ?? 0, row?.next);
  }

  of(id: string, era: number, saved = 0): Position {
    return getOrAdd(this.#known, `${era} ${id}`, () => ({ id, era, next: saved, saved }));
  }

  newEra(): number {
    return ++this.#lastEra;
  }

  makeCurrent({ id, era, saved }: Position): void {
    this.#statements.get("DELETE FROM patina_position WHERE id = ? AND era <> ?").run(id, era);
    this.#write(id, era, saved);
    this.#statements.get("UPDATE patina_position SET is_current = 1 WHERE id = ?").run(id);
    for (const [key, old] of this.#known)
      if (old.id === id && old.era < era - erasKept) this.#known.delete(key);
  }

  /** @param ahead how many numbers a crash may skip */
  advance(position: Position, next: number, ahead: number): void {
    if (next <= position.next) return;
    if (!this.#shown.has(position)) this.#shown.set(position, position.next);
    position.next = next;
    if (next > position.saved) this.#unsaved.set(position, ahead);
  }

  /** Keeps `takeBack` from undoing what has been given so far. */
  keep(): void {
    if (this.#shown.size > 0) this.#shown.clear();
  }

  takeBack(): void {
    for (const [position, next] of this.#shown) position.next = next;
  }

  /** Writes a new bound for each position that has passed its saved one. Call inside a transaction, after its last statement. */
  save(): void {
    for (const [position, ahead] of this.#unsaved) {
      if (position.next <= position.saved) continue;
      position.saved = position.next + ahead;
      this.#write(position.id, position.era, position.saved);
    }
  }

  committed(): void {
    for (const position of this.#unsaved.keys())
      if (position.next <= position.saved) this.#unsaved.delete(position);
  }

  /** Call after a rollback, which may have undone what `save` wrote. */
  failed(): void {
    for (const position of this.#unsaved.keys()) position.saved = 0;
  }

  /** Call in the last transaction before the file is closed, so that no numbers are skipped. */
  saveExactly(): void {
    for (const { id, era, next, saved } of this.#known.values())
      if (next !== saved) this.#write(id, era, next);
  }

  #write(id: string, era: number, next: number): void {
    const sql =
      "INSERT INTO patina_position (id, era, next) VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET next = excluded.next";
    this.#statements.get(sql).run(id, era, next);
  }
}
