/**
 * Applies the node's schema files and the cluster's schema rows to the database, and saves what an undo will need. Versions that
 * waited for a table or column are applied as soon as it exists.
 */
import {
  type SchemaStep,
  activeChanges,
  stepsIn,
  tablesDigest,
} from "../../../../core/schema/schema-history.ts";
import { goneIn, schemaTable } from "../../../../core/schema/schema-rows.ts";
import type { ReceiveOutcome, VersionOutcome } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { isSomeDue, releaseCopies, releaseQuarantined } from "../merge/quarantine.ts";
import type { ApplyOptions } from "../schema/apply-schema.ts";
import type { ClusterSchema } from "../schema/cluster-schema.ts";
import { MissingAsideTableError } from "../tables/row-store.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import type { LateRows } from "./late-rows.ts";
import { replicatedIn } from "../schema/rebuilt.ts";
import type { UndoSources } from "./undo-sources.ts";
import type { UndoRecords } from "./schema-undo.ts";
import { type SchemaSource, splitSchema } from "../../../../core/schema/schema-source.ts";
import type { TableChanges } from "./table-changes.ts";
import type { ChangingStore } from "./changing-store.ts";

interface Parts {
  readonly store: ChangingStore;
  readonly engine: Engine;
  readonly tables: TableChanges;
  readonly cluster: ClusterSchema;
  readonly undo: UndoRecords;
  readonly sources: UndoSources;
  readonly late: Pick<LateRows, "take" | "takes">;
  /** Called before each schema is applied, since it may bring work for late writes. */
  readonly wake: () => void;
}

export class SchemaFollower {
  readonly #store: ChangingStore;
  readonly #engine: Engine;
  readonly #tables: TableChanges;
  readonly #cluster: ClusterSchema;
  readonly #undo: UndoRecords;
  readonly #sources: UndoSources;
  readonly #late: Pick<LateRows, "take" | "takes">;
  readonly #wake: () => void;
  /** Rises whenever the cluster may have changed the schema or the quarantine, so that callers know to read them again. */
  followed = 0;
  /** The versions of copied rows that the last `apply` has merged when it created their tables. */
  #filled: readonly VersionOutcome[] = [];

  constructor(parts: Parts) {
    this.#store = parts.store;
    this.#engine = parts.engine;
    this.#tables = parts.tables;
    this.#cluster = parts.cluster;
    this.#undo = parts.undo;
    this.#sources = parts.sources;
    this.#late = parts.late;
    this.#wake = parts.wake;
  }

  /** Applies the node's own schema files. @throws SchemaRefusedError */
  migrate(wallMs: number, sources: readonly SchemaSource[], options: ApplyOptions): ReceiveOutcome {
    this.#store.guard(() => {
      this.apply(sources, options);
    });
    return this.#store.merge(() => releaseQuarantined(this.#engine, wallMs));
  }

  /** @param sources the node's schema files; null to keep the previous ones. @returns whether anything changed. */
  apply(sources: readonly SchemaSource[] | null, options: ApplyOptions): boolean {
    const changed = this.#applySources(sources, options);
    this.#tables.adoptGone();
    const { db } = this.#engine;
    const pending = this.#undo.pending();
    if (pending.length > 0)
      this.#engine.inTransaction(() => this.#undo.settle(pending, storedSchema(db)));
    const steps = stepsIn(this.#cluster.rows());
    if (changed) this.#undo.followRestored(activeChanges(steps)[0]?.id);
    this.#undo.followLocalRows(steps);
    return changed;
  }

  #applySources(sources: readonly SchemaSource[] | null, options: ApplyOptions): boolean {
    const steps = stepsIn(this.#cluster.rows());
    const fill = (): void => {
      this.#filled = releaseCopies(this.#engine);
    };
    this.#wake();
    return this.#cluster.apply(sources, options, (all, given) => {
      if (all !== null) this.#keepForUndo(all);
      const keepRows = this.#undo.rowKeeper(steps, all ?? []);
      const leaving: ApplyOptions["leaving"] = (plan, rows) => {
        this.#late.take(steps, plan, rows);
        keepRows(plan, rows);
      };
      const how = { ...given, leaving, localUndo: this.#undo.localUndo(steps) };
      const needsRows = (plan: TablePlan): boolean => this.#late.takes(steps, plan);
      this.#filled = [];
      try {
        const hasCopies = steps.some(({ copies }) => copies);
        return this.#tables.change(all, { ...how, fill: hasCopies ? fill : undefined }, needsRows);
      } catch (error) {
        if (!(error instanceof MissingAsideTableError)) throw error;
        // SQLite rejected a copied row. Retry without the copies: their later release from quarantine creates an aside
        // table for it.
        return this.#tables.change(all, how, needsRows);
      }
    });
  }

  /**
   * Applies any schema rows that a merge brought.
   * @returns the merge's outcome, plus the versions this released from quarantine.
   */
  followAfter(wallMs: number, outcome: ReceiveOutcome): ReceiveOutcome {
    const cluster = this.#cluster;
    if (!cluster.isBehind && !cluster.isAwaited(outcome)) return outcome;
    const late = new Map<string, VersionOutcome>(
      this.follow(wallMs).map((one) => [`${one.actor} ${one.version}`, one]),
    );
    const versions = outcome.versions.map((one) => {
      const key = `${one.actor} ${one.version}`;
      const now = one.type === "quarantined" ? (late.get(key) ?? one) : one;
      late.delete(key);
      return now;
    });
    return { ...outcome, versions, late: [...late.values()], summary: this.#engine.summary() };
  }

  /** Catches up with the cluster's schema. @returns the versions this released from quarantine. */
  follow(wallMs: number | null): readonly VersionOutcome[] {
    const applied: VersionOutcome[] = [];
    const release = (): void => {
      applied.push(...this.#store.merge(() => releaseQuarantined(this.#engine, wallMs)).versions);
    };
    this.followed++;
    this.#store.guard(() =>
      this.#cluster.makeTable((sources, options) => this.#tables.apply(sources, options)),
    );
    release();
    // The released versions may themselves change the schema.
    while (this.#cluster.isBehind) {
      this.#store.guard(() => this.apply(null, {}));
      applied.push(...this.#filled);
      release();
    }
    return applied;
  }

  /** Applies the canary versions whose hold time is over. Null if there are none. */
  releaseDue(wallMs: number): ReceiveOutcome | null {
    const engine = this.#engine;
    if (engine.held.size === 0) return null;
    engine.nowMs = wallMs;
    if (!isSomeDue(engine)) return null;
    this.followed++;
    return this.#store.merge(() => releaseQuarantined(engine, wallMs, true));
  }

  makeSchemaTable(): void {
    if (this.#engine.plans.has(schemaTable)) return;
    this.#store.guard(() => {
      this.#cluster.makeTable((sources, how) => this.#tables.apply(sources, how));
    });
  }

  /** Saves undo data before a change to the cluster's schema is applied here. @param next the new schema */
  #keepForUndo(next: readonly SchemaSource[]): void {
    const rows = this.#cluster.rows();
    const steps = stepsIn(rows);
    this.#undo.beforeDrop(goneIn(rows).tables, steps);
    const seen = this.#undo.seen();
    const news = steps.filter(({ id }) => !seen.has(id));
    if (news.length === 0) return;
    const split = splitSchema(next);
    const changes = news.filter(({ undoes }) => undoes === null);
    const last = changes.at(-1);
    const ids = news.map(({ id }) => id);
    this.#undo.keepUnlessDiskFull(() => {
      if (last !== undefined && split.ok) {
        // Changes that arrive together cannot be undone one by one here. Their rows are still saved: an undo elsewhere
        // lacks those of local tables, of other regions, and this node's latest writes.
        const isAlone = news.every(({ id, undoes }) => (undoes ?? id) === last.id);
        const isShared = !isAlone || !this.#wasThereFor(last);
        const atMs = (changes[0] as SchemaStep).atMs;
        const had = (tables: readonly string[]) => this.#sources.had(atMs, tables);
        this.#undo.keep(last.id, storedSchema(this.#engine.db), split.objects, had, isShared);
      }
      for (const id of ids) this.#undo.note(id);
    }, ids);
  }

  /**
   * Whether this node was already a member when the change was made. A node that joined later lacks the previous schema
   * or rows, so its undo would drop what it should restore.
   */
  #wasThereFor({ atMs, from }: SchemaStep): boolean {
    return (
      !this.#undo.isNew ||
      (this.#sources.upSinceMs <= atMs &&
        from === tablesDigest(replicatedIn(storedSchema(this.#engine.db))))
    );
  }
}
