/** Corrupts stored data without writing a version, as failing hardware would. For simulated disks. */
import type { Origin } from "../../../core/crdt/origin.ts";
import { setCell } from "../../../core/crdt/row.ts";
import type { ColumnSchema } from "../../../core/crdt/schema.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { otherValue } from "../../../sim/store/rot.ts";
import type { Engine } from "../../engine/store/database/engine.ts";
import { KeyRange } from "../../engine/store/merge/key-range.ts";

const everything = new Uint8Array(0);

/** Changes the first written last-write-wins cell of a live row; false if there is none. */
export function corruptOneCell(engine: Engine): boolean {
  engine.flushNow();
  for (const plan of engine.plans.values()) {
    const { rules, sum } = plan;
    for (const rows of new KeyRange(engine, plan, everything, everything).batches(true)) {
      for (const row of rows) {
        const i = row.origins.findIndex(
          (origin, at) => origin !== null && rules.policies[at] === "lww",
        );
        if (!row.alive || i < 0) continue;
        const value = otherValue(rules.dataColumns[i] as ColumnSchema, row.values[i] as Value);
        engine.begin();
        setCell(rules, row, i, value, row.origins[i] as Origin, sum);
        engine.rows(plan).table.update([row], [i]);
        engine.settle();
        engine.commit(true);
        return true;
      }
    }
  }
  return false;
}
