/** Lists or counts, on demand, the live rows that violate a constraint after a merge. */
import type { Engine } from "./database/engine.ts";
import { isAboutRow } from "../../base/sqlite/store-error.ts";
import type { GuardedWork } from "./guarded-work.ts";
import { type Conflict, countConflicts, findConflicts } from "./schema/constraints.ts";

export class ConflictList {
  readonly #engine: Engine;
  readonly #work: GuardedWork;

  constructor(engine: Engine, work: GuardedWork) {
    this.#engine = engine;
    this.#work = work;
  }

  list(): Conflict[] {
    return this.#strictly(() => findConflicts(this.#engine)) ?? this.#leniently();
  }

  /** Scans all rows of tables with a CHECK or a foreign key. */
  count(): number {
    return this.#strictly(() => countConflicts(this.#engine)) ?? this.#leniently().length;
  }

  /**
   * Runs `read`. Returns null if SQLite cannot evaluate some constraint, even after the failing rows were moved aside.
   */
  #strictly<T>(read: () => T): T | null {
    for (const isLast of [false, true]) {
      try {
        return this.#work.guard(read);
      } catch (error) {
        if (!isAboutRow(error)) throw error;
        if (!isLast) this.#work.putFailingAside([...this.#engine.plans.keys()]);
      }
    }
    return null;
  }

  #leniently(): Conflict[] {
    return this.#work.guard(() => findConflicts(this.#engine, true));
  }
}
