/** Gives `core/order`, which decides when a received version may be applied, read access to the replicated tables. */
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { TableView } from "../../../../core/order/port.ts";
import type { Generation } from "../../../../core/wire/changes.ts";
import { findSlot } from "../clocks/clock-cell.ts";
import { readClocks, readRowids } from "../database/clock-table.ts";
import type { Engine } from "../database/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import type { VersionMerge } from "./merge-versions.ts";

export class EngineTables implements TableView {
  readonly #engine: Engine;
  readonly #merging: VersionMerge | null;

  /** @param merging a merge in progress, whose rows count too */
  constructor(engine: Engine, merging: VersionMerge | null = null) {
    this.#engine = engine;
    this.#merging = merging;
  }

  rulesOf(table: string): TableRules | undefined {
    return this.#engine.rules.get(table);
  }

  isDropped(table: string): boolean {
    return this.#engine.gone.has(table);
  }

  lengthsOf(
    { id }: TableRules,
    keys: readonly (readonly Value[])[],
    generations: readonly Generation[],
  ): number[] {
    this.#merging?.flush();
    const { byId, statements, purges, origins } = this.#engine;
    const plan = byId.get(id) as TablePlan;
    const rowKeys = keys.map((key) => plan.rowKey(key, encodeKeyText(key)));
    const rowids = plan.rowids === null ? null : readRowids(statements, plan, keys);
    return readClocks(statements, plan, rowKeys, keys, rowids).map((clock, i) => {
      const slot = clock === null ? null : findSlot(plan, clock, generations[i]?.inserter, origins);
      if (slot === null) return 0;
      const isPurged =
        slot.deletedBy > 0 && purges.any && purges.isStable(origins.get(slot.deletedBy));
      return isPurged ? 0 : slot.causalLength;
    });
  }

  isSettled(generation: Generation): boolean {
    return this.#engine.purges.purged.isSettled(generation);
  }
}
