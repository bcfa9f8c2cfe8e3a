/**
 * Wraps every operation on the store's file. Corruption is reported in one line and makes all later operations fail. If a merge
 * needs an aside table (for rows that break a constraint) that does not exist yet, the table is created and the merge retried.
 */
import type { Engine } from "./database/engine.ts";
import { StoreError, storeError } from "../../base/sqlite/store-error.ts";
import { putFailingAside } from "./merge/row-places.ts";
import { makeAside } from "./schema/aside-tables.ts";
import { MissingAsideTableError } from "./tables/row-store.ts";

export class GuardedWork {
  readonly #path: string;
  readonly #engine: Engine;
  readonly #reshape: (change: () => boolean) => void;
  #broken: StoreError | null = null;

  /** @param path the path to use in error messages. @param reshape changes tables, as `TableChanges` does. */
  constructor(path: string, engine: Engine, reshape: (change: () => boolean) => void) {
    this.#path = path;
    this.#engine = engine;
    this.#reshape = reshape;
  }

  get isBroken(): boolean {
    return this.#broken !== null;
  }

  /** @throws StoreError */
  guard<T>(work: () => T): T {
    if (this.#broken !== null) throw this.#broken;
    try {
      return work();
    } catch (error) {
      const told = storeError(this.#path, error);
      if (told?.damaged === true || !this.#engine.usable) {
        this.#broken = told ?? new StoreError("SQLITE_INTERNAL", (error as Error).message, true);
      }
      throw told ?? error;
    }
  }

  /** Runs `work` that merges rows, creating missing aside tables. @throws StoreError */
  merge<T>(work: () => T): T {
    return this.guard(() => {
      for (;;) {
        try {
          return work();
        } catch (error) {
          if (!(error instanceof MissingAsideTableError)) throw error;
          this.#reshape(() => {
            makeAside(this.#engine, error.table);
            return true;
          });
        }
      }
    });
  }

  /** Puts aside the rows of these tables for which SQLite cannot evaluate a constraint. */
  putFailingAside(tables: readonly string[]): void {
    this.merge(() => {
      for (const table of tables) putFailingAside(this.#engine, table);
    });
  }
}
