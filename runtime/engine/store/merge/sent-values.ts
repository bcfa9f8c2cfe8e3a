/**
 * Reads from the log the values that actors originally wrote. A column of another type may have stored a converted
 * value, and every node must get the same result when the type changes again.
 */
import { encodeKeyText, normaliseKey } from "../../../../core/crdt/key.ts";
import type { Origin } from "../../../../core/crdt/origin.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { decodeChanges, type RowChange } from "../../../../core/wire/changes.ts";
import type { Engine } from "../database/engine.ts";
import { LogOrigin } from "../log/log-origin.ts";

/** One decoded chunk of a version. Rows are requested in the order in which versions list them. */
interface Page {
  readonly index: number;
  readonly count: number;
  readonly rows: ReadonlyMap<string, RowChange>;
}

const none: Page = { index: 0, count: 0, rows: new Map() };

export class SentValues {
  readonly #engine: Engine;
  readonly #rules: TableRules;
  readonly #pages = new Map<number, Page>();
  /** The chunk that was read last, for versions with several. Without it, an evicted version would be read from its start. */
  readonly #positions = new Map<number, number>();

  /** @param rules the merge rules of the table whose rows are requested in key order */
  constructor(engine: Engine, rules: TableRules) {
    this.#engine = engine;
    this.#rules = rules;
  }

  /** The value that `origin` wrote to this cell; undefined if the log no longer has it. */
  of(origin: Origin, keyText: string, column: string): Value | undefined {
    if (!(origin instanceof LogOrigin) || origin.version === 0) return undefined;
    // Nodes drop the content of stable versions at different times. So that all agree, none reads it once the purge has begun.
    const { purges } = this.#engine;
    if (purges.collection.erases === true && purges.isStable(origin)) return undefined;
    let page =
      this.#pages.get(origin.id) ?? this.#read(origin, this.#positions.get(origin.id) ?? 0);
    for (let left = page.count; left > 0; left--) {
      const row = page.rows.get(keyText);
      if (row !== undefined) {
        const cell = row.cells.find((one) => one.column === column);
        return cell !== undefined && "value" in cell ? cell.value : undefined;
      }
      if (page.count > 1) page = this.#read(origin, (page.index + 1) % page.count);
    }
    return undefined;
  }

  #read(origin: LogOrigin, index: number): Page {
    const { log, packs, actors } = this.#engine;
    const { id, version, hlc, actor } = origin;
    const actorLog = actors.find(actor);
    const count = packs.find(id) === null ? log.countOf(id) : 1;
    let page = none;
    if (actorLog !== undefined && count > 0) {
      const { payload } = log.chunk(actorLog, { id, version, hlc, count }, index);
      page = { index, count, rows: this.#rowsOf(decodeChanges(payload, origin)) };
    }
    if (this.#pages.size >= this.#engine.thresholds.cachedChunks) this.#pages.clear();
    this.#pages.set(id, page);
    if (count > 1) this.#positions.set(id, index);
    return page;
  }

  #rowsOf(changes: readonly RowChange[]): ReadonlyMap<string, RowChange> {
    const { id, keyAffinities } = this.#rules;
    const rows = new Map<string, RowChange>();
    for (const change of changes) {
      // An insert may send its increments as a second change of the row.
      if (change.table !== id || change.cells.every((cell) => "add" in cell)) continue;
      const key = change.key.map((value, i) => {
        return normaliseKey(value, keyAffinities[i] as TableRules["keyAffinities"][number]);
      });
      rows.set(encodeKeyText(key), change);
    }
    return rows;
  }
}
