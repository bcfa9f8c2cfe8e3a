/**
 * A census lists which of the generations (rows, from insert to delete) that a set of versions inserted are still alive (CT25). It
 * replaces deletes whose keys its actor has already purged. A node that applies it ends all other generations of those versions,
 * whether it has them already or gets them later.
 */
import { KnownVersions } from "../sync/receipts.ts";
import { VersionSet } from "../sync/version-set.ts";
import { decodeCensus, type UnnamedContent } from "../wire/census.ts";
import type { Generation, VersionName } from "../wire/changes.ts";
import { encodeKeyText } from "./key.ts";
import { birthOf, endOf, generationText } from "./generation.ts";
import type { PreparedChange } from "./merge.ts";
import type { Origin } from "./origin.ts";
import { prepareKey } from "./prepare.ts";
import { originsOf, type Row } from "./row.ts";
import { generationsOf } from "./slots.ts";
import type { TableRules } from "./table-rules.ts";
import { UnnamedCensus } from "./unnamed-census.ts";

export class Census {
  readonly versions = new VersionSet();
  readonly #survivors = new Set<string>();
  readonly #unnamed: UnnamedCensus;

  /** @throws WireError */
  constructor(payloads: Iterable<Uint8Array>) {
    const parts: UnnamedContent[] = [];
    for (const payload of payloads) {
      const { versions, survivors, unnamed } = decodeCensus(payload);
      if (unnamed !== undefined) parts.push(unnamed);
      for (const range of versions) this.versions.add(range);
      for (const generation of survivors)
        this.#survivors.add(
          generationText(generation.table, encodeKeyText(generation.key), generation),
        );
    }
    this.#unnamed = new UnnamedCensus(parts);
  }

  /**
   * The deletes of the generations without a name that this census lists, and that `other` ends (CT49). They apply also where the
   * row is missing, so that the tombstone discards its updates.
   */
  deletesBy(other: Census, rules: TableRules): PreparedChange[] {
    return this.#unnamed.endedBy(other.#unnamed, rules.id).flatMap((generation) => {
      const key = prepareKey(rules, generation.key);
      if (typeof key === "string") return [];
      return deleteOf(rules, { key, keyText: encodeKeyText(key) }, generation);
    });
  }

  /** Whether this generation is over. @param table the table's id */
  ends(table: string, keyText: string, generation: Generation): boolean {
    const birth = generation.causalLength % 2 === 1 ? birthOf(generation) : null;
    if (birth === null || !this.versions.has(birth.actor, birth.version)) return false;
    return !this.#survivors.has(generationText(table, keyText, generation));
  }

  /**
   * The deletes that the census implies for this row. An ended generation may have replaced an earlier one that the census does
   * not name, and members must still learn of that. So the tombstone takes the origin (version) of one of its writes, which keeps
   * it.
   * @returns each delete with that origin, which is undefined if every member has those writes
   */
  deletesIn(
    rules: TableRules,
    row: Row,
    stable: VersionSet,
  ): [PreparedChange, Origin | undefined][] {
    const mayBeLacked = (origin: Origin): boolean =>
      origin.version > 0 && !stable.has(origin.actor, origin.version);
    return generationsOf(row)
      .filter((generation) => this.ends(rules.id, row.keyText, generation))
      .map((generation) => [
        deleteOf(rules, row, generation),
        originsOf(generation).find(mayBeLacked),
      ]);
  }

  /**
   * Whether the census may be purged: its versions are stable (applied by all members, CT23), or returning nodes skip them.
   * @param origin the version that carries the census
   */
  isSpent({ actor, version }: VersionName, stable: VersionSet): boolean {
    const known = new KnownVersions(stable);
    const rest = this.versions.without(stable).ranges();
    return stable.has(actor, version) && rest.every((range) => known.hasReceiptFor(range));
  }
}

/** The change that ends one generation of a row. */
export function deleteOf(
  rules: TableRules,
  { key, keyText }: Pick<Row, "key" | "keyText">,
  generation: Generation,
): PreparedChange {
  return { rules, key, keyText, ...endOf(generation), columns: [], values: [], totals: null };
}
