/**
 * Applies left-out writes (entries of `patina_left_out`), each at most once in the cluster (CT29). One transaction writes an
 * entry, removes it from the list and stores a *note* that it was applied. The notes of a command are then replicated together,
 * also after a crash.
 */
import { formatHlc } from "../../../../../core/clock/hlc.ts";
import type { CommitOutcome } from "../../../../../core/node/store.ts";
import {
  type Applied,
  appliedIn,
  appliedKind,
  AppliedWrites,
} from "../../../../../core/rejoin/applied-writes.ts";
import { schemaTable } from "../../../../../core/schema/schema-rows.ts";
import { failureLine, type LeftOutOptions } from "../../../service/operator-command.ts";
import {
  allLeftOut,
  countLeftOut,
  findLeftOut,
  leftOutIncrements,
  removeLeftOut,
} from "../../../store/database/left-out-table.ts";
import { typedSchemaTable } from "../../../store/schema/cluster-sources.ts";
import type { SqliteStore } from "../../../store/sqlite-store.ts";
import type { CommittedVersion, ListedIncrements } from "../../messages.ts";
import { versionsOf } from "../group-runner.ts";
import { EntryRefusedError, LeftOutEntry } from "./left-out-entry.ts";
import { addIncrements, areReceiptsStable } from "./listed-increments.ts";

/** The most entries of counter increments that are applied at once, since other writes to their tables wait meanwhile. */
const incrementsAtOnce = 200;

export class LeftOutWrites {
  readonly #store: SqliteStore;
  /** The timestamps of the versions that applied entries, by the number of their note. */
  readonly #timestamps = new Map<number, string>();
  /** The numbers of records and of entries when they were last compared. */
  #compared = "";
  /** Once false, it stays false: only a rebuild lists increments, and the writer process restarts after a rebuild. */
  #mayHaveIncrements = true;

  constructor(store: SqliteStore) {
    this.#store = store;
  }

  /** The ids of the replicated tables to which these entries would be written. */
  tablesOf(ids: readonly number[]): string[] {
    const tables = ids.flatMap((id) => {
      const stored = findLeftOut(this.#store.engine.statements, id);
      return (stored && new LeftOutEntry(this.#store, stored).plan?.id) ?? [];
    });
    return [...new Set(tables)];
  }

  /** Call while the node holds the migration lock. @returns also a `failureLine` for each entry that remains in the list */
  apply(ids: readonly number[], options: LeftOutOptions) {
    const { fence } = this.#store.engine;
    const applied = this.#applied();
    const versions: CommittedVersion[] = [];
    const failures: string[] = [];
    for (const id of ids) {
      try {
        const outcome = fence.lifted(() => this.#applyOne(id, applied, options));
        if (outcome?.type === "failed") failures.push(failureLine(id, outcome.error));
        else if (outcome !== null) versions.push(...versionsOf(outcome));
      } catch (error) {
        if (!(error instanceof EntryRefusedError)) throw error;
        failures.push(failureLine(id, error.message));
      }
    }
    return { versions: [...versions, ...this.#replicateNotes()], failures };
  }

  /** @returns null if there was nothing to write */
  #applyOne(id: number, applied: AppliedWrites, options: LeftOutOptions): CommitOutcome | null {
    const { engine, schemaChanges } = this.#store;
    const stored = findLeftOut(engine.statements, id);
    // Another node may have applied it in the meantime.
    if (stored === undefined) return null;
    const entry = new LeftOutEntry(this.#store, stored);
    if (entry.isAddedByNode) return this.#add(id, entry, applied);
    const counted = schemaChanges.trial(() => entry.counted());
    const remaining = applied.remaining(entry.listed, counted);
    if (remaining === null)
      return this.#store.commit(Date.now(), [], () => removeLeftOut(engine.statements, id));
    entry.checkPlace(options);
    const written = schemaChanges.trial(() => entry.statement(remaining, applied, options));
    let note = 0;
    const outcome = this.#store.transact(Date.now(), (transaction) => {
      engine.guardsMirror = true;
      if (written !== null) {
        transaction.run(...written);
        const [sql, parameters] = written;
        engine.source = { token: null, statements: [{ sql, parameters }] };
      }
      note = this.#replaceByNote(id, remaining.record);
    });
    if (outcome.type === "failed") return outcome;
    const [chunk] = outcome.chunks;
    const as = chunk && formatHlc(chunk.hlc);
    if (as !== undefined) this.#timestamps.set(note, as);
    applied.add({ ...remaining.record, as });
    return outcome;
  }

  #add(id: number, entry: LeftOutEntry, applied: AppliedWrites): CommitOutcome {
    const { engine, schemaChanges } = this.#store;
    const { chunks, record } = schemaChanges.trial(() => addIncrements(engine, entry, applied));
    const note = (): void => void this.#replaceByNote(id, record);
    const outcome = schemaChanges.own.receiveWith(Date.now(), chunks, note);
    if (outcome.type === "committed") applied.add(record);
    return outcome;
  }

  /** @returns the note's number */
  #replaceByNote(id: number, record: Applied): number {
    const { statements } = this.#store.engine;
    removeLeftOut(statements, id);
    const insert = statements.get("INSERT INTO patina_left_out_applied VALUES (NULL, ?)");
    return Number(insert.run(JSON.stringify(record)).lastInsertRowid);
  }

  /** The next entries that the node applies by itself (CT40), and whether a purge must come first. */
  get increments(): ListedIncrements | null {
    if (!this.#mayHaveIncrements) return null;
    const { engine } = this.#store;
    const ids: number[] = [];
    for (const stored of leftOutIncrements(engine.statements)) {
      if (new LeftOutEntry(this.#store, stored).isAddedByNode) ids.push(stored.id);
      if (ids.length === incrementsAtOnce) break;
    }
    this.#mayHaveIncrements = ids.length > 0;
    return ids.length === 0 ? null : { ids, awaitsPurge: !areReceiptsStable(engine) };
  }

  /** Call at the start, and when rows of the cluster's schema have arrived. Removes the entries that other nodes have applied. */
  settle(): CommittedVersion[] {
    const { engine } = this.#store;
    const versions = this.#replicateNotes();
    const count = countLeftOut(engine.statements);
    const records = count === 0 ? 0 : this.#recordTexts().length;
    if (records === 0 || this.#compared === `${records} ${count}`) return versions;
    const applied = this.#applied();
    const done = allLeftOut(engine.statements).filter(
      (stored) => applied.remaining(new LeftOutEntry(this.#store, stored).listed) === null,
    );
    const remove = (): void => done.forEach(({ id }) => removeLeftOut(engine.statements, id));
    if (done.length === 0 || this.#store.commit(Date.now(), [], remove).type === "committed")
      this.#compared = `${records} ${count - done.length}`;
    return versions;
  }

  /** If this fails, as on a full disk, the notes stay for the next attempt. */
  #replicateNotes(): CommittedVersion[] {
    const { engine, schemaChanges } = this.#store;
    const notes = this.#notes();
    if (notes.length === 0) return [];
    const outcome = schemaChanges.own.writeApplied(Date.now(), notes, () => {
      engine.statements.get("DELETE FROM patina_left_out_applied").run();
    });
    if (outcome.type === "failed") return [];
    this.#timestamps.clear();
    return versionsOf(outcome);
  }

  #notes(): Applied[] {
    const all = this.#store.engine.statements.get("SELECT * FROM patina_left_out_applied").all();
    return (all as { n: number; record: string }[]).map(({ n, record }) => {
      return { ...(JSON.parse(record) as Applied), as: this.#timestamps.get(n) };
    });
  }

  #recordTexts(): string[] {
    const { plans, statements } = this.#store.engine;
    if (!plans.has(schemaTable)) return [];
    const select = `SELECT sql FROM ${typedSchemaTable} WHERE kind = ? AND sql IS NOT NULL`;
    return statements.pluck(select).all(appliedKind) as string[];
  }

  #applied(): AppliedWrites {
    const applied = new AppliedWrites();
    for (const record of [...this.#recordTexts().flatMap(appliedIn), ...this.#notes()])
      applied.add(record);
    return applied;
  }
}
