/** Changes the tables of an open store atomically, together with the in-memory state that describes them. */
import { goneIn, schemaTable } from "../../../../core/schema/schema-rows.ts";
import { idOf } from "../../../../core/crdt/schema.ts";
import { replicatedIn } from "../schema/rebuilt.ts";
import { type ApplyOptions, applySchema } from "../schema/apply-schema.ts";
import { SchemaRefusedError } from "../schema/schema-refusal.ts";
import type { ClusterSchema } from "../schema/cluster-schema.ts";
import { loadPlans, schemaTraits } from "../schema/stored-objects.ts";
import { hasConstraints } from "../schema/constraints.ts";
import type { Capture } from "../capture/capture.ts";
import type { Engine } from "../database/engine.ts";
import { makeConflictsView, upgradeInternalObjects } from "../schema/aside-tables.ts";
import { settleAll } from "../merge/row-places.ts";
import { changeLocalTables } from "./local-tables.ts";
import { RemadeTables, type Transferable } from "./remade-tables.ts";
import { dropYielding } from "../schema/yielding-tables.ts";
import { renameStored } from "../schema/rename-stored.ts";
import { renewTriggers } from "../schema/renew-triggers.ts";
import { storedSchema } from "../file/stored-statements.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
} from "../../../../core/schema/schema-source.ts";
import { MissingAsideTableError } from "../tables/row-store.ts";
import type { TablePlan } from "../tables/table-plan.ts";

export interface ChangedStore {
  /** Called after a reload. @param plain tables without triggers. @param fails whether some conflict clause is FAIL */
  adopted(plain: readonly TablePlan[], fails: boolean): void;
  /** These tables have new CHECKs. Moves aside the rows for which SQLite cannot evaluate them. */
  putFailingAside(tables: readonly string[]): void;
}

export class TableChanges {
  readonly #engine: Engine;
  readonly #capture: Capture;
  readonly #cluster: ClusterSchema;
  readonly #owner: ChangedStore;
  /** Whether tables have changed since the view of conflicts was made. It may have been dropped, too. */
  #isViewStale = false;
  /** Whether the file is known to have all internal objects of this release. */
  #isUpgraded = false;

  constructor(engine: Engine, capture: Capture, cluster: ClusterSchema, owner: ChangedStore) {
    this.#engine = engine;
    this.#capture = capture;
    this.#cluster = cluster;
    this.#owner = owner;
  }

  /** Makes the database match `sources` (null keeps the schema). @returns whether anything changed. @throws SchemaRefusedError */
  apply(
    sources: readonly SchemaSource[] | null,
    options: ApplyOptions,
    transferable: Transferable = new Map(),
  ): boolean {
    const engine = this.#engine;
    const before = engine.plans;
    // Altering a table makes SQLite parse all triggers again. For other changes, recreating the triggers would cost more.
    if (sources !== null && altersTable(storedSchema(engine.db), sources))
      this.#capture.dropTriggers();
    const changed = this.reshape(() => {
      if (sources !== null) dropYielding(engine.db, sources);
      const renamed = sources !== null && renameStored(engine, sources);
      if (renamed) this.reload();
      const made = (!this.#isUpgraded && upgradeInternalObjects(engine)) || renamed;
      const { mayDrop, remake = new Set(), emptied = null, leaving } = options;
      const remade =
        sources === null || mayDrop === undefined
          ? null
          : new RemadeTables(engine, sources, {
              mayDrop,
              forced: remake,
              emptied,
              leaving,
              transferable,
            });
      if (remade?.any === true) this.reload();
      const isLocalChange =
        sources !== null &&
        mayDrop !== undefined &&
        changeLocalTables(
          engine.db,
          sources,
          mayDrop,
          options.localUndo,
          options.undoes !== undefined,
        );
      const applied = sources !== null && applySchema(engine, sources, options);
      if (remade?.any === true) remade.finish(() => this.reload());
      // Last, because a trigger's generated SQL depends on the whole schema.
      return renewTriggers(engine.db) || applied || made || isLocalChange || remade?.any === true;
    }, options.fill);
    this.#isUpgraded ||= !engine.isEnclosed;
    const asksMore = ({ schema, checks }: TablePlan): boolean => {
      const asked = before.get(schema.name)?.checks ?? [];
      return checks.some((check) => !asked.includes(check));
    };
    const plans = [...engine.plans.values()].filter(asksMore);
    if (plans.length > 0) this.#owner.putFailingAside(plans.map(({ schema }) => schema.name));
    // The table of the cluster's schema also holds the floors of sequences.
    if (engine.sequences.declared.size > 0)
      this.#cluster.makeTable((stored, how) => this.apply(stored, how));
    engine.sequences.follow();
    return changed;
  }

  /** Runs `change` in a transaction. If it returns true, reloads the in-memory state, and calls `fill` to add copied rows. */
  reshape(change: () => boolean, fill?: () => void): boolean {
    const engine = this.#engine;
    // Rows that violate a constraint must not make the change fail.
    engine.hold("merge");
    try {
      return this.#reshapeInTransaction(change, fill);
    } finally {
      engine.hold("local");
    }
  }

  #reshapeInTransaction(change: () => boolean, fill?: () => void): boolean {
    const engine = this.#engine;
    this.#capture.dropAsideTriggers();
    engine.begin();
    try {
      engine.flush();
      const shapes = engine.changes.shapes();
      const changed = change();
      if (changed) this.reload();
      const hasRegion = [...engine.plans.values()].some(({ schema }) => schema.regional === true);
      if (hasRegion && !engine.region.isKept) engine.region.keep();
      settleAll(engine);
      if (changed) fill?.();
      if (changed) engine.changes.reshaped(shapes);
      this.#isViewStale ||= changed;
      if (!engine.isEnclosed) this.renewView();
      engine.commit(true);
      return changed;
    } catch (error) {
      engine.rollbackRows();
      this.afterRollback();
      throw error;
    }
  }

  /**
   * Recreates the view `patina_conflicts`. It names every table, so call this only once, before the outermost transaction commits.
   */
  renewView(): void {
    if (!this.#isViewStale) return;
    const { db, plans } = this.#engine;
    makeConflictsView(
      db,
      [...plans.values()].map(({ schema }) => schema),
    );
    this.#isViewStale = false;
  }

  afterRollback(): void {
    // A rollback to a savepoint leaves the earlier changes of the enclosing transaction.
    this.#isViewStale &&= this.#engine.isEnclosed;
    this.#engine.indexes.discard();
    this.#capture.dropTriggers();
    this.reload();
  }

  /**
   * Like `apply`, but rebuilds a table that SQLite cannot change in place, if that is allowed.
   * @param needsRows whether `options.leaving` needs all values of the table's rows
   */
  change(
    sources: readonly SchemaSource[] | null,
    options: ApplyOptions,
    needsRows: (plan: TablePlan) => boolean = () => false,
  ): boolean {
    const gone = goneIn(this.#cluster.rows()).columns;
    // A table's rows are hashed differently once any column has been dropped, even one that this node never had.
    const rehashed = [...this.#engine.plans.values()].filter(
      ({ id, rules }) => rules.hashesSentinels && gone.has(id),
    );
    const remake = new Set(rehashed.map(({ schema }) => schema.name));
    const transferable = this.#transferable(needsRows);
    for (;;) {
      try {
        return this.apply(sources, { ...options, remake }, transferable);
      } catch (error) {
        // SQLite has rejected a row. Only a table that is refilled row by row can put it aside.
        if (
          error instanceof MissingAsideTableError &&
          transferable.delete(idIn(sources, error.table))
        ) {
          continue;
        }
        const name = error instanceof SchemaRefusedError ? error.refusal.name : undefined;
        const isTable = name !== undefined && this.#engine.plans.has(name);
        if (!isTable || options.mayDrop === undefined || remake.has(name)) throw error;
        remake.add(name);
      }
    }
  }

  /** Finds the large tables that SQLite can copy in bulk (`table-transfer.ts`). Call before the table descriptors are reloaded. */
  #transferable(needsRows: (plan: TablePlan) => boolean): Map<string, ReadonlySet<string>> {
    const { plans, normalised, thresholds } = this.#engine;
    const large = [...plans.values()].filter(
      (plan) =>
        normalised &&
        plan.known >= thresholds.transferRows &&
        // After a failed attempt or a restart the rules are ahead of the digest, which must then be computed again.
        !plan.columns.some((id) => plan.rules.gone.has(id)) &&
        !needsRows(plan),
    );
    return new Map(large.map(({ id, rules }) => [id, rules.gone]));
  }

  /**
   * Loads from the cluster's schema what was dropped, so that writes to it are ignored, and which canary tables are
   * held back.
   */
  adoptGone(): void {
    const engine = this.#engine;
    const rows = this.#cluster.rows();
    const gone = goneIn(rows);
    const common = new Set(rows.filter(({ kind }) => kind === "table").map(({ id }) => id));
    engine.gone = gone.tables;
    engine.held = this.#cluster.held();
    for (const { id, rules } of engine.plans.values()) {
      rules.gone = gone.columns.get(id) ?? new Set();
      rules.isCommon = common.has(id);
    }
  }

  /** Reloads the in-memory state after tables changed. Call with everything flushed. */
  reload(): void {
    const engine = this.#engine;
    engine.adopt(loadPlans(engine.db, engine.plans));
    this.#capture.adopt([...engine.plans.values()]);
    engine.sequences.adopt();
    engine.reload();
    this.adoptGone();
    const schemas = [...engine.plans.values()].map(({ schema }) => schema);
    const own = schemas.filter(({ name }) => name !== schemaTable);
    engine.constrained = hasConstraints(engine.db, own);
    const traits = schemaTraits(engine.db);
    engine.deferred = traits.defers;
    if (engine.changes.isOn) engine.changes.watchLocalTables();
    this.#owner.adopted(traits.triggers ? [] : [...engine.plans.values()], traits.fails);
  }
}

/** The id of the table that has this name in the sources. */
function idIn(sources: readonly SchemaSource[] | null, table: string): string {
  const split = splitSchema(sources ?? []);
  const found = replicatedIn(split.ok ? split.objects : []).find(({ name }) => name === table);
  return found === undefined ? table : idOf(found);
}

/** Whether the sources redefine or omit a replicated table. */
function altersTable(stored: readonly SchemaObject[], sources: readonly SchemaSource[]): boolean {
  const split = splitSchema(sources);
  if (!split.ok) return false;
  const wanted = new Set(split.objects.map(({ sql }) => sql));
  return stored.some(({ kind, local, sql }) => kind === "table" && !local && !wanted.has(sql));
}
