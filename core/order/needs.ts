/** Finds what an actor's next versions need from other actors: a row that they update, or a table that they write. */
import { birthOf } from "../crdt/generation.ts";
import type { TableRules } from "../crdt/table-rules.ts";
import type { Chunk } from "../node/store.ts";
import { schemaTable } from "../schema/schema-rows.ts";
import { isAbridged, namesGenerations, outlineChanges, type RowChange } from "../wire/changes.ts";
import { Births, isPartial, withoutRow } from "./births.ts";
import type { MergeBatch } from "./merge-batch.ts";
import type { OrderPort } from "./port.ts";
import type { Lookahead } from "./lookahead.ts";

export type Need =
  /** The closing bracket (an empty version that ends an atomic group), which is not before version `from`. */
  | { readonly type: "bracket"; readonly from: number }
  | { readonly type: "row"; readonly change: RowChange }
  /** A peer's confirmation (OR04). An abridged version lacks overwritten values, and is whole only with what overwrote them. */
  | { readonly type: "listing" }
  /** `column` is null if the whole table is unknown. */
  | { readonly type: "schema"; readonly table: string; readonly column: string | null };

/** Reads versions that are applied together, and finds what they still need. `births` collects the rows that they insert. */
export class Inspection {
  readonly births = new Births();
  writesSchema = false;
  readonly #port: OrderPort;
  readonly #batch: MergeBatch;
  /** Tables and columns by `nameOf`. Null stands for one that these versions create themselves. */
  #unknown: Map<string, Need | null> | null = null;
  #missingRow: RowChange | null = null;
  #isAbridged = false;

  constructor(port: OrderPort, batch: MergeBatch) {
    this.#port = port;
    this.#batch = batch;
  }

  /** Null if the versions can be applied. */
  get need(): Need | null {
    if (this.#isAbridged) return { type: "listing" };
    for (const need of this.#unknown?.values() ?? []) if (need !== null) return need;
    return this.#missingRow === null ? null : { type: "row", change: this.#missingRow };
  }

  /** @throws WireError */
  read(chunk: Chunk, ahead: Lookahead | null): void {
    let updates: Map<TableRules, RowChange[]> | null = null;
    this.#isAbridged ||= isAbridged(chunk.payload);
    for (const sent of ahead?.changesOf(chunk) ?? outlineChanges(chunk.payload, chunk)) {
      const rules = this.#rulesFor(sent);
      const change = sent.causalLength % 2 === 1 ? sent : this.#awaitedByDelete(sent, chunk);
      if (rules === undefined || change === null) continue;
      const isUnnamedUpdate = change.inserter === undefined && namesGenerations(chunk.payload);
      if (!isUnnamedUpdate && !isPartial(rules, change)) {
        this.births.add(change);
        continue;
      }
      if (ahead?.hasRow(change) === true) continue;
      if (ahead !== null && this.#batch.inserts(change)) continue;
      updates ??= new Map();
      const others = updates.get(rules);
      if (others === undefined) updates.set(rules, [change]);
      else others.push(change);
    }
    for (const [rules, changes] of updates ?? []) {
      // The last missing row tends to arrive last, so a large version is seldom read again in vain.
      const missing = withoutRow(this.#port, rules, changes).findLast(
        (change) => !this.births.has(change) && !this.#batch.inserts(change),
      );
      if (missing !== undefined) this.#missingRow = { ...missing, cells: [] };
    }
  }

  /**
   * The generation that a delete ends, if its insert is not held. Without this wait the tombstone could be purged before the
   * insert arrives.
   */
  #awaitedByDelete(change: RowChange, { actor }: Chunk): RowChange | null {
    const birth = change.inserter === actor ? null : birthOf(change);
    if (birth === null || this.#port.heldOf(birth.actor)?.has(birth.version) === true) return null;
    return { ...change, causalLength: change.causalLength - 1 };
  }

  /** Notes what the schema lacks for the change. Undefined unless it writes a known table of the user's. */
  #rulesFor({ table, key, cells }: RowChange): TableRules | undefined {
    if (table === schemaTable) {
      this.#noteSchemaRow(key);
      return undefined;
    }
    this.#batch.followSchema();
    const rules = this.#port.rulesOf(table);
    if (rules === undefined) this.#noteUnknown(table, null);
    else {
      for (const { column } of cells)
        if (rules.position(column) === undefined) this.#noteUnknown(table, column);
    }
    return rules;
  }

  #noteSchemaRow([kind, owner, id]: RowChange["key"]): void {
    this.writesSchema = true;
    if (typeof owner !== "string" || typeof id !== "string") return;
    this.#unknown ??= new Map();
    if (kind === "table") this.#unknown.set(nameOf(id, null), null);
    if (kind === "column") this.#unknown.set(nameOf(owner, id), null);
  }

  #noteUnknown(table: string, column: string | null): void {
    const name = nameOf(table, column);
    if (this.#unknown?.has(name) === true || !awaitsSchema(this.#port, table, column)) return;
    this.#unknown ??= new Map();
    this.#unknown.set(name, { type: "schema", table, column });
  }
}

/** Whether the need has certainly not been met. That is much cheaper to tell than to read its versions again. */
export function isUnmet(port: OrderPort, batch: MergeBatch, need: Need): boolean {
  if (need.type === "bracket") return false;
  if (need.type === "listing") return true;
  batch.followSchema();
  if (need.type === "schema") return awaitsSchema(port, need.table, need.column);
  const rules = port.rulesOf(need.change.table);
  if (rules === undefined || batch.inserts(need.change)) return false;
  return withoutRow(port, rules, [need.change]).length > 0;
}

/**
 * A missing column of a table that is held back already needs no wait: the version joins the others in quarantine
 * (OR05). A missing table always does, since without its columns an update cannot be told from an insert, and would
 * leave the quarantine without its row.
 */
function awaitsSchema(port: OrderPort, table: string, column: string | null): boolean {
  const rules = port.rulesOf(table);
  if (rules === undefined) return !port.isDropped(table);
  const isKnown = column === null || rules.position(column) !== undefined || rules.gone.has(column);
  return !isKnown && !port.holdsBack(table);
}

function nameOf(table: string, column: string | null): string {
  return column === null ? table : `${table}\0${column}`;
}
