/**
 * Erases hidden cells: the losing values that a concurrently inserted row (one with several generations) stores but does not show
 * (CR41). The state hash covers them, so a node that simply deleted them would diverge from its peers. Instead, one member
 * overwrites them with the visible values in ordinary versions, and the others wait for those versions (CT46).
 */
import { assert } from "../../../../core/base/assert.ts";
import { formatHlc, type Hlc } from "../../../../core/clock/hlc.ts";
import { type Overwrite, overwritesOf } from "../../../../core/crdt/hidden-cells.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { nameOfGeneration } from "../../../../core/crdt/generation.ts";
import type { Origin } from "../../../../core/crdt/origin.ts";
import type { ColumnSchema } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { PurgeState } from "../../../../core/node/purge-state.ts";
import type { CommitOutcome } from "../../../../core/node/store.ts";
import type { RowChange } from "../../../../core/wire/changes.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { CopyWriter, copiedCell, readRows } from "../../store/migration/copy-writer.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import type { Erasing } from "../../store/erase/free-space.ts";
import { waitForTurnMs } from "./turns.ts";

const batchRows = 256;
const task = "overwrite the older values of concurrently inserted rows";

/** Some rows of a table, by its id, and the purge for which they are erased. */
interface Batch {
  readonly table: string;
  readonly keys: readonly (readonly Value[])[];
  readonly collection: PurgeState;
  readonly isStable: (origin: Origin) => boolean;
}

export class HiddenCells {
  readonly #store: SqliteStore;
  #due: Batch | null = null;
  /** Descriptions of the hidden cells that could not be overwritten, one for each table, for the operator. */
  kept: readonly string[] = [];

  constructor(store: SqliteStore) {
    this.#store = store;
  }

  /** Whether `erase` waits for a call of `write`. */
  get isDue(): boolean {
    return this.#due !== null;
  }

  /** Erases only what the purge covers at the time of the call, so that later writes cannot hold it up. */
  *erase(): Erasing {
    const { purges, severalGenerations, byId } = this.#store.engine;
    const [{ collection }, { stable }] = [purges, purges.purged];
    // A cell that came by repair has no version number.
    const isStable = ({ actor, version }: Origin) => version === 0 || stable.has(actor, version);
    const kept: string[] = [];
    for (const [table, listed] of severalGenerations) {
      const keys = [...listed.values()];
      const count = yield* this.#eraseRows({ table, keys, collection, isStable });
      const name = byId.get(table)?.schema.name;
      if (name === undefined) severalGenerations.delete(table);
      if (name === undefined || count === 0) continue;
      const rows = `${count} concurrently inserted ${count === 1 ? "row" : "rows"} of ${name}`;
      const orElse = collection.hasAbsentees
        ? ", or the absent members return or are forgotten"
        : "";
      kept.push(`older values of ${rows}, until you replace or delete the rows${orElse}`);
    }
    this.kept = kept;
    // The clock tables have the old cells for as long as the new ones are only buffered.
    this.#store.fold();
  }

  /** @returns how many of the rows keep hidden cells */
  *#eraseRows(all: Batch): Generator<string | null, number> {
    const isRegional = this.#store.engine.byId.get(all.table)?.schema.regional === true;
    let [kept, waitMs] = [0, waitForTurnMs(this.#store, all.collection, isRegional)];
    for (let at = 0; at < all.keys.length; at += batchRows) {
      const batch = { ...all, keys: all.keys.slice(at, at + batchRows) };
      const turnAtMs = machineMs() + waitMs;
      const isOpen = (): boolean => this.#read(batch).some((one) => mayWrite(batch, one));
      while (machineMs() < turnAtMs && isOpen()) yield `it waits for another member to ${task}`;
      if (isOpen()) {
        [this.#due, waitMs] = [batch, 0];
        yield null;
        while (this.isDue) yield `it has yet to ${task}`;
      }
      const left = this.#read(batch).filter((one) => !mayWrite(batch, one));
      kept += new Set(left.map(({ row }) => row)).size;
      this.#unlist(batch);
      yield null;
    }
    return kept;
  }

  #read({ table, keys, isStable }: Batch): Overwrite[] {
    const { engine } = this.#store;
    const plan = engine.byId.get(table);
    if (plan === undefined) return [];
    return readRows(engine, plan, keys).flatMap((row) =>
      overwritesOf(plan.rules, row, isStable, Date.now()),
    );
  }

  /** Removes the rows without hidden cells from the list. They need not be checked until they are written again. */
  #unlist(batch: Batch): void {
    const listed = this.#store.engine.severalGenerations.get(batch.table);
    const left = this.#read({ ...batch, isStable: () => true });
    for (const key of batch.keys) listed?.delete(encodeKeyText(key));
    for (const { row } of left) listed?.set(row.keyText, row.key);
  }

  /** Writes the versions that `erase` waits for. The caller must send them to the peers. */
  write(wallMs: number): CommitOutcome {
    const [{ engine, schemaChanges }, batch] = [this.#store, this.#due];
    assert(batch !== null, "hidden cells are overwritten only when that is due");
    const writer = new CopyWriter(engine, wallMs);
    const overwrites = this.#read(batch).filter((one) => mayWrite(batch, one));
    const versions = Map.groupBy(overwrites, ({ timestamp }) => formatHlc(timestamp as Hlc));
    for (const version of versions.values()) {
      const [{ rules, timestamp }] = version as [Overwrite];
      writer.writeAt(rules.schema, version.flatMap(changesOf), timestamp as Hlc);
    }
    const outcome = schemaChanges.own.receiveWith(wallMs, writer.chunks, () => {});
    if (outcome.type === "committed") this.#due = null;
    return outcome;
  }
}

/** An absent member may have deleted only the generation that hides a cell, which would then show again. */
function mayWrite({ collection }: Batch, { timestamp }: Overwrite): boolean {
  return collection.hasAbsentees !== true && timestamp !== null;
}

function changesOf({ rules, row, column, generations }: Overwrite): RowChange[] {
  const cells = [
    copiedCell(rules.dataColumns[column] as ColumnSchema, row.values[column] as Value),
  ];
  return generations.map((generation) => ({
    table: rules.id,
    key: row.key,
    ...nameOfGeneration(generation),
    cells,
  }));
}
