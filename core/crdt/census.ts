/**
 * A census says which of the lives that were born in some versions are still alive (CT25). It stands for deletes whose
 * keys its actor has purged. A node that applies it ends all other lives of those versions, whether it has them already
 * or gets them later.
 */
import { KnownVersions } from "../sync/receipts.ts";
import { VersionSet } from "../sync/version-set.ts";
import { decodeCensus } from "../wire/census.ts";
import type { Life, VersionName } from "../wire/changes.ts";
import { encodeKeyText } from "./key.ts";
import { birthOf, endOf, lifeText } from "./life.ts";
import type { PreparedChange } from "./merge.ts";
import type { Origin } from "./origin.ts";
import { originsOf, type Row } from "./row.ts";
import { livesOf } from "./slots.ts";
import type { TableRules } from "./table-rules.ts";

export class Census {
  readonly versions = new VersionSet();
  readonly #survivors = new Set<string>();

  /** @throws WireError */
  constructor(payloads: Iterable<Uint8Array>) {
    for (const payload of payloads) {
      const { versions, survivors } = decodeCensus(payload);
      for (const range of versions) this.versions.add(range);
      for (const life of survivors)
        this.#survivors.add(lifeText(life.table, encodeKeyText(life.key), life));
    }
  }

  /** Whether this life is over. @param table the table's id */
  ends(table: string, keyText: string, life: Life): boolean {
    const birth = life.causalLength % 2 === 1 ? birthOf(life) : null;
    if (birth === null || !this.versions.has(birth.actor, birth.version)) return false;
    return !this.#survivors.has(lifeText(table, keyText, life));
  }

  /**
   * The deletes that the census stands for in this row. A life may have replaced an earlier one, which the census does not
   * name. So its tombstone takes the origin of one of its writes, and keeps that version for the members that lack it.
   * @returns with each delete that origin; undefined if every member has those writes
   */
  deletesIn(
    rules: TableRules,
    row: Row,
    stable: VersionSet,
  ): [PreparedChange, Origin | undefined][] {
    const mayBeLacked = (origin: Origin): boolean =>
      origin.version > 0 && !stable.has(origin.actor, origin.version);
    return livesOf(row)
      .filter((life) => this.ends(rules.id, row.keyText, life))
      .map((life) => [deleteOf(rules, row, life), originsOf(life).find(mayBeLacked)]);
  }

  /**
   * Whether a store may forget the census, since CT23 now drops what it would, or returning nodes skip its versions.
   * @param origin its own version
   */
  isSpent({ actor, version }: VersionName, stable: VersionSet): boolean {
    const known = new KnownVersions(stable);
    const rest = this.versions.without(stable).ranges();
    return stable.has(actor, version) && rest.every((range) => known.hasReceiptFor(range));
  }
}

/** The change that ends one life of a row. */
export function deleteOf(rules: TableRules, { key, keyText }: Row, life: Life): PreparedChange {
  return { rules, key, keyText, ...endOf(life), columns: [], values: [], totals: null };
}
