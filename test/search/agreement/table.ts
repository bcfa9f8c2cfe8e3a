/** A node's copy of the replicated table, and the real mirror that writes it. The later write of a row wins. */
import {
  groupKey,
  Mirror,
  type MirrorBatch,
  type MirrorRow,
  parseGroup,
} from "../../../core/agreement/mirror.ts";
import type { Group } from "../../../core/agreement/state.ts";
import type { Random } from "../../../packaging/exports/sim.ts";

export type Rows = Map<string, { readonly time: number; readonly row: MirrorRow | undefined }>;

export const rowOf = (text: string): MirrorRow => ({ value: Buffer.from(text), flags: "0" });

export class Table {
  group: Group | null = null;
  readonly mirror: Mirror = new Mirror(this);
  readonly #rows: Rows = new Map();
  readonly #rng: Random;
  #batch: MirrorBatch | null = null;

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
  write(key: string, row: MirrorRow | undefined): void {
    this.#put(key, (this.#rows.get(key)?.time ?? 0) + 1 + this.#rng.unit(), row);
  }

  /** Ends the mirror's outstanding write, which may fail, and begins the next. */
  tick(): void {
    const batch = this.#batch;
    if (batch !== null && this.#rng.chance(0.9)) {
      for (const [key, row] of batch.rows) this.write(key, row);
      if (batch.group !== null) this.write(groupKey, rowOf(JSON.stringify(batch.group)));
    }
    if (batch !== null) this.mirror.ended(batch);
    this.#batch = this.mirror.next();
  }

  /** Stands in for gossip. A crash loses the writes that the fleet has not got. */
  exchange(fleet: Rows): void {
    for (const [key, own] of this.#rows)
      if (own.time > (fleet.get(key)?.time ?? 0)) fleet.set(key, own);
    for (const [key, { time, row }] of fleet)
      if (time !== this.#rows.get(key)?.time) this.#put(key, time, row);
  }

  #put(key: string, time: number, row: MirrorRow | undefined): void {
    this.#rows.set(key, { time, row });
    if (key === groupKey) this.group = parseGroup(String(row?.value));
    else this.mirror.changed([key]);
  }
}
