/** Remembers the versions that grants have waited for. What a session has read since the last new one is still current. */
import type { ActorId } from "../base/ids.ts";
import type { Head } from "../wire/migration-messages.ts";

export class Carried {
  readonly #versions = new Map<ActorId, number>();
  #generation = 0;

  /** @param hasAbsentees their last writes may have arrived without being named @returns see `LockOutcome` */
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
