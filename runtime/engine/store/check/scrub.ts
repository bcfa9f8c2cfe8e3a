/**
 * Scans the log of versions for undetected damage, a little at a time. Checks that every version still referenced exists and that
 * its content is intact. Table contents need no scrub: they are compared with peers by digest. Changes nothing.
 */
import {
  CorruptionError,
  findingOf,
  InconsistencyError,
} from "../../../base/sqlite/store-error.ts";
import type { Engine } from "../database/engine.ts";
import { noteFailedChecksum } from "../file/damage-note.ts";

/** The limit on messages per pass; more would add nothing. */
const maxReported = 20;

type LogRow = readonly [id: number, actor: number, version: number, count: number];

export class Scrub {
  readonly #engine: Engine;
  #pass: Generator<undefined, void> | null = null;
  #messages: string[] = [];
  /** The number of damaged or missing items found by the current pass, or by the last one if none is running. */
  damage = 0;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /**
   * Continues the pass, or starts one, for about `budgetMs`. A step is one chunk or pack (of many small versions), so it overruns
   * by a few milliseconds at most.
   * @returns whether the pass is done
   */
  run(budgetMs: number): boolean {
    const untilMs = performance.now() + budgetMs;
    if (this.#pass === null) {
      this.damage = 0;
      this.#pass = this.#walk();
    }
    do {
      if (this.#pass.next().done !== true) continue;
      this.#pass = null;
      return true;
    } while (performance.now() < untilMs);
    return false;
  }

  /** Returns the problems found since the last call, one line each. */
  takeTold(): readonly string[] {
    return this.#messages.splice(0);
  }

  /** No read stays open across a yield, because versions are added and removed between steps. */
  *#walk(): Generator<undefined, void> {
    let packed = 0;
    for (let block = -1; ; ) {
      const counted = this.#try(() => this.#engine.live.blockAfter(block));
      // If the reference counts themselves are damaged, the pass cannot continue.
      if (counted === undefined || counted === null) return;
      block = counted.block;
      const { ids } = counted;
      const [first, last] = [ids[0], ids[ids.length - 1]];
      if (first === undefined || last === undefined) continue;
      const rows = this.#rows(first, last);
      const packs = this.#engine.packs.packsOver(first, last);
      this.#checkMissing(ids, rows, packs);
      yield;
      for (const pack of packs) {
        if (pack <= packed) continue;
        packed = pack;
        this.#try(() => this.#engine.packs.checkContent(pack));
        yield;
      }
      for (const row of rows) yield* this.#checkRow(row);
    }
  }

  #rows(first: number, last: number): readonly LogRow[] {
    return this.#engine.db
      .prepare("SELECT id, actor, version, count FROM patina_log WHERE id BETWEEN ? AND ?")
      .raw()
      .all(first, last) as LogRow[];
  }

  #checkMissing(ids: readonly number[], rows: readonly LogRow[], packs: readonly number[]): void {
    const stripped = this.#try(() => this.#engine.timestamps.idsOver(ids[0] ?? 0, ids.at(-1) ?? 0));
    if (stripped === undefined) return;
    const there = new Set([...rows.map(([id]) => id), ...stripped]);
    for (const pack of packs) {
      const listed = this.#try(() => this.#engine.packs.idsIn(pack));
      // The pack is unreadable, so the missing ids cannot be determined.
      if (listed === undefined) return;
      for (const id of listed) there.add(id);
    }
    for (const id of ids) {
      if (!there.has(id)) this.#report(`log row ${id} is missing, but table rows refer to it`);
    }
  }

  *#checkRow([id, actor, version, count]: LogRow): Generator<undefined, void> {
    const exists = this.#engine.db.prepare(
      "SELECT ms, counter FROM patina_log WHERE id = ? AND version > 0",
    );
    const owner = this.#engine.actors.idOf(actor);
    for (let index = 0; index < count; index++) {
      const row = exists.get(id) as { readonly ms: number; readonly counter: number } | undefined;
      if (row === undefined) return;
      const logged = { id, version, hlc: row, count };
      const done = this.#try(() =>
        this.#engine.log.chunk({ n: actor, actor: owner }, logged, index),
      );
      if (done === undefined) return;
      yield;
    }
  }

  /**
   * Runs one read of the scan. Returns undefined if it finds damage. Damaged SQLite pages still stop all work, as
   * everywhere else.
   */
  #try<T>(look: () => T): T | undefined {
    try {
      return look();
    } catch (error) {
      if (!(error instanceof CorruptionError || error instanceof InconsistencyError)) throw error;
      if (error instanceof CorruptionError) noteFailedChecksum(this.#engine.db.name, error.message);
      this.#report(findingOf(error));
      return undefined;
    }
  }

  #report(what: string): void {
    this.damage++;
    if (this.damage <= maxReported) this.#messages.push(what);
  }
}
