/** Reads from a table's rows what is left of versions whose contents a purge has dropped. */
import { originsOf } from "../../../../core/crdt/row.ts";
import { exportRow } from "../../../../core/crdt/row-exchange.ts";
import { slotsOf } from "../../../../core/crdt/slots.ts";
import { changesIn } from "../../../../core/rejoin/slot-changes.ts";
import { timestampName } from "../../../../core/rejoin/unseen-versions.ts";
import type { RowChange } from "../../../../core/wire/changes.ts";
import { decodeSlots } from "../../../../core/wire/row-state.ts";
import type { Engine } from "../database/engine.ts";
import type { LogOrigin } from "../log/log-origin.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { isStripped } from "./copy-stripped.ts";
import { allRows } from "./key-range.ts";

/** Reads the whole table, in key order. All clocks must be flushed first. */
export function* strippedChanges(
  engine: Engine,
  plan: TablePlan,
  isWanted: (origin: LogOrigin) => boolean = () => true,
): Generator<readonly [LogOrigin, RowChange]> {
  for (const rows of allRows(engine, plan, true)) {
    const all = new Set(rows.flatMap(slotsOf).flatMap(originsOf) as LogOrigin[]);
    const wanted = new Set(
      [...all].filter(
        (one) => isWanted(one) && engine.purges.isStable(one) && isStripped(engine, one),
      ),
    );
    const byTimestamp = new Map([...wanted].map((origin) => [timestampName(origin), origin]));
    for (const row of rows) {
      const slots = slotsOf(row).filter((slot) =>
        originsOf(slot).some((origin) => wanted.has(origin as LogOrigin)),
      );
      if (slots.length === 0) continue;
      const target = { table: plan.id, key: row.key };
      for (const slot of decodeSlots(exportRow(plan.rules, row, slots))) {
        for (const [timestamp, change] of changesIn(target, slot, plan.schema)) {
          const origin = byTimestamp.get(timestampName(timestamp));
          if (origin !== undefined) yield [origin, change];
        }
      }
    }
  }
}
