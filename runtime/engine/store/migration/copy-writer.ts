/**
 * Writes the rows that a schema change copies. They are not run as client statements: they become versions directly and
 * are merged like a peer's. So no trigger fires again, a row that breaks a constraint stands aside, and a counter gets
 * a starting value, not an increment.
 */
import { assert } from "../../../../core/base/assert.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import { compareHlc, type Hlc } from "../../../../core/clock/hlc.ts";
import { normalise } from "../../../../core/crdt/affinity.ts";
import { copyTimestamp, yieldingTimestamp } from "../../../../core/crdt/copy-timestamp.ts";
import { encodeKeyText, normaliseKey } from "../../../../core/crdt/key.ts";
import { generationBornIn, nameOfGeneration } from "../../../../core/crdt/generation.ts";
import { isOlder, oldestWriteOf } from "../../../../core/crdt/main-generation.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import { countOf } from "../../../../core/crdt/policies.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { generationsOf } from "../../../../core/crdt/slots.ts";
import { schemaTable } from "../../../../core/schema/schema-rows.ts";
import { changeOfOp } from "../../../../core/schema/schema-to-rows.ts";
import { type ColumnSchema, idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import { whyNotStored } from "../../../../core/crdt/store-class.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Chunk, Op } from "../../../../core/node/store.ts";
import {
  encodeChunks,
  type Generation,
  type RowChange,
  type CellWrite,
} from "../../../../core/wire/changes.ts";
import { targetChunkBytes } from "../../../../core/wire/limits.ts";
import type { Engine } from "../database/engine.ts";
import { RowBatch } from "../merge/row-batch.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { bracket } from "../../../../core/order/brackets.ts";

/** Some values of a row, including its key, by column id (the name that versions use). */
export type Values = ReadonlyMap<string, Value>;

/** Stands for the generation that a copy begins, until the writer names it after the copy's version (CR36). */
export const newGeneration: Generation = { causalLength: 1, isInsert: true };

export class CopyWriter {
  /** The chunks of all versions so far, in order. They take effect once the store receives them, in one call. */
  readonly chunks: Chunk[] = [];
  /** The versions that begin generations. */
  readonly inserts = new VersionSet();
  readonly #engine: Engine;
  readonly #wallMs: number;
  readonly #heads = new Map<ActorId, number>();
  #brackets: "none" | "wanted" | "open" = "none";

  constructor(engine: Engine, wallMs: number) {
    this.#engine = engine;
    this.#wallMs = wallMs;
  }

  /**
   * Peers are to apply the next versions together, up to `endWhole`. If rows are copied, two delimiting versions (brackets)
   * enclose them.
   */
  beginWhole(): void {
    this.#brackets = "wanted";
  }

  endWhole(): void {
    if (this.#brackets === "open") this.addBracket();
    this.#brackets = "none";
  }

  addBracket(): void {
    const { actor } = this.#engine.identity;
    this.#push(bracket(actor, this.#nextVersion(actor), this.#wallMs));
  }

  /**
   * Adds one version, and one more for each further generation that `intoGenerations` has written. The table need not exist yet: the
   * version waits for it.
   */
  copy(table: TableSchema, changes: readonly RowChange[]): void {
    const versions: RowChange[][] = [];
    let at = 0;
    for (const [i, change] of changes.entries()) {
      at = change.cells.length > 0 && change.key === changes[i - 1]?.key ? at + 1 : 0;
      (versions[at] ??= []).push(change);
    }
    for (const version of versions)
      this.#add(this.#engine.actorOf({ schema: table }), copyTimestamp(this.tick(null)), version);
  }

  /** Adds one version with the current timestamp. Unlike a copy it replaces what clients have written. */
  overwrite(table: TableSchema, plan: TablePlan, changes: readonly RowChange[]): void {
    if (changes.length === 0) return;
    const timestamp = this.tick(this.#latestIn(plan, changes));
    this.#add(this.#engine.actorOf({ schema: table }), timestamp, changes);
  }

  /** Adds one version that replaces values of this timestamp, and no later ones. */
  replace(table: TableSchema, changes: readonly RowChange[], replaced: Hlc): void {
    this.writeAt(table, changes, yieldingTimestamp(replaced));
  }

  /** Adds one version with this timestamp. */
  writeAt(table: TableSchema, changes: readonly RowChange[], timestamp: Hlc): void {
    this.#add(this.#engine.actorOf({ schema: table }), timestamp, changes);
  }

  /**
   * Adds one version of rows of the cluster's schema that only record the existing schema. Like copies, they lose to
   * any change.
   */
  recordSchema(ops: readonly Op[]): void {
    const { schema } = this.#engine.plans.get(schemaTable) as TablePlan;
    this.copy(schema, ops.map(changeOfOp));
  }

  /**
   * Adds one version of inserts and updates to the cluster's schema, to be stored together with the copies.
   * @param isCutOff whether the rest of the cluster may be migrating without this node; the rows then lose to its changes
   */
  writeSchema(ops: readonly Op[], isCutOff = false): void {
    const plan = this.#engine.plans.get(schemaTable) as TablePlan;
    const changes = ops.map(changeOfOp);
    const overwritten = this.#latestIn(plan, changes);
    const timestamp = isCutOff ? yieldingTimestamp(overwritten) : this.tick(overwritten);
    this.#add(this.#engine.identity.actor, timestamp, changes);
  }

  /** The latest timestamp in the rows that the changes write. */
  #latestIn(plan: TablePlan, changes: readonly RowChange[]): Hlc | null {
    const keys = changes.map(({ key }) => key);
    const timestamps = readRows(this.#engine, plan, keys)
      .flatMap(({ origins }) => origins)
      .flatMap((origin) => origin?.hlc ?? []);
    return timestamps.toSorted(compareHlc).at(-1) ?? null;
  }

  /** The current timestamp, or one after `overwritten` if that is later. */
  tick(overwritten: Hlc | null): Hlc {
    this.#engine.followWallClock(this.#wallMs);
    const timestamp = this.#engine.clock.tick(this.#wallMs, overwritten);
    assert(timestamp !== null, "a timestamp is available for the schema change");
    return timestamp;
  }

  #add(actor: ActorId, hlc: Hlc, changes: readonly RowChange[]): void {
    const isShared = actor === this.#engine.identity.actor;
    if (this.#brackets === "wanted" && isShared && changes[0]?.table !== schemaTable) {
      this.addBracket();
      this.#brackets = "open";
    }
    const version = this.#nextVersion(actor);
    const born = generationBornIn({ actor, version });
    const named = changes.map((change) => (change.isInsert ? { ...change, ...born } : change));
    if (changes.some(({ isInsert }) => isInsert))
      this.inserts.add({ actor, from: version, to: version });
    const payloads = encodeChunks(named, targetChunkBytes, { actor, version });
    for (const [index, payload] of payloads.entries())
      this.#push({ actor, version, index, count: payloads.length, hlc, payload });
  }

  #nextVersion(actor: ActorId): number {
    const version = (this.#heads.get(actor) ?? this.#engine.actors.find(actor)?.head ?? 0) + 1;
    this.#heads.set(actor, version);
    return version;
  }

  #push(chunk: Chunk): void {
    const { sealer } = this.#engine;
    this.chunks.push(sealer === null ? chunk : { ...chunk, seal: sealer.seal(chunk) });
  }
}

/**
 * A change that writes the values for which the table has columns. Null if they hold no valid key.
 * @param generation `newGeneration`, a generation that the row has, or the end of one
 */
export function changeOf(
  table: TableSchema,
  values: Values,
  generation: Generation,
): RowChange | null {
  const key = keyOf(table, values);
  if (key === null) return null;
  const cells = (generation.causalLength % 2 === 0 ? [] : table.dataColumns).flatMap((i) => {
    const column = table.columns[i] as ColumnSchema;
    const value = values.get(idOf(column));
    return value === undefined ? [] : [copiedCell(column, value)];
  });
  return {
    table: idOf(table),
    key,
    ...(generation === newGeneration ? generation : nameOfGeneration(generation)),
    cells,
  };
}

/**
 * Writes the change's cells into each of a row's generations, since a delete may end some of them and not the others. The
 * oldest comes first, and `CopyWriter.copy` gives each a later timestamp. So the main generation stays the same (CR38), and the
 * base of a counter counts once (CR37).
 */
export function intoGenerations(
  change: Pick<RowChange, "table" | "key" | "cells"> | null,
  generations: readonly Row[],
): RowChange[] {
  if (change === null || change.cells.length === 0) return [];
  const { table, key, cells } = change;
  const byAge = generations.toSorted((one, other) => {
    const [a, b] = [oldestWriteOf(one), oldestWriteOf(other)];
    return Number(isOlder(b, a)) - Number(isOlder(a, b));
  });
  return byAge.map((generation) => ({ table, key, ...nameOfGeneration(generation), cells }));
}

/** Inserts a copy, unless the row exists: a new generation might then replace one that a client of this node has begun. */
export function insertInto(row: Row, insert: RowChange): RowChange[] {
  return row.alive ? intoGenerations(insert, generationsOf(row)) : [insert];
}

/** The label of a custom policy has no version, since every receiver passes the value through its own join. */
export function copiedCell(column: ColumnSchema, value: Value): CellWrite {
  const cell = { column: idOf(column), value: storedIn(column, value) };
  return column.customPolicy === undefined ? cell : { ...cell, policy: column.customPolicy };
}

export function keyOf(table: TableSchema, values: Values): Value[] | null {
  const key = table.keyColumns.map((i) => {
    const column = table.columns[i] as ColumnSchema;
    return normaliseKey(values.get(idOf(column)) ?? null, column.affinity);
  });
  const isRefused = (value: Value, i: number): boolean =>
    value === null ||
    whyNotStored(table, table.columns[table.keyColumns[i] as number] as ColumnSchema, value) !==
      null;
  return key.some(isRefused) ? null : key;
}

export function storedIn({ policy, affinity }: ColumnSchema, value: Value): Value {
  return policy === "counter" ? countOf(value) : normalise(value, affinity);
}

/** Reads the rows with these keys, including those that stand aside, are deleted or never existed. */
export function readRows(
  engine: Engine,
  plan: TablePlan,
  keys: readonly (readonly Value[])[],
): Row[] {
  const texts = keys.map((key) => encodeKeyText(key));
  const batch = new RowBatch(engine, plan);
  batch.load(keys, texts);
  return keys.map((key, i) => batch.row(key, texts[i] as string));
}

/** The key and data values of a live row, by column id. */
export function valuesOf(rules: TableRules, row: Row): Map<string, Value> {
  const values = new Map<string, Value>();
  rules.keyColumns.forEach((column, i) => values.set(idOf(column), row.key[i] as Value));
  rules.dataColumns.forEach((column, i) => values.set(idOf(column), row.values[i] as Value));
  return values;
}

/** The values of the listed columns, under their new ids. */
export function renamed(
  values: Values,
  ids: Iterable<readonly [from: string, to: string]>,
): Values {
  const result = new Map<string, Value>();
  for (const [from, to] of ids) if (values.has(from)) result.set(to, values.get(from) as Value);
  return result;
}
