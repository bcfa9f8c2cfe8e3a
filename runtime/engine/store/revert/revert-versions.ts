/**
 * Turns a revert into versions. They are not run as statements but merged like a peer's, so no trigger fires and no
 * foreign key cascades: what those did was recorded too, and is reverted by itself.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import { compareHlc, formatHlc, type Hlc } from "../../../../core/clock/hlc.ts";
import { endOf, generationBornIn, nameOfGeneration } from "../../../../core/crdt/generation.ts";
import { mainGenerationOf } from "../../../../core/crdt/main-generation.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import type { ColumnSchema } from "../../../../core/crdt/schema.ts";
import { generationsOf } from "../../../../core/crdt/slots.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import { isBracket } from "../../../../core/order/brackets.ts";
import type { Reversal } from "../../../../core/revert/row-writes.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import type { Generation, RowChange, VersionName } from "../../../../core/wire/changes.ts";
import type { Engine } from "../database/engine.ts";
import { deleted } from "../history/recorder.ts";
import type { RecordedRow } from "../history/records.ts";
import type { ChangedRow } from "../history/row-codec.ts";
import { CopyWriter, copiedCell, newGeneration } from "../migration/copy-writer.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import type { JobOptions, JobReport, RevertNote } from "./jobs.ts";
import type { RowRevert } from "./row-revert.ts";

/** What one version does to one row. */
export interface RowPart {
  readonly table: TablePlan;
  readonly row: Row;
  readonly changes: readonly RowChange[];
  /** For the history. */
  readonly type: RecordedRow["type"];
  readonly recorded: ChangedRow;
  /** The writes that it takes back or brings back. */
  readonly reverts: readonly VersionName[];
}

interface Version {
  readonly chunk: Chunk;
  readonly parts: readonly RowPart[];
  readonly adds: boolean;
}

export class RevertVersions {
  readonly #engine: Engine;
  readonly #wallMs: number;
  readonly #writer: CopyWriter;
  readonly #versions: Version[] = [];
  /** The rows that return, with their new generations and values. */
  readonly #returned = new Map<
    Row,
    { readonly generation: Generation; readonly values: readonly Value[] }
  >();

  constructor(engine: Engine, wallMs: number) {
    this.#engine = engine;
    this.#wallMs = wallMs;
    this.#writer = new CopyWriter(engine, wallMs);
  }

  /**
   * Writes a version for each timestamp that the rows need.
   * @param isFollowed whether increments follow, which peers are to apply together with the rows
   */
  restore(rows: readonly RowRevert[], isFollowed: boolean): void {
    const groups = new Map<string, { timestamp: Hlc; parts: RowPart[] }>();
    const add = ({ settled }: RowRevert, timestamp: Hlc, part: RowPart): void => {
      // A version names its transactions for all its rows, so rows in which one of them is settled need another version.
      const others = settled.map(({ actor, version }) => ` ${actor}/${version}`).join("");
      const name = `${formatHlc(timestamp)} ${this.#engine.actorOf(part.table)}${others}`;
      getOrAdd(groups, name, () => ({ timestamp, parts: [] })).parts.push(part);
    };
    // A delete wins whatever its timestamp, so all can share one.
    let last: Hlc = { ms: 0, counter: 0 };
    for (const { plan } of rows)
      if (plan.ends.length > 0 && compareHlc(plan.timestamp, last) > 0) last = plan.timestamp;
    for (const row of rows) {
      const { ends, insert, timestamp, cells } = row.plan;
      if (ends.length > 0) add(row, last, ending(row));
      if (insert !== null) add(row, timestamp, inserting(row, insert));
      for (const some of Map.groupBy(cells, (cell) => formatHlc(cell.timestamp)).values())
        add(row, some[0]?.timestamp as Hlc, updating(row, some));
    }
    if (groups.size > 1 || (groups.size > 0 && isFollowed)) this.#writer.beginWhole();
    for (const name of [...groups.keys()].sort()) {
      const { timestamp, parts } = groups.get(name) as { timestamp: Hlc; parts: RowPart[] };
      const chunk = this.#write(timestamp, parts, false);
      for (const { type, row, recorded } of parts)
        if (type === "insert")
          this.#returned.set(row, {
            generation: generationBornIn(chunk),
            values: recorded.values as Value[],
          });
    }
  }

  /** The generation and the values of a row that `restore` has brought back. */
  returned(
    row: Row,
  ): { readonly generation: Generation; readonly values: readonly Value[] } | undefined {
    return this.#returned.get(row);
  }

  /** Writes the counter increments. @param replaced the latest timestamp of the running totals that they replace */
  add(parts: readonly RowPart[], replaced: Hlc): void {
    for (const some of Map.groupBy(parts, ({ table }) => this.#engine.actorOf(table)).values())
      this.#write(this.#writer.tick(replaced), some, true);
  }

  #write(timestamp: Hlc, parts: readonly RowPart[], adds: boolean): Chunk {
    const changes = parts.flatMap((part) => part.changes);
    this.#writer.writeAt((parts[0] as RowPart).table.schema, changes, timestamp);
    const chunk = this.#writer.chunks.at(-1) as Chunk;
    this.#versions.push({ chunk, parts, adds });
    return chunk;
  }

  finish(): readonly Chunk[] {
    this.#writer.endWhole();
    return this.#writer.chunks;
  }

  /**
   * Records the revert's own versions in the history. Call in the transaction that stores them.
   * @param settled the transactions to name only for the rows in which this revert has changed them
   */
  record({ undone, redone }: Reversal, settled: VersionSet, { token, command }: JobOptions): void {
    const { history } = this.#engine;
    if (history === null) return;
    const statements = [{ sql: command, parameters: [] }];
    const named = VersionSet.of(settled.ranges());
    for (const version of this.#versions) {
      const [back, again] = [new VersionSet(), new VersionSet()];
      history.begin();
      for (const { table, type, recorded, reverts } of version.parts) {
        history.add(table, type, recorded);
        for (const { actor, version: n } of reverts)
          for (const set of [named, redone.has(actor, n) ? again : back])
            set.add({ actor, from: n, to: n });
      }
      // Transactions that cancel each other need no write, but must return together if this revert is reverted.
      if (version === this.#versions.at(-1)) {
        for (const range of undone.without(named).ranges()) back.add(range);
        for (const range of redone.without(named).ranges()) again.add(range);
      }
      const note: RevertNote = {
        undone: back.ranges(),
        redone: again.ranges(),
        adds: version.adds,
      };
      history.end(version.chunk, this.#wallMs, {
        token,
        statements,
        reverts: JSON.stringify(note),
      });
    }
  }

  get written(): JobReport["written"] {
    const byActor = Map.groupBy(this.#writer.chunks, ({ actor }): ActorId => actor);
    return Array.from(byActor, ([actor, chunks]) => {
      const versions = chunks.filter((chunk) => !isBracket(chunk)).map(({ version }) => version);
      const head = (chunks.at(-1) as Chunk).version;
      return { actor, from: versions[0] as number, to: versions.at(-1) as number, head };
    });
  }
}

function ending({ table, row, plan, reverts, values }: RowRevert): RowPart {
  const changes = plan.ends.map((generation) => ({
    table: table.id,
    key: row.key,
    ...endOf(generation),
    cells: [],
  }));
  const found = { key: row.key, before: row.values };
  const recorded = values === null ? deleted(found, row) : { ...found, values };
  return { table, row, changes, type: values === null ? "delete" : "update", recorded, reverts };
}

function inserting({ table, row, reverts }: RowRevert, values: readonly Value[]): RowPart {
  const cells = table.rules.dataColumns.map((column, i) => copiedCell(column, values[i] as Value));
  const changes = [{ table: table.id, key: row.key, ...newGeneration, cells }];
  const recorded = { key: row.key, before: [], values };
  return { table, row, changes, type: "insert", recorded, reverts };
}

function updating({ table, row, reverts }: RowRevert, cells: RowRevert["plan"]["cells"]): RowPart {
  const sent = cells.map(({ column, written }) =>
    copiedCell(table.rules.dataColumns[column] as ColumnSchema, written),
  );
  const generation = nameOfGeneration(mainGenerationOf(generationsOf(row)) as Row);
  const values = row.values.slice();
  for (const { column, value } of cells) values[column] = value;
  const changes = [{ table: table.id, key: row.key, ...generation, cells: sent }];
  const recorded = { key: row.key, before: row.values, values };
  return { table, row, changes, type: "update", recorded, reverts };
}
