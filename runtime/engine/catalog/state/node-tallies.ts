/** Caches a figure, such as a count of instances, for each node in the catalog. It is read again only after that node changes. */
import { TimeSlice } from "../../../base/process/time-slice.ts";
import type { CatalogChange, CatalogState } from "./catalog-state.ts";

export class NodeTallies<Tally> {
  readonly #state: CatalogState;
  readonly #read: (node: string) => Tally | null;
  readonly #tallies = new Map<string, Tally>();
  /** Null if any node may have changed. */
  #stale: Set<string> | null = null;
  #reading: Promise<void> | null = null;

  /** @param read is called within a snapshot, and gives null for a node that does not count */
  constructor(state: CatalogState, read: (node: string) => Tally | null) {
    this.#state = state;
    this.#read = read;
    state.onChange((change) => this.#changed(change));
  }

  /** By node, as of the last `update`. */
  get tallies(): ReadonlyMap<string, Tally> {
    return this.#tallies;
  }

  /** Resolves when the tallies have all changes so far. If the tables cannot be read, they stay as they are. */
  async update(): Promise<void> {
    while (this.#reading !== null) await this.#reading;
    this.#reading = this.#readStale()
      .catch(() => void (this.#stale = null))
      .finally(() => (this.#reading = null));
    await this.#reading;
  }

  #changed({ isWhole, nodes, instances }: CatalogChange): void {
    if (isWhole) this.#stale = null;
    for (const node of [...nodes, ...instances.keys()]) this.#stale?.add(node);
  }

  async #readStale(): Promise<void> {
    const { reader } = this.#state.file;
    const stale =
      this.#stale ??
      new Set([...this.#tallies.keys(), ...reader.snapshot(() => reader.nodeNames())]);
    this.#stale = new Set();
    const slice = new TimeSlice();
    for (const node of stale) {
      const tally = reader.snapshot(() => this.#read(node));
      if (tally === null) this.#tallies.delete(node);
      else this.#tallies.set(node, tally);
      if (slice.isOver) await slice.next();
    }
  }
}
