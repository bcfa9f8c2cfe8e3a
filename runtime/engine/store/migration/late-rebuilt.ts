/**
 * Handles the late rows (writes that a schema change did not see) of a node that is rebuilt (CT27). The node never applies the
 * schema changes that it has missed, since they are part of the snapshot. So the rows that it would have saved on the way are read
 * from its former database.
 */
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { idOf } from "../../../../core/crdt/schema.ts";
import { generationsOf } from "../../../../core/crdt/slots.ts";
import { type LeftOut, schemaChanged } from "../../../../core/node/left-out.ts";
import { type SchemaStep, stepsIn } from "../../../../core/schema/schema-history.ts";
import type { SchemaRow } from "../../../../core/schema/schema-rows.ts";
import type { Engine } from "../database/engine.ts";
import { allRows } from "../merge/key-range.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { FormerTable, lateRowsFor, lateTable, queueLate } from "./former-table.ts";
import { hasHad, lateActors } from "./late-generations.ts";
import { lateRowsIn, savedLateRows } from "./late-undone.ts";
import { undoKeptMs, UndoRecords } from "./schema-undo.ts";
import { formerDefinition } from "./stranded-rows.ts";

/**
 * Saves and queues the late rows of the former database in the new one. `entries` are the writes that the rebuild has left out.
 * @param engine a snapshot into which the versions of the `former` database have just been carried
 * @param former null if its rows must not be used
 * @returns what remains of the entries
 */
export function carryLateRows(
  engine: Engine,
  former: Engine | null,
  wallMs: number,
  schema: readonly SchemaRow[],
  entries: readonly LeftOut[],
): readonly LeftOut[] {
  let left = entries;
  former?.flushNow();
  engine.inTransaction(() => {
    discardThoseOfSource(engine);
    if (former === null) return;
    FormerTable.carry(former, engine);
    const late = new RebuiltLateRows(engine, former, wallMs, schema);
    late.saveDropped();
    left = late.queue(entries);
  });
  return left;
}

/** Drops the late rows that came with the snapshot. Its source goes on handling them; two nodes would each miss some. */
function discardThoseOfSource(engine: Engine): void {
  FormerTable.discardBut(engine, new Set());
  const saved = new UndoRecords(engine).lateParts().map(({ savedIn }) => savedIn);
  for (const table of ["patina_late", ...saved]) engine.db.exec(`DROP TABLE IF EXISTS ${table}`);
}

class RebuiltLateRows {
  readonly #engine: Engine;
  readonly #former: Engine;
  readonly #wallMs: number;
  readonly #schema: readonly SchemaRow[];
  readonly #steps: readonly SchemaStep[];

  constructor(engine: Engine, former: Engine, wallMs: number, schema: readonly SchemaRow[]) {
    this.#engine = engine;
    this.#former = former;
    this.#wallMs = wallMs;
    this.#schema = schema;
    this.#steps = stepsIn(schema);
  }

  /** Saves the writes to dropped tables and columns for an undo, as `UndoRecords.rowKeeper` does. */
  saveDropped(): void {
    const former = this.#former;
    const undo = new UndoRecords(this.#engine);
    for (const part of new UndoRecords(former).lateParts())
      undo.adoptLate(part.change, part, savedLateRows(former, part.savedIn));
    for (const step of this.#steps) {
      for (const { table, columns } of step.drops) {
        const plan = this.#writtenSince(step, table);
        if (plan === undefined) continue;
        const late = allRows(former, plan, true).map((rows) =>
          lateRowsIn(former, plan, rows, columns, step.held),
        );
        undo.adoptLate(step.id, { table, columns, regional: plan.schema.regional === true }, late);
      }
    }
  }

  /**
   * Queues rows for the nodes that have recreated their tables or columns, as `LateRows.take` does.
   * @returns what remains of the entries
   */
  queue(entries: readonly LeftOut[]): readonly LeftOut[] {
    let left = entries;
    for (const step of this.#steps)
      for (const { from } of step.anew) left = this.#queue(step, from, left);
    return left;
  }

  #queue(step: SchemaStep, table: string, entries: readonly LeftOut[]): readonly LeftOut[] {
    const engine = this.#engine;
    const plan = this.#writtenSince(step, table);
    const sql = formerDefinition(this.#schema, table);
    if (plan === undefined || sql === null) return entries;
    const target = FormerTable.standIn(engine, step.id, sql).targetIn(this.#steps);
    if (target === null) return entries;
    engine.db.exec(lateTable);
    const actors = lateActors(this.#former, step.held);
    // By then the node that made the change has freed the former table, and a node that adopts a row does not count its
    // increments.
    const isTooLate = this.#wallMs - step.atMs > undoKeptMs;
    /** For each queued row, whether its increments will count. */
    const queued = new Map<string, boolean>();
    for (const rows of allRows(this.#former, plan, true)) {
      for (const row of lateRowsFor(step, plan.rules, rows, actors) ?? []) {
        if (!this.#maySend(row, step)) continue;
        queueLate(engine, step, plan.rules, row);
        queued.set(
          row.keyText,
          !isTooLate || !generationsOf(row).some((one) => hasHad(this.#former, step.held, one)),
        );
      }
    }
    const names = [plan.schema.name, engine.byId.get(table)?.schema.name];
    const carried = plan.schema.columns.filter((column) => target.columns.has(idOf(column)));
    return entries.flatMap((entry) => {
      if (entry.reason !== schemaChanged || !names.includes(entry.table)) return entry;
      const counts = queued.get(encodeKeyText([...entry.key.values()]));
      if (counts === undefined || (entry.action === "add" && !counts)) return entry;
      const values = new Map(entry.values);
      for (const { name } of carried) values.delete(name);
      return values.size === 0 ? [] : { ...entry, values };
    });
  }

  /**
   * Whether the row can be sent to the node that made the change without reviving a deleted row. That node may have deleted and
   * purged a generation that has no name (no recorded insert), so it must be told that it has had the generation. Release 0.6.0
   * does not understand that flag, but once purges erase values, no member runs that release.
   */
  #maySend(row: Row, { held }: SchemaStep): boolean {
    const understands = this.#engine.purges.collection.erases === true;
    return generationsOf(row).every(
      (generation) =>
        generation.inserter !== undefined ||
        (understands && hasHad(this.#former, held, generation)),
    );
  }

  /** The former database's table, if this node has written anything that the node which made the schema change lacked. */
  #writtenSince({ held }: SchemaStep, table: string): TablePlan | undefined {
    return lateActors(this.#former, held).length > 0 ? this.#former.byId.get(table) : undefined;
  }
}
