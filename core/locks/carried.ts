/**
 * Remembers the versions that grants of locks have waited for. A session's reads are still current until a grant brings a new one.
 */
import type { ActorId } from "../base/ids.ts";
import type { Head } from "../wire/migration-messages.ts";

export class Carried {
  readonly #versions = new Map<ActorId, number>();
  #generation = 0;

  /**
   * Records the versions that a grant waited for, and returns a counter that rises if any is new. @param hasAbsentees whether
   * members were absent, whose last writes may have arrived unannounced
   */
  add(heads: Iterable<Head>, hasAbsentees: boolean): number {
    let isNew = hasAbsentees;
    for (const { actor, version } of heads) {
      if (version <= (this.#versions.get(actor) ?? 0)) continue;
      this.#versions.set(actor, version);
      isNew = true;
    }
    return isNew ? ++this.#generation : this.#generation;
  }
}
