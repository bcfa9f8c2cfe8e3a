/** A node's copy of the replicated table, and the real mirror that writes it. The later write of a row wins. */
import { groupKey, type MirrorRow } from "../../../core/agreement/checkpoint.ts";
import { Mirror, type MirrorBatch, parseGroup } from "../../../core/agreement/mirror.ts";
import { chooseSource } from "../../../core/agreement/recovery.ts";
import type { Group } from "../../../core/agreement/state.ts";
import type { Random } from "../../../packaging/exports/sim.ts";

/** The rows of one transaction have the same `version`, a random number below 1. */
type Cell = {
  readonly time: number;
  readonly version: number;
  readonly row: MirrorRow | undefined;
};
export type Rows = Map<string, Cell>;

export const rowOf = (text: string): MirrorRow => ({ value: Buffer.from(text), flags: "0" });

export class Table {
  group: Group | null = null;
  readonly mirror: Mirror = new Mirror(this);
  readonly #rows: Rows = new Map();
  readonly #rng: Random;
  #batch: MirrorBatch | null = null;
  /** Whether a row has changed since the batch was made. */
  #hasChanged = false;

  constructor(rng: Random) {
    this.#rng = rng;
  }

  keys(): string[] {
    return [...this.#rows.keys()].filter((key) => this.get(key) !== undefined);
  }

  get(key: string): MirrorRow | undefined {
    return this.#rows.get(key)?.row;
  }

  /** Of two writes that have not seen each other, either may win. */
  write(key: string, row: MirrorRow | undefined, version = this.#rng.unit()): void {
    this.#put(key, { time: (this.#rows.get(key)?.time ?? 0) + 1 + version, version, row });
  }

  backup(): Rows {
    return new Map(this.#rows);
  }

  clear(): void {
    this.#rows.clear();
    this.group = null;
  }

  /** Ends the mirror's outstanding write, which may fail, and begins the next. */
  tick(): void {
    const batch = this.#batch;
    if (batch !== null && this.#rng.chance(0.9)) {
      const [version, isAlone] = [this.#rng.unit(), !this.#hasChanged];
      for (const [key, row] of batch.rows) this.write(key, row, version);
      if (batch.group !== null) this.write(groupKey, rowOf(JSON.stringify(batch.group)), version);
      if (isAlone && chooseSource(this.group as Group, [], this).is !== "mirror")
        throw new Error("a write of the mirror leaves a state that cannot be recovered");
    }
    if (batch !== null) this.mirror.ended(batch);
    this.#batch = this.mirror.next();
    this.#hasChanged = false;
  }

  /** Stands in for gossip, in which transactions overtake each other. A crash loses the writes that the fleet has not got. */
  exchange(fleet: Rows): void {
    const share = this.#rng.pick([0.7, 1, 1]);
    const wins = (cell: Cell, other: Cell | undefined) =>
      cell.version < share && cell.time > (other?.time ?? 0);
    for (const [key, cell] of this.#rows) if (wins(cell, fleet.get(key))) fleet.set(key, cell);
    for (const [key, cell] of fleet) if (wins(cell, this.#rows.get(key))) this.#put(key, cell);
  }

  #put(key: string, cell: Cell): void {
    this.#hasChanged = true;
    this.#rows.set(key, cell);
    if (key === groupKey) this.group = parseGroup(String(cell.row?.value));
    else this.mirror.changed([key]);
  }
}
