/**
 * What a census says about generations without a name (CT49). Such a generation does not tell which version inserted it, so no
 * census can end it alone. The node that brings it lists it, and the census of another returning node shows that it was deleted.
 */
import { getOrAdd } from "../base/get-or-add.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { StoreOutline, UnnamedContent } from "../wire/census.ts";
import type { RowChange } from "../wire/changes.ts";
import { encodeKeyText } from "./key.ts";
import { maxCausalLength } from "./prepare.ts";

export class UnnamedCensus {
  readonly #node: StoreOutline;
  readonly #snapshot: StoreOutline;
  /** By the table's id and the text of the key. */
  readonly #differences = new Map<string, Map<string, RowChange>>();

  /** @param parts one for each chunk */
  constructor(parts: readonly UnnamedContent[]) {
    this.#node = joined(parts.map(({ node }) => node));
    this.#snapshot = joined(parts.map(({ snapshot }) => snapshot));
    for (const row of parts.flatMap(({ differences }) => differences)) {
      if (row.causalLength >= maxCausalLength) continue;
      getOrAdd(this.#differences, row.table, () => new Map()).set(encodeKeyText(row.key), row);
    }
  }

  /** The generations that this census's node has brought, and that the node of `other` has had and lacks. */
  endedBy(other: UnnamedCensus, table: string): RowChange[] {
    if (!hasHad(other.#node, this.#node, table)) return [];
    // The other node lists no row that its snapshot has too. If ours has had that row and lacks it, it was deleted there.
    const isUnlistedOver =
      !other.#snapshot.tables.includes(table) || hasHad(this.#snapshot, other.#snapshot, table);
    const theirs = other.#differences.get(table);
    return [...(this.#differences.get(table) ?? [])].flatMap(([keyText, row]) => {
      const listed = theirs?.get(keyText);
      const isOver = listed === undefined ? isUnlistedOver : !isAlive(listed);
      return isAlive(row) && isOver ? row : [];
    });
  }
}

const isAlive = ({ causalLength }: RowChange): boolean => causalLength % 2 === 1;

function hasHad(store: StoreOutline, owner: StoreOutline, table: string): boolean {
  const unseen = VersionSet.of(owner.baseline).without(VersionSet.of(store.applied));
  return store.tables.includes(table) && unseen.count === 0;
}

function joined(parts: readonly StoreOutline[]): StoreOutline {
  return {
    applied: parts.flatMap(({ applied }) => applied),
    baseline: parts.flatMap(({ baseline }) => baseline),
    tables: parts.flatMap(({ tables }) => tables),
  };
}
