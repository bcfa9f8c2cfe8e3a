/** The replicated tables of the simulator's memory store: merges versions into their rows, reads them and keeps their digests. */
import { assert } from "../../core/base/assert.ts";
import type { ActorId } from "../../core/base/ids.ts";
import { memoizeWeakly } from "../../core/base/memoize.ts";
import { Census } from "../../core/crdt/census.ts";
import { Purged } from "../../core/crdt/purged.ts";
import { dropSlots, slotOf, slotsOf } from "../../core/crdt/slots.ts";
import { isCensus } from "../../core/wire/census.ts";
import type { Generation } from "../../core/wire/changes.ts";
import { beginsUnnamedGeneration } from "../../core/schema/baseline.ts";
import { encodeKeyText, keyBytes, keyText } from "../../core/crdt/key.ts";
import { mergeChange, piecesOf, type PreparedChange } from "../../core/crdt/merge.ts";
import { Origin } from "../../core/crdt/origin.ts";
import { parseSchema } from "../../core/schema/parse-schema.ts";
import { addRow, type Row } from "../../core/crdt/row.ts";
import {
  exportRow,
  mergeRowState,
  mergeSlots,
  type OriginOf,
  slotsWrittenBy,
} from "../../core/crdt/row-exchange.ts";
import { schemaChange } from "../../core/schema/schema-change.ts";
import { schemaTable } from "../../core/schema/schema-rows.ts";
import { StateSum } from "../../core/crdt/state-hash.ts";
import { emptySummary, RegionalSummary, StateSummary } from "../../core/crdt/state-summary.ts";
import { TableRules } from "../../core/crdt/table-rules.ts";
import type { Value } from "../../core/crdt/value.ts";
import { whyNotWritten } from "../../core/node/region.ts";
import type { Chunk, RangeDigest, RowState, StoreSummary } from "../../core/node/store.ts";
import type { Timestamp } from "../../core/wire/row-state.ts";
import { WireError } from "../../core/wire/wire-error.ts";
import { PurgedRows } from "./purged-rows.ts";
import type { WhyHeld } from "./memory-canaries.ts";
import { MemoryTable } from "./memory-table.ts";
import { preparedChanges, type Rules } from "./prepared.ts";

/** What applying a version did. */
export type Applied =
  | { readonly type: "applied"; readonly won: number; readonly lost: number }
  | { readonly type: "quarantined"; readonly why: string };

/** Approximate size of a row in a message, besides its key and cells. */
const rowOverheadBytes = 32;

/**
 * Caches the rules per schema, since the stores of a simulated cluster share one schema.
 * @throws RangeError when the schema cannot be replicated.
 */
const rulesOf = memoizeWeakly((schema: readonly string[]): readonly TableRules[] => {
  const parsed = parseSchema(schema);
  if (!parsed.ok) throw new RangeError(parsed.error);
  return parsed.tables.map((table) => new TableRules(table));
});

export class MemoryState {
  /** The tables, sorted by name. */
  tables: ReadonlyMap<string, MemoryTable> = new Map();
  /** The tables by id, the name that versions use. */
  #byId: ReadonlyMap<string, MemoryTable> = new Map();
  #rules: Rules = { tables: [], byId: new Map(), gone: new Set() };
  readonly #constraintsAllowed: boolean;
  /** The hash sum of each table. */
  #sums: readonly StateSum[] = [];
  /** The sums of the regional tables; null if there never were any. */
  #regional: ReadonlySet<StateSum> | null = null;
  #schemaSum: StateSum | null = null;
  #summary = emptySummary;
  purgedRows = new PurgedRows();
  readonly purged = new Purged();
  /** Each census in force (a list of the rows that are still alive, `core/crdt/census.ts`), with the version that carried it. */
  readonly #censuses = new Map<Census, Origin>();
  /** By actor, the last version seen here that inserted a row without naming the inserter (an unnamed generation, CR39). */
  baseline = new Map<ActorId, number>();

  /** @throws RangeError when the schema cannot be replicated, in one line. */
  constructor(schema: readonly string[], constraintsAllowed: boolean) {
    this.#constraintsAllowed = constraintsAllowed;
    const tables = this.#parse(schema);
    this.#setTables(
      tables,
      tables.map((rules) => new MemoryTable(rules)),
    );
  }

  /** Adds new tables and columns. @throws RangeError like the constructor, or if data would be lost. */
  migrate(schema: readonly string[]): void {
    const next = this.#parse(schema);
    const now = [...this.tables.values()].map((table) => table.rules.schema);
    const why = schemaChange(
      now,
      next.map((rules) => rules.schema),
    );
    if (why !== null) throw new RangeError(why);
    const before = this.#byId;
    this.#setTables(
      next,
      next.map((rules) => before.get(rules.id)?.withRules(rules) ?? new MemoryTable(rules)),
    );
  }

  #parse(schema: readonly string[]): readonly TableRules[] {
    const tables = rulesOf(schema);
    for (const { name, schema: table } of tables) {
      const worked = table.columns.find((column) => column.defaultExpression !== undefined);
      if (worked !== undefined) {
        throw new RangeError(
          `column ${worked.name} of ${name}: only the SQLite store evaluates DEFAULT ` +
            `${worked.defaultExpression}; write a literal or use that store`,
        );
      }
      const first = table.constraints[0];
      if (first === undefined || this.#constraintsAllowed) continue;
      throw new RangeError(
        `table ${name}: only the SQLite store supports ${first.text}; remove it or use that store`,
      );
    }
    return tables;
  }

  /** Replaces the set of tables. @param gone the ids of dropped tables */
  become(tables: readonly MemoryTable[], gone: ReadonlySet<string>): void {
    const sorted = tables.toSorted((a, b) => (a.rules.name < b.rules.name ? -1 : 1));
    this.#setTables(
      sorted.map(({ rules }) => rules),
      sorted,
    );
    this.#rules = { ...this.#rules, gone };
  }

  #setTables(rules: readonly TableRules[], tables: readonly MemoryTable[]): void {
    this.tables = new Map(tables.map((table) => [table.rules.name, table]));
    this.#byId = new Map(tables.map((table) => [table.rules.id, table]));
    this.#sums = tables.map((table) => table.sum);
    const regional = tables.filter(({ rules: { schema } }) => schema.regional === true);
    if (regional.length > 0 || this.#regional !== null)
      this.#regional = new Set(regional.map(({ sum }) => sum));
    this.#schemaSum = this.tables.get(schemaTable)?.sum ?? null;
    this.#rules = {
      tables: rules,
      byId: new Map(rules.map((table) => [table.id, table])),
      gone: new Set(),
    };
  }

  get rules(): Rules {
    return this.#rules;
  }

  /** The causal length of the key's slot (the row's state for one inserter); 0 if it is empty or has only a purgeable tombstone. */
  lengthOf(table: string, key: readonly Value[], inserter: ActorId | undefined): number {
    const row = this.#byId.get(table)?.find(encodeKeyText(key));
    const slot = row && slotOf(row, inserter);
    return slot === undefined || this.purged.isPurgeable(slot) ? 0 : slot.causalLength;
  }

  /** Whether any table is or ever was regional. */
  get hasRegional(): boolean {
    return this.#regional !== null;
  }

  get regionalIds(): ReadonlySet<string> {
    const regional = this.#rules.tables.filter(({ schema }) => schema.regional === true);
    return new Set(regional.map(({ id }) => id));
  }

  clearRegional(): void {
    this.purgedRows.drop(this.regionalIds);
    const tables = [...this.tables.values()].map((table) => {
      return table.rules.schema.regional === true ? new MemoryTable(table.rules) : table;
    });
    const { gone } = this.#rules;
    this.become(tables, gone);
  }

  #summaryWithRegions(regional: ReadonlySet<StateSum>): StoreSummary {
    const [all, own] = [new StateSum(), new StateSum()];
    for (const sum of this.#sums) (regional.has(sum) ? own : all).addSum(sum);
    const rows = all.rows + own.rows - (this.#schemaSum?.rows ?? 0);
    return new RegionalSummary(all.a, all.b, rows, new StateSummary(own.a, own.b, own.rows));
  }

  /** Returns the same object while nothing changes, unless there are regional tables. */
  summary(): StoreSummary {
    if (this.#regional !== null) return this.#summaryWithRegions(this.#regional);
    let hi = 0;
    let lo = 0;
    let rows = 0;
    for (let i = 0; i < this.#sums.length; i++) {
      const sum = this.#sums[i] as StateSum;
      hi = (hi + sum.a) | 0;
      lo = (lo + sum.b) | 0;
      rows += sum.rows;
    }
    // The row count covers user tables only.
    rows -= this.#schemaSum?.rows ?? 0;
    const held = this.#summary;
    if (hi === held.hi && lo === held.lo && rows === held.rows) return held;
    this.#summary = new StateSummary(hi, lo, rows);
    return this.#summary;
  }

  /**
   * Merges a whole version, or none of it.
   * @throws WireError if the chunks are not a valid version
   * @param but when copying a store, the rows whose tombstones it has purged; changes to them are skipped
   * @param isRegional whether the version's actor writes only regional tables
   * @param whyHeld returns why a canary table holds the changes back, if one does; null if no table is held back
   * @param whyBehind tests whether it must stay behind a quarantined version; null if there is none
   */
  apply(
    origin: Origin,
    chunks: readonly Chunk[],
    but: PurgedRows | null,
    isRegional: boolean,
    whyHeld: WhyHeld | null,
    whyBehind: (() => string | null) | null,
  ): Applied {
    if (isCensus((chunks[0] as Chunk).payload)) return this.#applyCensus(origin, chunks);
    if (this.#regional !== null || whyHeld !== null || whyBehind !== null) {
      for (const chunk of chunks) {
        const changes = preparedChanges(this.#rules, chunk);
        if (typeof changes === "string") return { type: "quarantined", why: changes };
        const held = whyHeld === null ? null : whyHeld(changes);
        if (held !== null) return { type: "quarantined", why: held };
        if (this.#regional === null) continue;
        for (const { rules } of changes) {
          const why = whyNotWritten(rules.schema, isRegional);
          if (why !== null) return { type: "quarantined", why };
        }
      }
    }
    const behind = whyBehind?.() ?? null;
    if (behind !== null) return { type: "quarantined", why: behind };
    const applied = { type: "applied" as const, won: 0, lost: 0 };
    if (chunks.length === 1) {
      const changes = preparedChanges(this.#rules, chunks[0] as Chunk);
      if (typeof changes === "string") return { type: "quarantined", why: changes };
      this.#mergeAll(changes, origin, applied, but);
      return applied;
    }
    const parts: (readonly PreparedChange[])[] = [];
    for (let i = 0; i < chunks.length; i++) {
      const changes = preparedChanges(this.#rules, chunks[i] as Chunk);
      if (typeof changes === "string") return { type: "quarantined", why: changes };
      parts.push(changes);
    }
    for (const changes of parts) this.#mergeAll(changes, origin, applied, but);
    return applied;
  }

  #applyCensus(origin: Origin, chunks: readonly Chunk[]): Applied {
    const census = new Census(chunks.map(({ payload }) => payload));
    origin.retain();
    this.#censuses.set(census, origin);
    this.purged.censuses = [...this.#censuses.keys()];
    for (const table of this.tables.values()) {
      for (const row of table.range("", ""))
        for (const [end, by = origin] of census.deletesIn(table.rules, row, this.purged.stable)) {
          // Ending the generation drops a reference to `by` before the tombstone adds one, so hold one meanwhile.
          by.retain();
          mergeChange(row, end, by, table.sum);
          by.release();
        }
      for (const [listing, by] of this.#censuses)
        for (const other of listing === census ? this.#censuses.keys() : [census])
          for (const end of listing.deletesBy(other, table.rules)) this.merge(end, by);
    }
    return { type: "applied", won: 1, lost: 0 };
  }

  /** Purges the censuses whose versions pass the test. */
  dropCensuses(isDropped: (origin: Origin, census: Census) => boolean): void {
    for (const [census, origin] of this.#censuses) {
      if (!isDropped(origin, census)) continue;
      origin.release();
      this.#censuses.delete(census);
    }
    this.purged.censuses = [...this.#censuses.keys()];
  }

  #mergeAll(
    changes: readonly PreparedChange[],
    origin: Origin,
    applied: { won: number; lost: number },
    but: PurgedRows | null,
  ): void {
    for (let i = 0; i < changes.length; i++) {
      const change = changes[i] as PreparedChange;
      if (but?.has(origin.actor, origin.version, change) === true) continue;
      const won = this.merge(change, origin);
      applied.won += won;
      applied.lost += piecesOf(change) - won;
    }
  }

  /** @returns how many pieces of the change (such as cells) won over the stored state. */
  merge(change: PreparedChange, origin: Origin): number {
    const table = this.#byId.get(change.rules.id);
    assert(table !== undefined, "a prepared change is of a known table");
    const row = table.findOrAdd(change.keyText, change.key);
    const merged = this.purged.toMerge(row, change);
    if (merged === null) {
      this.purgedRows.add(table.rules.id, row.keyText, change);
      if (row.causalLength === 0) table.drop(row.keyText);
      return 0;
    }
    this.#makeWay(table, row, change);
    if (beginsUnnamedGeneration(change, slotOf(row, undefined)?.causalLength ?? 0))
      this.extendBaseline(origin.actor, origin.version);
    return mergeChange(row, merged, origin, table.sum);
  }

  /** Before a generation is merged, removes a purgeable tombstone that would hide it, and records that for disk images. */
  #makeWay({ rules, sum }: MemoryTable, row: Row, generation: Generation): void {
    const causalLength = this.purged.makeWay(rules, row, generation, sum);
    if (causalLength > 0) this.purgedRows.add(rules.id, row.keyText, { causalLength });
  }

  extendBaseline(actor: ActorId, version: number): void {
    if (version > (this.baseline.get(actor) ?? 0)) this.baseline.set(actor, version);
  }

  /** Removes the slots that pass the test, and the row with its last one. */
  #drop(table: MemoryTable, row: Row, isDropped: (slot: Row) => boolean): void {
    for (const slot of slotsOf(row).filter(isDropped))
      this.purgedRows.add(table.rules.id, row.keyText, slot);
    if (dropSlots(table.rules, row, table.sum, isDropped) && row.causalLength === 0)
      table.drop(row.keyText);
  }

  /** Purges the tombstones that every member has, in up to `maxRows` rows. @returns whether there are more */
  forgetDead(maxRows: number): boolean {
    const isPurgeable = (slot: Row): boolean => this.purged.isPurgeable(slot);
    let count = 0;
    for (const table of this.tables.values()) {
      for (const row of table.range("", "")) {
        if (!slotsOf(row).some(isPurgeable)) continue;
        if (count >= maxRows) return true;
        this.#drop(table, row, isPurgeable);
        count++;
      }
    }
    const isSpent = (origin: Origin, census: Census) => census.isSpent(origin, this.purged.stable);
    for (const [census, origin] of this.#censuses)
      if (isSpent(origin, census)) this.#rememberEnds(census);
    this.dropCensuses(isSpent);
    return false;
  }

  /** Records the rows that a census ended before it is purged. Otherwise a disk image, which replays versions, would revive them. */
  #rememberEnds(census: Census): void {
    for (const [id, table] of this.#byId)
      for (const row of table.range("", ""))
        for (const { inserter, causalLength } of slotsOf(row)) {
          const generation = { inserter, causalLength: causalLength - 1 };
          if (census.ends(id, row.keyText, generation))
            this.purgedRows.add(id, row.keyText, generation);
        }
  }

  tableDigests(): (readonly [table: string, hash: string])[] {
    return [...this.#byId].map(([id, table]) => [id, table.sum.hex()] as const);
  }

  rangeDigests(name: string, from: Uint8Array, to: Uint8Array, parts: number): RangeDigest[] {
    assert(parts >= 1, "a range is cut into at least one part");
    const table = this.#byId.get(name);
    if (table === undefined) return [];
    const rows = table.range(keyText(from), keyText(to));
    const size = Math.max(1, Math.ceil(rows.length / parts));
    const digests: RangeDigest[] = [];
    for (let at = 0; at === 0 || at < rows.length; at += size) {
      const sum = new StateSum();
      for (const row of rows.slice(at, at + size)) if (row.alive) addRow(table.rules, row, sum);
      const begin = at === 0 ? from : keyBytes((rows[at] as Row).keyText);
      digests.push({ from: begin, rows: sum.rows, hash: sum.hex() });
    }
    assert(digests.length <= parts, "the number of parts does not exceed the number requested");
    return digests;
  }

  readRows(
    name: string,
    from: Uint8Array,
    to: Uint8Array,
    maxBytes: number,
  ): { rows: RowState[]; next: Uint8Array | null } {
    const table = this.#byId.get(name);
    const rows: RowState[] = [];
    let bytes = 0;
    for (const row of table?.range(keyText(from), keyText(to)) ?? []) {
      const slots = slotsOf(row).filter((slot) => !this.purged.isPurgeable(slot));
      if (slots.length === 0) continue;
      const state = exportRow((table as MemoryTable).rules, row, slots);
      bytes += state.key.length + state.cells.length + rowOverheadBytes;
      if (rows.length > 0 && bytes > maxBytes) return { rows, next: state.key };
      rows.push(state);
    }
    return { rows, next: null };
  }

  /** Skips rows that are corrupt or name an unknown table or column. @returns how many rows changed */
  mergeRows(rows: readonly RowState[], originOf: OriginOf): number {
    let changed = 0;
    for (const state of rows) {
      const table = this.#byId.get(state.table);
      if (table === undefined) continue;
      const { rules, sum } = table;
      const find = (text: string, key: readonly Value[]) => table.findOrAdd(text, key);
      const admits = (row: Row, slot: Generation): boolean => {
        if (!this.purged.repairs(rules, row, slot, this.purgedRows.covers(rules.schema)))
          return false;
        this.#makeWay(table, row, slot);
        return true;
      };
      try {
        if (mergeRowState(rules, state, find, originOf, sum, admits)) changed++;
        if (table.find(keyText(state.key))?.causalLength === 0) table.drop(keyText(state.key));
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
      }
    }
    return changed;
  }

  /**
   * Copies from the regional tables of `source` the state that arrived by row repair, and so belongs to no version.
   * @returns the tables that lack columns for that, or are missing
   */
  copyRepaired(source: MemoryState, observe: (timestamp: Timestamp) => void): string[] {
    const lacking = new Set<string>();
    const isTaken = ({ version }: Origin): boolean => version === 0;
    const originOf: OriginOf = (timestamp) => {
      observe(timestamp);
      return new Origin(timestamp.actor, timestamp.hlc, 0);
    };
    for (const id of source.regionalIds) {
      const [theirs, ours] = [source.#byId.get(id) as MemoryTable, this.#byId.get(id)];
      for (const row of this.#rules.gone.has(id) ? [] : theirs.range("", "")) {
        const slots = slotsWrittenBy(theirs.rules, row, isTaken, source.purged);
        if (slots.length === 0) continue;
        const key = keyBytes(row.keyText);
        const changed =
          ours && mergeSlots(ours.rules, key, slots, ours.findOrAdd.bind(ours), originOf, ours.sum);
        if (typeof changed !== "boolean") lacking.add(id);
      }
    }
    return [...lacking];
  }

  *rows(name: string): Iterable<readonly Value[]> {
    const table = this.tables.get(name);
    if (table === undefined) throw new RangeError(`no such table: ${name}`);
    const { schema } = table.rules;
    for (const row of table.range("", "")) {
      if (!row.alive) continue;
      const values: Value[] = schema.columns.map(() => null);
      schema.keyColumns.forEach((column, i) => (values[column] = row.key[i] as Value));
      schema.dataColumns.forEach((column, i) => (values[column] = row.values[i] as Value));
      yield values;
    }
  }
}
