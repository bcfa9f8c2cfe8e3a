/**
 * A store's part of a purge, in short steps: it drops the tombstones of stable versions (those that all members hold) table by
 * table. Each agreed purge begins an "era" (`database/purge-record.ts`). In an era that erases, the contents of those versions are
 * then stripped from the log.
 *
 * A pass is finished even if another era begins meanwhile. Starting again would never reach the last tables.
 */
import { InvariantError } from "../../../../core/base/assert.ts";
import type { PurgeState } from "../../../../core/node/purge-state.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import { mark } from "../../../base/process/marks.ts";
import type { Engine } from "../database/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { dropTombstones, type PurgeScope } from "./drop-tombstones.ts";

interface Pass {
  readonly era: number;
  /** Yields the work of each batch, in clocks or their equivalent. Returns whether it has stripped the stable versions. */
  readonly batches: Generator<number, boolean>;
}

export class DeadRows {
  readonly #engine: Engine;
  readonly #mayStrip: () => boolean;
  #pass: Pass | null = null;
  /** The era of the last pass that has ended, or failed because of a bug. */
  #endedEra = 0;
  /** The stable versions of the last era that all members are known to be in. */
  #stable = new VersionSet();
  readonly #scope = { maxRows: 1, isStable: (id) => this.#isStable(id) } satisfies PurgeScope;
  /** For each tombstone's timestamp that came by repair, its actor's last version when a pass first met it. */
  readonly #repairedAt = new Map<number, number>();
  /** Why the last pass left its work to the next era; null if it did not. */
  whyUnfinished: string | null = null;
  /** The last era with `erases` whose pass is complete. */
  purgedEra = 0;

  /** @param mayStrip false while a migration that has arrived needs what stable versions wrote; it is asked in a transaction */
  constructor(engine: Engine, mayStrip: () => boolean) {
    this.#mayStrip = mayStrip;
    this.#engine = engine;
  }

  /** Does about as much work as dropping `maxRows` tombstones. @returns whether there is more to do. */
  purgeSome(maxRows: number): boolean {
    const engine = this.#engine;
    const { collection, purged } = engine.purges;
    if (this.#pass === null && !this.#isDue) return false;
    if (collection.free) this.#stable = purged.stable;
    this.#scope.maxRows = Math.max(1, maxRows);
    const pass = (this.#pass ??= { era: collection.era, batches: this.#batches(collection) });
    let hasStripped = null as boolean | null;
    try {
      engine.inTransaction(() => {
        engine.flush();
        hasStripped = advance(pass.batches, this.#scope.maxRows);
        engine.flush();
      });
    } catch (error) {
      // The pass and the lists count on work that is now rolled back.
      this.#pass = null;
      for (const plan of engine.plans.values()) plan.tombstones = null;
      // A bug would recur in every step and block all other maintenance, so the remaining work waits for the next era.
      if (error instanceof InvariantError) this.#endedEra = collection.era;
      this.whyUnfinished = `its purge has failed: ${(error as Error).message}`;
      throw error;
    }
    this.whyUnfinished = null;
    if (hasStripped === null) return true;
    this.#pass = null;
    this.#endedEra = pass.era;
    if (hasStripped) this.purgedEra = pass.era;
    else if (collection.erases === true)
      this.whyUnfinished = "it waits for the rest of a migration";
    return this.#isDue;
  }

  #isStable(id: number): boolean {
    const { origins, actors } = this.#engine;
    const { actor, version } = origins.get(id);
    if (version > 0) return this.#stable.has(actor, version);
    // The tombstone came by repair, so its version is unknown. Wait until all that was held of its actor is stable. If the version
    // is not among those, it will still arrive and bring the tombstone again.
    const to = this.#repairedAt.get(id) ?? actors.find(actor)?.head ?? 0;
    if (to > 0) this.#repairedAt.set(id, to);
    return to > 0 && this.#stable.hasAll({ actor, from: 1, to });
  }

  get #isDue(): boolean {
    const { era, free } = this.#engine.purges.collection;
    return free && era !== this.#endedEra;
  }

  *#batches({ erases }: PurgeState): Generator<number, boolean> {
    const engine = this.#engine;
    engine.censuses.drop((origin, census) => census.isSpent(origin, this.#stable));
    const done = new Set<TablePlan>();
    // A schema change may rewrite a table, with its tombstones, under another plan.
    for (let left = this.#tablesBut(done); left.length > 0; left = this.#tablesBut(done)) {
      for (const plan of left) {
        yield* this.#whileCurrent(plan, dropTombstones(engine, plan, this.#scope));
        done.add(plan);
      }
    }
    if (erases !== true) return false;
    // A migration may arrive between two batches.
    const batches = this.#strip();
    while (this.#mayStrip()) {
      const batch = batches.next();
      if (batch.done === true) return true;
      yield batch.value;
    }
    return false;
  }

  #tablesBut(done: ReadonlySet<TablePlan>): TablePlan[] {
    const { plans, purges } = this.#engine;
    return [...plans.values()].filter((plan) => !done.has(plan) && purges.covers(plan.schema));
  }

  *#whileCurrent(plan: TablePlan, batches: Generator<number, void>): Generator<number, void> {
    while (this.#engine.plans.get(plan.schema.name) === plan) {
      const batch = batches.next();
      if (batch.done === true) return;
      yield batch.value;
    }
    mark("purge: table rewritten");
  }

  /** No peer will request a stable version: every member holds it, and new nodes start from a snapshot. */
  #strip(): Generator<number, void> {
    const { log, actors, lastId } = this.#engine;
    return log.strip(lastId, (n, version) => this.#stable.has(actors.idOf(n), version));
  }
}

/** @returns null unless the batches have ended */
function advance<T>(batches: Generator<number, T>, work: number): T | null {
  for (let left = work; left > 0; ) {
    const batch = batches.next();
    if (batch.done === true) return batch.value;
    left -= batch.value;
  }
  return null;
}
