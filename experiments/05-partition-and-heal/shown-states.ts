/** Counts the states that nodes show, and those that never existed, from the rows alone. */
import type { Check } from "../../sim/host/check.ts";
import type { SimNode } from "../../sim/host/node.ts";

export interface Written {
  readonly node: number;
  readonly key: string;
}

export class ShownStates implements Check {
  shown = 0;
  neverExisted = 0;
  readonly #writes: readonly Written[];
  readonly #lastHashes: (string | undefined)[];

  /** @param writes in the order of time; each value begins with its write's index here */
  constructor(writes: readonly Written[], nodes: readonly SimNode[]) {
    this.#writes = writes;
    this.#lastHashes = nodes.map(({ store }) => store?.summary().hash);
  }

  stored({ n, store }: SimNode): void {
    if (store === null) return;
    const { hash } = store.summary();
    if (hash === this.#lastHashes[n]) return;
    this.#lastHashes[n] = hash;
    const rows = new Map<string, number>();
    for (const [key, value] of store.rows("kv"))
      rows.set(key as string, Number.parseInt(value as string));
    this.shown++;
    if (skipsWrite(this.#writes, rows)) this.neverExisted++;
  }
}

/**
 * Whether the rows show a write of some node, but neither an earlier one of that node nor what has overwritten it.
 * The clocks are exact here, so the later write to a key wins.
 * @param rows for each key, the index of the write that it shows
 */
export function skipsWrite(writes: readonly Written[], rows: ReadonlyMap<string, number>): boolean {
  const withGap = new Set<number>();
  for (const [index, { node, key }] of writes.entries()) {
    const shown = rows.get(key) ?? -1;
    if (shown < index) withGap.add(node);
    else if (shown === index && withGap.has(node)) return true;
  }
  return false;
}
