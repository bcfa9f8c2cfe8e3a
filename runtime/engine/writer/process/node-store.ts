/** The state of the writer process: the store, client transactions and the upkeep of the file. */
import { addedQuotedJson } from "../../../../core/schema/nested-json.ts";
import { createHash } from "node:crypto";
import { freePagesOf } from "../../store/database/upkeep.ts";
import { asideCounts } from "../../store/database/counts.ts";
import { storedSchema, storedStatements } from "../../store/file/stored-statements.ts";
import { SchemaRefusedError } from "../../store/schema/schema-refusal.ts";
import { newDeadReferences } from "../../store/schema/dead-references.ts";
import { describeAsideChange, describeSchemaChange } from "../../store/schema/change-summary.ts";
import { replicatedIn } from "../../store/schema/rebuilt.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
} from "../../../../core/schema/schema-source.ts";
import { regionalDropsIn } from "../../../../core/schema/regional-drops.ts";
import {
  countFailed,
  failedVersions,
  retryFailed,
  type HeldVersion,
  missingInSchema,
  quarantinedVersions,
} from "../../store/merge/quarantine.ts";
import { countLeftOut } from "../../store/database/left-out-table.ts";
import { SqliteStore } from "../../store/sqlite-store.ts";
import type { Backfill } from "../../store/migration/backfill.ts";
import type { Undoable } from "../../store/migration/undo-choice.ts";
import type { SqliteStoreOptions } from "../../store/store-options.ts";
import type {
  CanaryOrder,
  SchemaChangeOptions,
  SchemaPlan,
  SchemaUndoOptions,
} from "../../service/node-service.ts";
import { canariesOf, carryOut } from "./canaries.ts";
import type { AllocatorInput } from "../../../../core/sequence/allocator.ts";
import { ClusterNumbers } from "./cluster-numbers.ts";
import { GroupRunner, versionsOf } from "./group-runner.ts";
import { Maintenance, type ScrubTimes } from "./maintenance.ts";
import type {
  CommandTables,
  CommittedVersion,
  SchemaNews,
  StoreAnswer,
  StoredSchema,
  StoreInfo,
  ListedIncrements,
} from "../messages.ts";
import { LeftOutWrites } from "./left-out/left-out-writes.ts";
import { OutcomeTable } from "./outcome-table.ts";
import {
  backfillsOf,
  convertedTables,
  effectsOf,
  lossesByUndo,
  planId,
  planSchema,
  refuseChange,
  refuseNewlyFailing,
  rekeyedTables,
  refuseUnnumbered,
  uncountedEffects,
  tablesToFence,
  tryOnEmptyCopy,
} from "./schema-plan.ts";
import { withOrderMarks } from "./order-marks.ts";
import { ColumnOrders } from "../../store/tables/column-order.ts";
import { InvariantError } from "../../../../core/base/assert.ts";
import type { LeftOutOptions, OperatorCommand } from "../../service/operator-command.ts";
import {
  clusterDecides,
  destructiveChange,
  destructiveUndo,
  nothingToUndo,
  stalePlan,
} from "./command-refusals.ts";
import { nameOfStep } from "../../../../core/schema/schema-history.ts";
import type { ApplyOptions } from "../../store/schema/apply-schema.ts";
import { memoizeWeakly } from "../../../../core/base/memoize.ts";
import { changeHistory } from "../../store/migration/conversion/change-history.ts";
import { ConflictCount } from "./conflict-count.ts";
import { checkStoredPolicies } from "./start/stored-policies.ts";

/** The result of a command: the new schema, and the versions that carry the change to other nodes. */
type Operated = Omit<Extract<StoreAnswer, { type: "schemaChanged" }>, "type">;

const maxFailedShown = 20;

/** Refuses an index that SQLite cannot compute for some row, instead of moving that row out of its table. */
const unfit = (why: Error): never => {
  throw why;
};

export class NodeStore {
  readonly sqlite: SqliteStore;
  readonly groups: GroupRunner;
  readonly maintenance: Maintenance;
  readonly numbers: ClusterNumbers;
  /** Why the merge modules would refuse writes that the store held when it was opened. */
  readonly unacceptedWrites: readonly string[];
  readonly #outcomes: OutcomeTable;
  readonly #leftOut: LeftOutWrites;
  #schema: {
    readonly objects: readonly SchemaObject[];
    readonly aside: ReadonlyMap<string, number>;
  } = { objects: [], aside: new Map() };
  readonly #conflicts = new ConflictCount(() => this.sqlite.conflictCount());
  #followed = -1;
  /** Why the schema files were not applied at the start. Null once they are, or the schema has changed otherwise. */
  #unfitFiles: string | null = null;

  /**
   * @param begins called for each member of a group before its first statement
   * @param scrub when to scan the log for damage; null: never
   * @param keptMs how long idempotency keys are remembered
   */
  constructor(
    options: SqliteStoreOptions,
    begins: (group: number, member: number) => void,
    scrub: ScrubTimes | null = null,
    keptMs = 24 * 3_600_000,
  ) {
    const unfitFiles = ({ message }: Error): void => void (this.#unfitFiles = message);
    this.sqlite = new SqliteStore({ ...options, checksPolicies: true, unfitFiles });
    this.numbers = new ClusterNumbers(this.sqlite.engine.numbers, this.sqlite.engine.sequences);
    this.sqlite.schemaChanges.schemaWriter.recordsConversions = true;
    this.sqlite.schemaChanges.start(Date.now());
    this.#outcomes = new OutcomeTable(this.sqlite.engine.db, keptMs);
    this.#leftOut = new LeftOutWrites(this.sqlite);
    this.groups = new GroupRunner(this.sqlite, this.#outcomes, begins);
    this.maintenance = new Maintenance(this.sqlite, options.path, this.#outcomes, scrub);
    this.unacceptedWrites = checkStoredPolicies(this.sqlite);
    this.#noteSchema();
  }

  info(): StoreInfo {
    const { db, plans, writes } = this.sqlite.engine;
    const pragma = (name: string): number => db.pragma(name, { simple: true }) as number;
    const pageSize = pragma("page_size");
    const { tombstones, aside, quarantined } = this.sqlite.counts();
    return {
      bytes: pragma("page_count") * pageSize,
      walBytes: this.sqlite.file.walBytes(),
      freeBytes: freePagesOf(this.sqlite.engine.db) * pageSize,
      conflicts: this.sqlite.engine.constrained ? this.#conflicts.read() : aside,
      leftOut: countLeftOut(this.sqlite.engine.statements),
      tombstones,
      writes: [...plans].map(([table, { id }]) => ({ table, ...writes.of(id) })),
      waiting: this.sqlite.gate.waiting(),
      quarantined,
      quarantinedFor: quarantined === 0 ? [] : missingInSchema(this.sqlite.engine),
      unacceptedWrites: this.unacceptedWrites,
      failed: countFailed(db),
      failedVersions: failedVersions(this.sqlite.engine, maxFailedShown),
      schemaTrouble: this.schemaTrouble(),
      unlikeFiles: this.sqlite.cluster.unlike.map(({ what }) => what),
      canaries: canariesOf(this.sqlite),
      reserve: this.numbers.reserve,
      answers: this.#outcomes.answers,
      ...this.maintenance.scrubbed,
    };
  }

  /** For operators: how this node's schema files or rows conflict with the cluster's schema. */
  schemaTrouble(): readonly string[] {
    const { left, unlike } = this.sqlite.cluster;
    return [
      ...unlike.map(({ what }) => what),
      ...left.map((what) => `not applied on this node: ${what}`),
      ...(this.#unfitFiles === null
        ? []
        : [`the schema files are not applied: ${this.#unfitFiles}`]),
      ...this.sqlite.schemaChanges.late.waiting(),
      ...this.#unfinished(),
    ];
  }

  #unfinished(): readonly string[] {
    return this.sqlite.schemaChanges.own.isUnfinished
      ? [
          "the other nodes apply the change, but this node lacks the disk space for it; free some space, and it will retry",
        ]
      : [];
  }

  get mayCarry(): boolean {
    const { files, history } = this.maintenance;
    return this.sqlite.schemaChanges.mayCarry || files.awaitsVersions || history.isDue;
  }

  /**
   * Moves writes into rebuilt tables, if they were made before this node knew of the rebuild, and updates the list of
   * left-out writes. Also writes the versions that a purge waits for.
   */
  carry(): readonly CommittedVersion[] {
    const versions: CommittedVersion[] = [];
    try {
      for (const outcome of this.sqlite.schemaChanges.carry(Date.now())) {
        if (outcome.type === "committed")
          for (const version of versionsOf(outcome)) versions.push(version);
      }
      const { statements, hiddenCells } = this.maintenance.files;
      for (const eraser of [this.maintenance.history, statements, hiddenCells]) {
        const erased = eraser.isDue ? eraser.write(Date.now()) : null;
        if (erased?.type === "committed") versions.push(...versionsOf(erased));
      }
    } catch (error) {
      if (!(error instanceof InvariantError)) throw error;
      this.sqlite.engine.lateError = error;
    }
    return [...versions, ...this.#leftOut.settle()];
  }

  /** Versions that are quarantined because the schema lacks a table or column that they need. */
  quarantined(): HeldVersion[] {
    return quarantinedVersions(this.sqlite.engine);
  }

  /** Applies the node's own schema files. @throws SchemaRefusedError */
  migrate(schema: readonly SchemaSource[]): SchemaNews & { readonly changed: boolean } {
    const before = JSON.stringify(this.schema());
    const unlike = this.sqlite.cluster.compare(schema);
    const asked = unlike.flatMap(({ what, asks }) => (asks ? [what] : []));
    if (asked.length > 0) throw clusterDecides(asked);
    const split = splitSchema(schema);
    const quoted = split.ok && addedQuotedJson(storedSchema(this.sqlite.engine.db), split.objects);
    if (quoted) throw new SchemaRefusedError(quoted);
    const { db } = this.sqlite.engine;
    refuseNewlyFailing(storedSchema(db), split.ok ? split.objects : [], (objects) =>
      new ColumnOrders(objects, db).failingTriggers(),
    );
    const options = { unfit, checksPolicies: true, keepsRows: () => true };
    const news = this.#runAndReport(() => void this.sqlite.migrate(Date.now(), schema, options));
    this.#unfitFiles = null;
    return { ...news, changed: JSON.stringify(news.schema) !== before };
  }

  /** @throws SchemaRefusedError */
  planSchema(schema: readonly SchemaSource[]): SchemaPlan {
    return this.sqlite.schemaChanges.trial(() => planSchema(this.sqlite, schema));
  }

  /** @throws SchemaRefusedError */
  tablesOf(command: OperatorCommand): CommandTables {
    const { schemaChanges } = this.sqlite;
    const none = { fenced: [], converted: [], copied: [], uncounted: [] };
    const changedBy = (schema: readonly SchemaSource[], isOld: boolean): CommandTables =>
      schemaChanges.trial(() => ({
        fenced: tablesToFence(this.sqlite, schema, isOld),
        converted: convertedTables(this.sqlite, schema, isOld),
        copied: isOld ? [] : rekeyedTables(this.sqlite, schema),
        uncounted: isOld ? [] : uncountedEffects(this.sqlite, schema),
      }));
    if (command.type === "changeSchema") return changedBy(command.schema, false);
    if (command.type === "applyLeftOut")
      return { ...none, fenced: this.#leftOut.tablesOf(command.ids) };
    if (command.type !== "undoSchema") return none;
    const { change, incomplete } = command.options;
    const found = schemaChanges.undoing.undoable(Date.now(), change, incomplete);
    if ("why" in found) return none;
    // An undo of regional rows goes on to those of earlier changes.
    if (found.schema === null) return { ...none, copied: found.lost.map(({ table }) => table) };
    const copied = found.lost.flatMap(({ table, whole }) => (whole ? table : []));
    return { ...changedBy(found.schema, true), copied };
  }

  get listedIncrements(): ListedIncrements | null {
    return this.#leftOut.increments;
  }

  /** @throws SchemaRefusedError, CommandRefusedError */
  operate(command: OperatorCommand, backfills?: "return" | "done", isCutOff = false): Operated {
    switch (command.type) {
      case "changeSchema":
        return this.changeSchema(command.schema, command.options, backfills, isCutOff);
      case "undoSchema":
        return this.undoSchema(command.options);
      case "adoptRows":
        return this.adoptRows();
      case "applyLeftOut":
        return this.applyLeftOut(command.ids, command.options);
      case "retryVersions":
        return this.retryVersions();
      case "orderCanary":
        return this.orderCanary(command.order);
    }
  }

  /** Changes the cluster to this schema. @param backfills `return` to only return large backfills; `done` once they have run */
  changeSchema(
    files: readonly SchemaSource[],
    { state = null, destructive = false }: Partial<SchemaChangeOptions> = {},
    backfills?: "return" | "done",
    isCutOff = false,
  ): Operated {
    if (state !== null) {
      const now = planId(this.sqlite, files);
      if (state !== now) throw stalePlan(state, now);
    }
    const schema = this.sqlite.schemaChanges.trial(() => withOrderMarks(this.sqlite, files));
    const { effects, renames } = this.sqlite.schemaChanges.trial(() => {
      refuseChange(this.sqlite, schema);
      refuseUnnumbered(this.sqlite, schema);
      return destructive ? { effects: [], renames: [] } : effectsOf(this.sqlite, schema);
    });
    if (effects.length > 0) {
      const onlyDrops = effects.every(({ kind }) => kind === "dropped");
      const onlyFills = effects.every(({ kind }) => kind === "filled");
      throw destructiveChange(
        effects.map(({ text }) => text),
        onlyDrops ? "drop" : onlyFills ? "fill" : "change",
        renames,
      );
    }
    let versions: CommittedVersion[] = [];
    let first: Backfill[] = [];
    const change = (options: ApplyOptions): void => {
      versions = versionsOf(
        this.sqlite.changeSchema(Date.now(), schema, { unfit, isCutOff, ...options }),
      );
    };
    const news = this.#runAndReport(() => {
      try {
        if (!destructive) return change({});
      } catch (error) {
        this.#refuseUnlessInPlace(error, schema);
      }
      if (backfills === "return")
        first = this.sqlite.schemaChanges.trial(() => backfillsOf(this.sqlite, schema));
      // A change that will be refused must not write its backfill.
      if (first.length > 0) tryOnEmptyCopy(this.sqlite, schema);
      else change({ mayDrop: () => true, isBackfilled: backfills === "done" });
    });
    return { ...news, versions, backfills: first };
  }

  /** Writes the next slice of a backfill. */
  backfill(work: Backfill): Extract<StoreAnswer, { type: "backfilled" }> {
    const [outcome, rest] = this.sqlite.schemaChanges.schemaWriter.backfill(Date.now(), work);
    return { type: "backfilled", versions: versionsOf(outcome), rest };
  }

  /** A loan takes version numbers, so that peers reveal a disk image from before it, which would still own the numbers (SQ17). */
  stepNumbers(input: AllocatorInput): Extract<StoreAnswer, { type: "ranges" }> {
    const output = this.numbers.step(input);
    const hasLent = output.sends.some(([, one]) => one.kind === "lent" && one.ranges.length > 0);
    const { own } = this.sqlite.schemaChanges;
    const versions = hasLent ? versionsOf(own.writeEmptyGroup(Date.now())) : [];
    return { type: "ranges", ...output, versions };
  }

  /** Undoes the last change still in effect, whoever made it. */
  undoSchema({
    destructive = false,
    change = null,
    incomplete = false,
  }: Partial<SchemaUndoOptions> = {}): Operated {
    const wallMs = Date.now();
    const { schemaChanges } = this.sqlite;
    const found = schemaChanges.undoing.undoable(wallMs, change, incomplete);
    if ("why" in found) throw nothingToUndo(found);
    const lossesBy = (one: Undoable): string[] =>
      schemaChanges.trial(() => lossesByUndo(this.sqlite, one, destructive));
    const loses = lossesBy(found);
    if (loses.length > 0) throw destructiveUndo(loses, nameOfStep(found.change));
    const versions: CommittedVersion[] = [];
    const lines: string[] = [];
    const news = this.#runAndReport(() => {
      versions.push(...versionsOf(schemaChanges.undoing.undo(wallMs, found)));
      lines.push(...(found.schema === null ? [] : [`undid change ${nameOfStep(found.change)}`]));
      lines.push(...regionalNews(found));
      // Other regions may have undone several changes.
      while (found.schema === null) {
        const next = schemaChanges.undoing.undoable(wallMs, null, incomplete);
        if ("why" in next && next.why === "incomplete")
          lines.push(`stopped: ${nothingToUndo(next).message}`);
        if ("why" in next || next.schema !== null) break;
        const more = lossesBy(next);
        if (more.length > 0) {
          lines.push(`stopped: ${destructiveUndo(more, nameOfStep(next.change)).message}`);
          break;
        }
        const outcome = schemaChanges.undoing.undo(wallMs, next);
        // Do not throw: the versions written so far are stored, and must still be sent.
        if (outcome.type === "failed") {
          lines.push(
            `stopped by ${outcome.code}: ${outcome.error}; fix that, and run the command again`,
          );
          break;
        }
        versions.push(...versionsOf(outcome));
        lines.push(...regionalNews(next));
      }
    });
    return { ...news, news: [...news.news, ...new Set(lines)], versions };
  }

  /** Takes over the rows that wait for a node that rebuilt their table and is gone. */
  adoptRows(): Operated {
    const { schemaChanges } = this.sqlite;
    const versions: CommittedVersion[] = [];
    const failures: string[] = [];
    const { news, ...rest } = this.#runAndReport(() => {
      for (const outcome of schemaChanges.adopt(Date.now())) {
        // Do not throw: the versions written so far are stored, and must still be sent.
        if (outcome.type === "failed") {
          failures.push(
            `stopped by ${outcome.code}: ${outcome.error}; fix that, and run the command again`,
          );
          break;
        }
        versions.push(...versionsOf(outcome));
      }
    });
    const report = [...schemaChanges.late.takeTold(), ...news, ...failures];
    return { ...rest, news: [...report, ...schemaChanges.late.waiting()], versions };
  }

  /** Writes entries of `patina_left_out` again. The result's `news` lists the failures. */
  applyLeftOut(ids: readonly number[], options: LeftOutOptions): Operated {
    const { versions, failures } = this.#leftOut.apply(ids, options);
    return { ...this.#runAndReport(() => {}), news: failures, versions };
  }

  /** Merges again the versions whose merge failed on this node. */
  retryVersions(): Operated {
    const { engine, schemaChanges } = this.sqlite;
    const tried = retryFailed(engine);
    const { news, ...rest } = this.#runAndReport(() => schemaChanges.follower.follow(Date.now()));
    const report = `versions retried: ${tried}, failed again: ${countFailed(engine.db)}`;
    return { ...rest, news: [report, ...news], versions: [] };
  }

  /** Starts, releases or stops a canary rollout for tables. */
  orderCanary(order: CanaryOrder): Operated {
    this.sqlite.engine.followWallClock(Date.now());
    const { ops, report } = carryOut(this.sqlite, order);
    const versions: CommittedVersion[] = [];
    const { news, ...rest } = this.#runAndReport(() => {
      if (ops.length === 0) return;
      versions.push(...versionsOf(this.sqlite.schemaChanges.own.writeOrders(Date.now(), ops)));
    });
    return { ...rest, news: [...report, ...news], versions };
  }

  /** Rethrows what a reload would refuse, unless the cluster can change the table without a rewrite. */
  #refuseUnlessInPlace(error: unknown, schema: readonly SchemaSource[]): void {
    if (!(error instanceof SchemaRefusedError)) throw error;
    let rewritten: readonly string[];
    try {
      rewritten = tryOnEmptyCopy(this.sqlite, schema).rewrites;
    } catch {
      throw error;
    }
    const split = splitSchema(schema);
    const isOfTable =
      split.ok && replicatedIn(split.objects).some(({ name }) => name === error.refusal.name);
    if (isOfTable && rewritten.length === 0) return;
    const why = `${error.refusal.why}; or rewrite the table with --allow-destructive`;
    throw new SchemaRefusedError({ ...error.refusal, why });
  }

  /** The changes of the cluster's schema since the last call; null if there were none. */
  takeFollowed(): (SchemaNews & { readonly left: readonly string[] }) | null {
    const { followed, cluster, schemaChanges } = this.sqlite;
    const converted = schemaChanges.lateWrites.takeReport();
    const carried = schemaChanges.late.takeTold();
    if (followed === this.#followed && converted.length + carried.length === 0) return null;
    const before = this.#schema;
    const { news, ...rest } = this.#newsSince(before.objects, before.aside);
    // A `setval` of a sequence arrives like a schema change, but must not be reported as the reason why rows stand aside.
    const isSame = describeSchemaChange(before.objects, this.#schema.objects).length === 0;
    return {
      ...rest,
      news: [...(isSame ? this.#unfinished() : news), ...converted, ...carried],
      left: cluster.left,
    };
  }

  #runAndReport(change: () => void): SchemaNews {
    const { engine } = this.sqlite;
    const [had, stood] = [storedSchema(engine.db), asideCounts(engine)];
    change();
    return this.#newsSince(had, stood);
  }

  #newsSince(had: readonly SchemaObject[], stood: ReadonlyMap<string, number>): SchemaNews {
    const { engine } = this.sqlite;
    this.#noteSchema();
    const { objects: has, aside } = this.#schema;
    const changes = describeSchemaChange(had, has);
    if (changes.length > 0) this.#unfitFiles = null;
    const dead = newDeadReferences(had, has).map(({ why }) => why);
    const news = [...changes, ...describeAsideChange(stood, aside), ...dead, ...this.#unfinished()];
    const quarantined = quarantinedVersions(engine);
    return { schema: this.schema(), summary: this.sqlite.summary(), news, quarantined };
  }

  /** Remembers the schema as last reported. */
  #noteSchema(): void {
    const { engine } = this.sqlite;
    this.#schema = { objects: storedSchema(engine.db), aside: asideCounts(engine) };
    this.#followed = this.sqlite.followed;
  }

  schema(): StoredSchema {
    const text = `[${this.sqlite.tables.map(jsonOf).join()}]`;
    const hash = createHash("sha256").update(text);
    return {
      statements: storedStatements(this.sqlite.engine.db),
      hash: hash.digest("hex").slice(0, 16),
      tables: this.sqlite.tables.map(({ name }) => name),
      history: changeHistory(this.sqlite.engine),
      regionalDrops: regionalDropsIn(this.sqlite.cluster.rows()),
    };
  }
}

/** Defaults past 2^53 are bigints, which JSON cannot represent. */
const jsonOf = memoizeWeakly((table: object) =>
  JSON.stringify(table, (_, value: unknown) => (typeof value === "bigint" ? String(value) : value)),
);

function regionalNews({ lost, schema }: Undoable): string[] {
  const tables = lost.flatMap(({ table, regional }) => (regional ? [table] : [])).join(", ");
  const more = schema === null ? "" : "; run patina schema undo once in each other region";
  return tables === "" ? [] : [`${tables}: the rows of this region are restored${more}`];
}
