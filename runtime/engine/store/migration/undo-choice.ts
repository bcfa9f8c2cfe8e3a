/** Chooses what `patina schema undo` restores on this node, or says why it cannot. */
import {
  activeChanges,
  isSameSchema,
  latestUndo,
  nameOfStep,
  revertChange,
  type SchemaStep,
} from "../../../../core/schema/schema-history.ts";
import { restoredBy } from "../../../../core/schema/schema-undo.ts";
import type { Engine } from "../database/engine.ts";
import { storedSchema } from "../file/stored-statements.ts";
import type { SchemaSource } from "../../../../core/schema/schema-source.ts";
import {
  droppedIn,
  type Lost,
  undoKeptMs,
  type UndoRecord,
  type UndoRecords,
} from "./schema-undo.ts";
import type { Lack, OtherNode, UndoSources } from "./undo-sources.ts";

/** The last change to the cluster's schema, as this node can undo it. */
export interface Undoable {
  readonly record: UndoRecord;
  /** The schema to restore; null if it is already restored and only rows are still missing. */
  readonly schema: readonly SchemaSource[] | null;
  /** The id of the change. */
  readonly change: string;
  /** The parts of the record to copy back. */
  readonly lost: readonly Lost[];
}

/** Why this node has nothing to undo. */
export type NotUndoable =
  /** There is no such change, or it is too old to undo. */
  | { readonly why: "none" }
  /** The change reached this node together with others, or before the node joined. */
  | { readonly why: "elsewhere"; readonly ask: OtherNode | null }
  /** This node lacks rows that the change dropped. */
  | ({ readonly why: "incomplete" } & Lack)
  | {
      readonly why: "another";
      /** The change that would be undone next. */
      readonly next: { readonly name: string; readonly atMs: number };
      /**
       * Where the last change is already undone: for all rows, or for those of this region, or only for those of other
       * regions. Null if a different change was requested.
       */
      readonly undone: "everywhere" | "here" | "elsewhere" | null;
    };

export class UndoChoice {
  readonly #engine: Engine;
  readonly #undo: UndoRecords;
  readonly #sources: UndoSources;

  constructor(engine: Engine, undo: UndoRecords, sources: UndoSources) {
    this.#engine = engine;
    this.#undo = undo;
    this.#sources = sources;
  }

  /**
   * The last change to the cluster's schema that has not been undone.
   * @param asked the name of the change the caller expects; null accepts only the very last, so that a repeated command
   *   does not undo an earlier one
   * @param mayLack accepts that this node has only some of the dropped rows
   */
  next(
    steps: readonly SchemaStep[],
    wallMs: number,
    asked: string | null = null,
    mayLack = false,
  ): Undoable | NotUndoable {
    const records = this.#undo.all();
    const checked = (found: Undoable, unsaved: Lack | null = null): Undoable | NotUndoable => {
      const lack = unsaved ?? this.#sources.lack(found.record, found.lost, steps);
      return lack === null || mayLack ? found : { why: "incomplete", ...lack };
    };
    // In the order of the undos: the rows of a table must be back before the values of a column.
    const missing = records.flatMap((record) => this.#missingInRegion(steps, record));
    for (const { undoes } of steps) {
      const partly = missing.find(({ change }) => change === undoes);
      if (partly !== undefined) return checked(partly);
    }
    const back = asked === null ? latestUndo(steps) : null;
    const now = storedSchema(this.#engine.db);
    for (const step of activeChanges(steps)) {
      const { id, atMs } = step;
      if (wallMs - atMs > undoKeptMs) break;
      const record = records.find((one) => one.id === id && one.isShared !== true);
      const schema = record && revertChange(record.before, record.after ?? now, now);
      const unsaved = this.#sources.unsaved(step, steps, records);
      // Two operators may have made the same change concurrently.
      const isTwin = schema !== undefined && record?.lost.length === 0 && isSameSchema(schema, now);
      if (isTwin && (unsaved === null || mayLack)) continue;
      const name = nameOfStep(id);
      if (back !== null || (asked !== null && asked !== name))
        return { why: "another", next: { name, atMs }, undone: back && this.#reachOf(back) };
      if (record === undefined || schema === undefined)
        return { why: "elsewhere", ask: this.#sources.actorOf(step) };
      const sources = schema.map(({ sql }, i) => ({ name: `schema ${i + 1}`, text: sql }));
      return checked({ record, schema: sources, change: id, lost: record.lost }, unsaved);
    }
    return { why: "none" };
  }

  #reachOf(undos: readonly SchemaStep[]): "everywhere" | "here" | "elsewhere" {
    if (undos.every(({ region }) => region === null)) return "everywhere";
    return undos.some(({ region }) => region === this.#engine.region.name) ? "here" : "elsewhere";
  }

  /** The saved regional rows of changes that were undone only in other regions, by change. */
  #missingInRegion(steps: readonly SchemaStep[], record: UndoRecord): Undoable[] {
    const { byId, plans } = this.#engine;
    const changeOf = (lost: Lost): string | null => {
      if (!lost.regional) return null;
      const back = restoredBy(steps, droppedIn(record, lost));
      if (back === null && record.isShared === true) return null;
      // The undo of an earlier release does not record the new ids, but it restores the names.
      const change = back?.step.undoes ?? record.id;
      const plan = back === null ? plans.get(lost.table) : byId.get(back.table);
      const isMissing = isUndone(steps, change) && this.undoHere(steps, change) === undefined;
      return isMissing && plan?.schema.regional === true ? change : null;
    };
    return [...Map.groupBy(record.lost, changeOf)].flatMap(([change, lost]) =>
      change === null ? [] : [{ record, schema: null, change, lost }],
    );
  }

  /** The undo that restored this region's rows. */
  undoHere(steps: readonly SchemaStep[], change: string | null): SchemaStep | undefined {
    const { name } = this.#engine.region;
    return steps.find(({ undoes, region }) => undoes === change && region === name);
  }

  /** Whether everything in the record has been restored. */
  isUsedUp(steps: readonly SchemaStep[], record: UndoRecord): boolean {
    if (record.isShared === true || !isUndone(steps, record.id)) return false;
    const waiting = [...this.#missingInRegion(steps, record), ...this.#undo.lateParts([record])];
    return waiting.length === 0;
  }
}

function isUndone(steps: readonly SchemaStep[], id: string): boolean {
  return steps.some(({ undoes }) => undoes === id);
}
