/**
 * Erases the statements and parameters from the records of migrations (CT48). A member needs them only to convert its late writes,
 * which it does when the record arrives. The records are replicated rows, so one member overwrites them, and the others wait for that.
 */
import type { CommitOutcome } from "../../../../core/node/store.ts";
import { nameOfStep } from "../../../../core/schema/schema-history.ts";
import { machineMs } from "../../../base/process/clock.ts";
import type { Erasing } from "../../store/erase/free-space.ts";
import {
  conversionsWithStatements,
  type StoredConversion,
} from "../../store/migration/conversion/conversions.ts";
import { opOfErasedConversion } from "../../store/migration/conversion/erased-steps.ts";
import { undoKeptMs } from "../../store/migration/schema-undo.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { waitForTurnMs } from "./turns.ts";

const task = "erase the statements of migrations";

export class MigrationStatements {
  readonly #store: SqliteStore;
  /** Whether `erase` waits for a call of `write`. */
  isDue = false;
  /** The last time that the wall clock has shown while it was steady (HL12). */
  steadyMs = 0;

  constructor(store: SqliteStore) {
    this.#store = store;
  }

  /** The statements that a purge covers but must keep, each with its end: a time, or an event in words. */
  kept(): [what: string, until: number | string][] {
    return this.#covered().flatMap((one): [string, number | string][] => {
      const untilMs = this.#keptUntilMs(one);
      const what = `the statements of migration ${nameOfStep(one.id)}`;
      if (untilMs === Infinity) return [[what, "the absent members return or are forgotten"]];
      return untilMs <= this.steadyMs ? [] : [[what, untilMs]];
    });
  }

  *erase(): Erasing {
    const turnAtMs = machineMs() + waitForTurnMs(this.#store, this.#store.collection, false);
    while (machineMs() < turnAtMs && this.#erasable().length > 0)
      yield `it waits for another member to ${task}`;
    this.isDue = this.#erasable().length > 0;
    if (this.isDue) yield null;
    while (this.isDue) yield `it has yet to ${task}`;
  }

  /** Writes the version that `erase` waits for, which the caller must send to the peers. @returns null if a peer has done so meanwhile */
  write(wallMs: number): CommitOutcome | null {
    const ops = this.#erasable().map(opOfErasedConversion);
    const outcome = ops.length === 0 ? null : this.#store.schemaChanges.own.commit(wallMs, ops);
    this.isDue = outcome?.type === "failed";
    return outcome;
  }

  /** The migrations whose statements nobody needs any more. */
  #erasable(): StoredConversion[] {
    return this.#covered().filter((one) => this.#keptUntilMs(one) <= this.steadyMs);
  }

  #covered(): StoredConversion[] {
    const { engine } = this.#store;
    // A record that came by repair has no version number.
    return conversionsWithStatements(engine).filter(
      ({ origin }) => origin.version === 0 || engine.purges.isStable(origin),
    );
  }

  /** A retired member may return too, but waiting for it must end, since an operator has no other way to give it up. */
  #keptUntilMs({ origin }: StoredConversion): number {
    const { hasAbsentees, hasRetired } = this.#store.collection;
    if (hasAbsentees === true) return Infinity;
    return hasRetired === true ? origin.hlc.ms + undoKeptMs : 0;
  }
}
