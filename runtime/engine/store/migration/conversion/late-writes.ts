/**
 * A node that wrote while another migrated without it converts those writes when the migration arrives, or lists them in
 * `patina_left_out` (TU06). Only the node that wrote can do that: nobody else knows for which schema a write was meant.
 */
import { getOrAdd } from "../../../../../core/base/get-or-add.ts";
import type { Chunk, CommitOutcome } from "../../../../../core/node/store.ts";
import type { Engine } from "../../database/engine.ts";
import {
  type Conversion,
  conversionIds,
  type ConversionStep,
  definedBy,
  readConversion,
  tablesOf,
} from "./conversions.ts";
import { isTable } from "../../tables/rowid-clocks.ts";
import { VersionSet } from "../../../../../core/sync/version-set.ts";
import { readSavedWrites } from "./saved-writes.ts";
import { readCarriedWrites, readWrites, unseenVersions, writesByRow } from "./unseen-writes.ts";
import { ScratchTable } from "./scratch-table.ts";
import { type Correction, Corrections } from "./corrections.ts";
import type { PreparedStep } from "./late-row.ts";
import { statementColumns } from "./statement-columns.ts";
import { CopyWriter } from "../copy-writer.ts";
import { addLeftOut } from "../../database/left-out-table.ts";
import { withholdLateRows } from "../late-rows.ts";
import type { RowChange } from "../../../../../core/wire/changes.ts";
import { encodeKeyText } from "../../../../../core/crdt/key.ts";
import type { SchemaStep } from "../../../../../core/schema/schema-history.ts";
import { erasedStep } from "./erased-steps.ts";
import { withoutCounted } from "./dropped-totals.ts";
import { notConverted } from "../../../../../core/node/left-out.ts";

/**
 * The conversions (records of migrations) for which this database has corrected its writes. Doing that twice would convert them
 * twice.
 */
const settledTable = "patina_converted";

/** Stores versions of this node and runs `also`, in one transaction. */
type StoreVersions = (wallMs: number, chunks: readonly Chunk[], also: () => void) => CommitOutcome;

export class LateWrites {
  readonly #engine: Engine;
  readonly #store: StoreVersions;
  readonly #steps: () => readonly SchemaStep[];
  /** The conversions that have been looked at since the store was opened. */
  readonly #seen = new Set<string>();
  #mayHaveNews = true;
  readonly #report: string[] = [];

  /** @param steps all changes of the schema */
  constructor(engine: Engine, store: StoreVersions, steps: () => readonly SchemaStep[]) {
    this.#steps = steps;
    this.#engine = engine;
    this.#store = store;
  }

  /** Call when rows of the cluster's schema have changed. */
  wake(): void {
    this.#mayHaveNews = true;
  }

  takeReport(): readonly string[] {
    return this.#report.length === 0 ? [] : this.#report.splice(0);
  }

  get mayHaveNews(): boolean {
    return this.#mayHaveNews;
  }

  /**
   * Converts this node's writes for newly arrived migrations. Call after each merge, before the log drops the versions that the
   * merge has overwritten. @returns null if there was nothing to do
   */
  settle(wallMs: number): CommitOutcome | null {
    if (!this.#mayHaveNews) return null;
    const engine = this.#engine;
    const ids = conversionIds(engine).filter((id) => !this.#seen.has(id));
    const conversions = ids
      .filter((id) => !id.startsWith(engine.identity.actor) && !this.#isSettled(id))
      .flatMap((id) => readConversion(engine, id) ?? [])
      // A purge strips a record only after this has dealt with it.
      .filter(({ logId }) => engine.timestamps.find(logId) === null);
    const outcome = this.#correct(wallMs, conversions, null);
    // The disk may be full; retries after the next command.
    if (outcome?.type === "failed") return outcome;
    for (const id of ids) this.#seen.add(id);
    this.#mayHaveNews = false;
    return outcome;
  }

  /** Call on a snapshot into which the writes of the `former` database have just been carried. */
  settleRebuilt(wallMs: number, former: Engine): CommitOutcome | null {
    const engine = this.#engine;
    // The snapshot's sender converts its writes itself, and this node those that it has brought unchanged (CT24).
    engine.formerActors.discardClosed();
    for (const log of former.actors.logs) {
      const carried = engine.actors.find(log.actor);
      const head = Math.min(former.ownHeadOf(log), carried?.head ?? 0);
      if (carried !== undefined && head > 0) engine.formerActors.add(carried.n, head);
    }
    const known = new Set(conversionIds(former));
    const ids = conversionIds(engine);
    const conversions = ids
      .filter((id) => !known.has(id))
      .flatMap((id) => readConversion(engine, id) ?? [])
      .map((one) => ({ ...one, logId: Infinity }));
    const outcome = this.#correct(wallMs, conversions, former);
    // The new log does not show which of the node's writes came before them.
    if (ids.length > 0) engine.inTransaction(() => this.#markSettled(ids));
    return outcome;
  }

  #markSettled(ids: readonly string[]): void {
    const { db } = this.#engine;
    db.exec(`CREATE TABLE IF NOT EXISTS ${settledTable} (id TEXT PRIMARY KEY) WITHOUT ROWID`);
    const mark = db.prepare(`REPLACE INTO ${settledTable} VALUES (?)`);
    for (const id of ids) mark.run(id);
  }

  #isSettled(id: string): boolean {
    const { db, statements } = this.#engine;
    if (!isTable(db, settledTable)) return false;
    return statements.get(`SELECT 1 FROM ${settledTable} WHERE id = ?`).get(id) !== undefined;
  }

  #correct(
    wallMs: number,
    conversions: readonly Conversion[],
    former: Engine | null,
  ): CommitOutcome | null {
    const engine = this.#engine;
    const versions = VersionSet.of(conversions.flatMap((one) => unseenVersions(engine, one)));
    const unseen = versions.ranges();
    if (unseen.length === 0) return null;
    const tables = tablesOf(conversions.flatMap(({ steps }) => steps));
    const isRebuilt = former !== null;
    const rows = writesByRow(
      isRebuilt
        ? readCarriedWrites(engine, former, unseen, tables)
        : readWrites(engine, unseen, tables, readSavedWrites(engine)),
    );
    if (rows.size === 0) return null;
    engine.flushNow();
    const scratches = new Map<string, ScratchTable>();
    try {
      const steps = this.#prepare(conversions, scratches);
      const corrections = new Corrections(engine, wallMs, steps, rows);
      for (const writes of rows.values()) corrections.add(writes, versions);
      // A rebuild has listed the writes to what is gone.
      corrections.leftOut = isRebuilt
        ? corrections.leftOut.filter(({ reason, source }) => reason === notConverted && !source)
        : [...withoutCounted(engine, this.#steps(), corrections.leftOut)];
      return this.#write(wallMs, conversions, corrections);
    } finally {
      for (const scratch of scratches.values()) scratch.close();
    }
  }

  #prepare(
    conversions: readonly Conversion[],
    scratches: Map<string, ScratchTable>,
  ): PreparedStep[] {
    const engine = this.#engine;
    const stored = conversionIds(engine).flatMap((id) => readConversion(engine, id) ?? []);
    return conversions.flatMap((conversion) => {
      // Both sides of a partition may have run the same migration.
      const rivals = stored.filter(
        (one) => one.logId < conversion.logId && areConcurrent(one, conversion),
      );
      const done = new Set(rivals.flatMap(({ steps }) => steps.map((one) => JSON.stringify(one))));
      return conversion.steps.flatMap((recorded): PreparedStep[] => {
        const step = remainderOf(recorded, done);
        const table = definedBy(step.table);
        if (table === null) return [];
        if (table.regional === true && conversion.region !== engine.region.name) return [];
        const next = step.kind === "redefined" && step.next !== null ? definedBy(step.next) : null;
        const columns = step.kind === "statement" ? statementColumns(step.sql, step.table) : null;
        const scratch = () =>
          getOrAdd(scratches, step.table, () => new ScratchTable(step.table, table));
        return [{ conversion, step, table, next, columns, scratch }];
      });
    });
  }

  #write(
    wallMs: number,
    conversions: readonly Conversion[],
    corrections: Corrections,
  ): CommitOutcome {
    const engine = this.#engine;
    const { writes, leftOut, withheld, converted } = corrections;
    const writer = new CopyWriter(engine, wallMs);
    writer.beginWhole();
    const versions = Map.groupBy(writes, (one) => `${one.replaces?.ms} ${one.change.table}`);
    for (const version of versions.values()) {
      const [{ table, replaces }] = version as [Correction];
      const changes = byRow(version.map(({ change }) => change));
      if (replaces === null) writer.copy(table, changes);
      else writer.replace(table, changes, replaces);
    }
    writer.endWhole();
    const outcome = this.#store(wallMs, writer.chunks, () => {
      this.#markSettled(conversions.map(({ id }) => id));
      addLeftOut(engine.statements, leftOut);
      withholdLateRows(engine, withheld);
    });
    if (outcome.type === "committed" && converted + leftOut.length > 0)
      this.#report.push(
        `rows that were written here while another node migrated: ${converted} converted, ${leftOut.length} listed by patina left-out`,
      );
    return outcome;
  }
}

/** What is left to do of a step after the steps of concurrent migrations. @param done those steps, as JSON */
export function remainderOf(step: ConversionStep, done: ReadonlySet<string>): ConversionStep {
  if (done.size === 0) return step;
  const erased = erasedStep(step);
  // An erased statement may have been this one, and to run that twice would convert the rows twice.
  if ("isErased" in erased && done.has(JSON.stringify(erased))) return erased;
  return done.has(JSON.stringify(step)) ? { kind: "written", table: step.table } : step;
}

function areConcurrent(a: Conversion, b: Conversion): boolean {
  const lacks = ({ held }: Conversion, { id }: Conversion): boolean => {
    const [actor = "", version] = id.split("/");
    return (held[actor] ?? 0) < Number(version);
  };
  return a.id !== b.id && lacks(a, b) && lacks(b, a);
}

/** One change for each row, in the order of their keys. */
function byRow(changes: readonly RowChange[]): RowChange[] {
  const rows = [...Map.groupBy(changes, ({ key }) => encodeKeyText(key))];
  return rows
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([, parts]) => ({
      ...(parts[0] as RowChange),
      cells: parts.flatMap(({ cells }) => cells),
    }));
}
