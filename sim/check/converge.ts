/**
 * Checks that after healing all live nodes hold the same values, merge metadata (state hash and table digests) and
 * versions. Regional tables are compared within each region.
 */
import { idOf } from "../../core/crdt/schema.ts";
import type { Store } from "../../core/node/store.ts";
import type { SimNode } from "../host/node.ts";
import type { Check, CheckContext } from "../host/check.ts";
import { sortedHoldings } from "./sorted-holdings.ts";
import { type Rows, storedRows } from "./model.ts";
import { heldByAll, regionalProblem } from "./regional.ts";
import { firstDifference } from "./whole-versions.ts";

export class Converge implements Check {
  readonly #context: CheckContext;

  constructor(context: CheckContext) {
    this.#context = context;
  }

  atEnd(): void {
    for (const side of this.#context.sides ?? [this.#context.nodes]) this.#compare(side);
  }

  #compare(side: readonly SimNode[]): void {
    const live = side.filter((node) => node.live && node.store !== null);
    const first = live[0];
    if (first === undefined) return;
    const reference = view(first);
    for (const node of live.slice(1)) {
      const difference = compare(first, reference, node);
      if (difference !== null) this.#context.report("converge", node.n, difference);
    }
    const regional = regionalProblem(live);
    if (regional !== null) this.#context.report("converge", null, regional);
  }
}

interface View {
  readonly hash: string;
  readonly digests: string;
  readonly holdings: string;
  readonly rows: Rows;
}

function view(node: SimNode): View {
  const store = node.store as Store;
  const regional = store.tables.filter((table) => table.regional === true);
  const isRegional = (id: string): boolean => regional.some((table) => idOf(table) === id);
  return {
    hash: store.summary().hash,
    digests: JSON.stringify(store.tableDigests().filter(([id]) => !isRegional(id))),
    holdings: JSON.stringify(sortedHoldings(heldByAll(node))),
    rows: storedRows(
      store.tables.filter((table) => !regional.includes(table)),
      (table) => store.rows(table),
    ),
  };
}

function compare(first: SimNode, reference: View, node: SimNode): string | null {
  const own = view(node);
  const rows = firstDifference(reference.rows, own.rows);
  if (rows !== null) {
    return `differs from ${first.name}: ${rows.replace("the versions held", `the versions of ${first.name}`)}`;
  }
  if (own.hash !== reference.hash) {
    return `shows the same rows as ${first.name} with other metadata: hash ${own.hash}, there ${reference.hash}`;
  }
  if (own.digests !== reference.digests) {
    return `table digests ${own.digests} differ from those of ${first.name}, ${reference.digests}`;
  }
  if (own.holdings !== reference.holdings) {
    return `holds other versions than ${first.name}: ${own.holdings}, there ${reference.holdings}`;
  }
  return null;
}
