/** The log rows of the versions that every member has (`database/collected.ts`). A clock names its writer only by log id. */
import { type Interval, IntervalSet } from "../../../../core/base/interval-set.ts";
import type { Engine } from "../database/engine.ts";
import type { ActorLog } from "../log/actor-table.ts";

export class StableIds {
  /** The log id just before the first version that is not stable. */
  readonly unbrokenTo: number;
  /** Stable versions that arrived after that one, as a large delete does that has set off the round. */
  readonly #later: IntervalSet;
  /** Stamps that came by repair. Their versions are unknown, so they may not be stable. */
  readonly #unknown: ReadonlySet<unknown>;

  /** @param isRegional whether to look at the authors of regional tables, or at the others */
  constructor(engine: Engine, isRegional: boolean) {
    const { actors, db, region } = engine;
    const logs = [...actors.logs].filter(({ actor }) => region.has(actor) === isRegional);
    this.unbrokenTo = beforeUnstable(engine, logs);
    const later = [...stableAfter(engine, logs, this.unbrokenTo)];
    this.#later = IntervalSet.of(later.sort(([a], [b]) => a - b));
    const stamps = db.prepare("SELECT id FROM patina_log WHERE version = 0").pluck().all();
    this.#unknown = new Set(stamps);
  }

  has(id: number): boolean {
    return id > 0 && (id <= this.unbrokenTo || this.#later.has(id)) && !this.#unknown.has(id);
  }
}

function beforeUnstable({ collected, lastId, db }: Engine, logs: readonly ActorLog[]): number {
  const firstOf = db
    .prepare(
      "SELECT min(id + max(0, ? - version)) FROM patina_run WHERE actor = ? AND version <= ? AND version + count > ?",
    )
    .pluck();
  let last = lastId;
  for (const { n, actor, held } of logs) {
    for (const [from, to] of collected.purged.stable.lacking(actor, held)) {
      const id = firstOf.get(from, n, to, from) as number | null;
      if (id !== null) last = Math.min(last, id - 1);
    }
  }
  return last;
}

/** An author's versions are logged in order, so it is enough to go back from the first that is not stable. */
function* stableAfter(
  { collected, db }: Engine,
  logs: readonly ActorLog[],
  afterId: number,
): Generator<Interval> {
  const runsBefore = db
    .prepare<[number, number], [number, number, number]>(
      "SELECT version, id, count FROM patina_run WHERE actor = ? AND version < ? ORDER BY version DESC",
    )
    .raw();
  for (const { n, actor, held, head } of logs) {
    const unstable = collected.purged.stable.lacking(actor, held)[0]?.[0] ?? head + 1;
    for (const [version, id, count] of runsBefore.iterate(n, unstable)) {
      const last = id + Math.min(count, unstable - version) - 1;
      if (last <= afterId) break;
      yield [id, last];
    }
  }
}
