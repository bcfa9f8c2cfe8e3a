/** Removes the left-out writes that the undo of a schema change has restored, so that they are not applied twice (CT31). */
import { isCopyTimestamp } from "../../../../core/crdt/copy-timestamp.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import {
  idIn,
  type LeftOut,
  type LeftOutSource,
  notConverted,
} from "../../../../core/node/left-out.ts";
import type { SchemaStep } from "../../../../core/schema/schema-history.ts";
import { dropOf, type Restored, restoredBy } from "../../../../core/schema/schema-undo.ts";
import type { RowChange } from "../../../../core/wire/changes.ts";
import type { Engine } from "../database/engine.ts";
import { allLeftOut, reduceLeftOut, removeLeftOut, valuesIn } from "../database/left-out-table.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { keyOf, readRows } from "./copy-writer.ts";

type Entry = Pick<LeftOut, "key" | "action" | "values" | "reason" | "source">;

/** Finds the undo that restored a dropped column or its whole table; null if none did. @param column "" for the row as a whole */
export function restoredCell(
  steps: readonly SchemaStep[],
  table: string,
  column: string,
): Restored | null {
  return (
    restoredBy(steps, { table, columns: [column] }) ?? restoredBy(steps, { table, columns: null })
  );
}

export class RestoredWrites {
  readonly #engine: Engine;
  readonly #steps: readonly SchemaStep[];
  /** The cells that this node has copied back, by `cellName`. */
  readonly #copied = new Set<string>();

  constructor(engine: Engine, steps: readonly SchemaStep[]) {
    this.#engine = engine;
    this.#steps = steps;
  }

  /** Notes which cells this node's copies restore: not those that a client has written since the undo. Call before merging them. */
  noteCopies(plan: TablePlan, copies: readonly RowChange[], wallMs: number): void {
    const keys = copies.map(({ key }) => key);
    const rows = readRows(this.#engine, plan, keys);
    for (const [i, { causalLength, cells }] of copies.entries()) {
      const { keyText, origins } = rows[i] as Row;
      const isDelete = causalLength % 2 === 0;
      this.#copied.add(cellName(plan.id, keyText, isDelete, ""));
      for (const { column } of cells) {
        const origin = origins[plan.rules.position(column) ?? -1];
        if (!origin || isCopyTimestamp(origin.hlc, wallMs))
          this.#copied.add(cellName(plan.id, keyText, isDelete, column));
      }
    }
  }

  /** Removes the restored writes from the stored list of left-out writes. Call inside a transaction. */
  reduceList(): void {
    const { statements } = this.#engine;
    for (const { id, key, action, values, reason, source } of allLeftOut(statements)) {
      if (source === null) continue;
      const entry = { key: valuesIn(key), action, values: valuesIn(values), reason };
      const rest = this.remaining({ ...entry, source: JSON.parse(source) as LeftOutSource });
      if (rest === null) removeLeftOut(statements, id);
      else if (rest.values.size < entry.values.size || rest.reason !== reason)
        reduceLeftOut(statements, id, rest);
    }
  }

  /** Returns a left-out entry without its restored columns, or null if all of it is restored. */
  remaining<T extends Entry>(entry: T): T | null {
    const { source } = entry;
    if (source?.versions === undefined) return entry;
    if (entry.values.size === 0) return this.#part(entry, source, "") === "all" ? null : entry;
    const values = new Map(entry.values);
    let { reason } = entry;
    for (const name of entry.values.keys()) {
      const part = this.#part(entry, source, idIn(source, name));
      if (part === "all") values.delete(name);
      if (part === "unknown") reason = notConverted;
    }
    return values.size === 0 ? null : { ...entry, values, reason };
  }

  /** How much of the entry's writes to a column is restored. */
  #part(entry: Entry, source: LeftOutSource, column: string): "all" | "none" | "unknown" {
    const back = restoredCell(this.#steps, source.table, column);
    const plan = this.#engine.byId.get(back?.table ?? "");
    if (back === null || plan === undefined) return "none";
    const byId = [...entry.key].map(([name, v]) => [back.columnOf(idIn(source, name)), v] as const);
    const key = encodeKeyText(keyOf(plan.schema, new Map(byId)) ?? []);
    if (this.#copied.has(cellName(plan.id, key, entry.action === "delete", back.columnOf(column))))
      return "all";
    const undo = plan.schema.regional === true ? this.#inRegion(back.step) : back.step;
    const had = (actor: string): number => undo?.upTo[actor] ?? 0;
    const writes = (source.versions ?? []).filter(([id]) => id === column);
    if (writes.length > 0 && writes.every(([, actor, version]) => version <= had(actor)))
      return "all";
    // A counter's entry sums the increments that the dropping node lacked. If the undo included some, the remainder is unknown.
    const held = dropOf(this.#steps, source.table, column)?.held ?? {};
    const hadMore = writes.some(([, actor]) => had(actor) > (held[actor] ?? 0));
    return entry.action === "add" && hadMore ? "unknown" : "none";
  }

  /** Each region has an undo of its own. */
  #inRegion({ undoes }: SchemaStep): SchemaStep | undefined {
    const { name } = this.#engine.region;
    return this.#steps.find((step) => step.undoes === undoes && step.region === name);
  }
}

function cellName(table: string, keyText: string, isDelete: boolean, column: string): string {
  return JSON.stringify([table, keyText, isDelete, column]);
}
