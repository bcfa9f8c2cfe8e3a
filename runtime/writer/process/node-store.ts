/** The state of the writer process: the store, client transactions and the upkeep of the file. */
import { createHash } from "node:crypto";
import { freePagesOf } from "../../store/engine/upkeep.ts";
import { asideCounts } from "../../store/engine/counts.ts";
import { storedSchema, storedStatements } from "../../store/file/stored-statements.ts";
import { SchemaRefusedError } from "../../store/schema/schema-refusal.ts";
import { deadReferences } from "../../store/schema/dead-references.ts";
import { describeAsideChange, describeSchemaChange } from "../../store/schema/change-summary.ts";
import type { CommitOutcome } from "../../../core/node/store.ts";
import type { SchemaObject, SchemaSource } from "../../store/sql/schema-source.ts";
import {
  type HeldVersion,
  missingInSchema,
  quarantinedVersions,
} from "../../store/merge/quarantine.ts";
import { countLeftOut } from "../../store/engine/left-out-table.ts";
import { SqliteStore } from "../../store/sqlite-store.ts";
import type { NotUndoable, Undoable } from "../../store/migration/undo-choice.ts";
import type { OtherNode } from "../../store/migration/undo-sources.ts";
import { nodePrefixOf } from "../../../core/node/region.ts";
import type { SqliteStoreOptions } from "../../store/store-options.ts";
import type {
  CanaryOrder,
  SchemaChangeOptions,
  SchemaPlan,
  SchemaUndoOptions,
} from "../../service/node-service.ts";
import { canariesOf, carryOut } from "./canaries.ts";
import { GroupRunner } from "./group-runner.ts";
import { Maintenance, type ScrubTimes } from "./maintenance.ts";
import type { CommittedVersion, SchemaNews, StoredSchema, StoreInfo } from "../messages.ts";
import { OutcomeTable } from "./outcome-table.ts";
import {
  effectsOf,
  lossesByUndo,
  planId,
  planSchema,
  refuseChange,
  schemaState,
  stateDigits,
  tryOnEmptyCopy,
} from "./schema-plan.ts";
import { InvariantError } from "../../../core/base/assert.ts";

/** The node's schema files ask for something that the cluster's schema does not have. */
export class ClusterDecidesError extends RangeError {
  override name = "ClusterDecidesError";

  constructor(asked: readonly string[]) {
    super(
      `the cluster's schema was set by patina schema apply, and these files ask for another one: ${asked.join("; ")}; to change it on all nodes, run patina schema apply FILE…`,
    );
  }
}

/** A change would drop data without permission. The operator may have left something out by mistake. */
export class DestructiveError extends RangeError {
  override name = "DestructiveError";

  constructor(loses: readonly string[], by: "drop" | "change" | "undo") {
    const list = loses.join("; ");
    const messages = {
      drop: `the schema leaves out what the cluster has, and this would be dropped: ${list}; put it back, or drop it with --allow-destructive`,
      change: `this would drop or change data: ${list}; correct the rows or the schema, or go ahead with --allow-destructive`,
      undo: `taking the change back would drop or change data: ${list}; other nodes may have more that has not arrived here; to go ahead, add --allow-destructive`,
    };
    super(messages[by]);
  }
}

/** The change cannot be undone here. Dropped data is kept for a week, and only by nodes that were up at the time. */
export class NothingToUndoError extends RangeError {
  override name = "NothingToUndoError";

  constructor(found: NotUndoable) {
    super(notUndoableMessage(found));
  }
}

const afterReseed =
  " (a reseed brings no undo data for other regions than its first node's: a backup of this region from before the change has the values)";

function notUndoableMessage(found: NotUndoable): string {
  switch (found.why) {
    case "none":
      return "there is no change to take back: patina schema apply has changed nothing within seven days, or all of that is taken back";
    case "elsewhere":
      return `this node was not there when the schema was changed last, got several changes at once, or had no room to keep what went: ask ${nodeToAsk(found.ask)}`;
    case "incomplete":
      return `this node may lack rows of table ${found.table} that the change dropped: run patina schema undo on ${nodeToAsk(found.ask)}; if no node has them all, --allow-incomplete restores what this node has`;
    case "another": {
      const { next, isHere } = found;
      const time = new Date(next.atMs).toISOString().slice(0, 16).replace("T", " ");
      const way = `the last one that stands is of ${time} UTC: patina schema undo --change ${next.name}`;
      if (isHere === null) return `that is not the change to take back next; ${way}`;
      const where = isHere
        ? "in this region, too"
        : "and this node has no rows of it: ask another node of this region, if some are lacking";
      return `the last change is taken back, ${where}${isHere ? "" : afterReseed}; ${way}`;
    }
  }
}

/** `NodeSchema` replaces the id with the member's name and address. */
function nodeToAsk(node: OtherNode | null): string {
  if (node === null) return "another node that was up when the change was made";
  const name = node.name === "" ? "" : ` (${node.name})`;
  return `the node with id ${nodePrefixOf(node.author)}${name}`;
}

/** Somebody has changed the schema, or the files, since the plan was made. */
export class OtherStateError extends RangeError {
  override name = "OtherStateError";

  constructor(planned: string, now: string) {
    const [was, is] = [planned, now].map((id) => id.slice(0, stateDigits));
    super(
      was === is
        ? `the files are not those that plan ${planned} was made for: make a new plan, and check it`
        : `the plan was made for schema ${was}, but the schema is ${is} by now: make a new plan, and check it`,
    );
  }
}

/** Refuses an index that would hide rows. */
const unfit = (why: Error): never => {
  throw why;
};

export class NodeStore {
  readonly sqlite: SqliteStore;
  readonly groups: GroupRunner;
  readonly maintenance: Maintenance;
  readonly #outcomes: OutcomeTable;
  #schema: {
    readonly objects: readonly SchemaObject[];
    readonly aside: ReadonlyMap<string, number>;
  } = { objects: [], aside: new Map() };
  #followed = -1;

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
    this.sqlite = new SqliteStore({ ...options, checksPolicies: true });
    this.sqlite.schemaChanges.start(Date.now());
    this.#outcomes = new OutcomeTable(this.sqlite.engine.db, keptMs);
    this.groups = new GroupRunner(this.sqlite, this.#outcomes, begins);
    this.maintenance = new Maintenance(this.sqlite, options.path, this.#outcomes, scrub);
    this.#noteSchema();
  }

  info(): StoreInfo {
    const { db } = this.sqlite.engine;
    const pragma = (name: string): number => db.pragma(name, { simple: true }) as number;
    const pageSize = pragma("page_size");
    const { tombstones, aside, quarantined } = this.sqlite.counts();
    return {
      bytes: pragma("page_count") * pageSize,
      walBytes: this.sqlite.file.walBytes(),
      freeBytes: freePagesOf(this.sqlite.engine.db) * pageSize,
      conflicts: this.sqlite.engine.constrained ? this.sqlite.conflictCount() : aside,
      leftOut: countLeftOut(this.sqlite.engine.statements),
      tombstones,
      quarantined,
      quarantinedFor: quarantined === 0 ? [] : missingInSchema(this.sqlite.engine),
      schemaTrouble: this.schemaTrouble(),
      canaries: canariesOf(this.sqlite),
      answers: this.#outcomes.answers,
      ...this.maintenance.scrubbed,
    };
  }

  /** For operators: how this node's schema files or rows conflict with the cluster's schema. */
  schemaTrouble(): readonly string[] {
    const { left, unlike } = this.sqlite.cluster;
    return [
      ...unlike.map(({ what }) => what),
      ...left.map((what) => `not here: ${what}`),
      ...this.sqlite.schemaChanges.late.waiting(),
      ...this.#unfinished(),
    ];
  }

  #unfinished(): readonly string[] {
    return this.sqlite.schemaChanges.isUnfinished
      ? [
          "the other nodes apply the change, but this node's disk has no room for it; make room, and it follows",
        ]
      : [];
  }

  /** Moves writes into rebuilt tables, if they were made before this node knew of the rebuild. */
  carry(): readonly CommittedVersion[] {
    const versions: CommittedVersion[] = [];
    try {
      for (const outcome of this.sqlite.schemaChanges.carry(Date.now())) {
        if (outcome.type === "committed" && outcome.chunks.length > 0) versions.push(outcome);
      }
    } catch (error) {
      if (!(error instanceof InvariantError)) throw error;
      this.sqlite.engine.lateError = error;
    }
    return versions;
  }

  /** Versions that wait for a schema that knows them. */
  quarantined(): HeldVersion[] {
    return quarantinedVersions(this.sqlite.engine);
  }

  /** Applies the node's own schema files. @throws SchemaRefusedError */
  migrate(schema: readonly SchemaSource[]): SchemaNews & { readonly changed: boolean } {
    const before = JSON.stringify(this.schema());
    const unlike = this.sqlite.cluster.compare(schema);
    const asked = unlike.flatMap(({ what, asks }) => (asks ? [what] : []));
    if (asked.length > 0) throw new ClusterDecidesError(asked);
    const news = this.#runAndReport(
      () => void this.sqlite.migrate(Date.now(), schema, { unfit, checksPolicies: true }),
    );
    return { ...news, changed: JSON.stringify(news.schema) !== before };
  }

  /** @throws SchemaRefusedError */
  planSchema(schema: readonly SchemaSource[]): SchemaPlan {
    return this.sqlite.schemaChanges.trial(() => planSchema(this.sqlite, schema));
  }

  /** Changes the whole cluster to this schema. @throws SchemaRefusedError, OtherStateError, DestructiveError */
  changeSchema(
    schema: readonly SchemaSource[],
    { state = null, destructive = false }: Partial<SchemaChangeOptions> = {},
  ): SchemaNews & { readonly versions: readonly CommittedVersion[] } {
    // The plan of an earlier release has the id of the schema alone.
    if (state !== null && state !== schemaState(this.sqlite)) {
      const now = planId(this.sqlite, schema);
      if (state !== now) throw new OtherStateError(state, now);
    }
    const effects = this.sqlite.schemaChanges.trial(() => {
      refuseChange(this.sqlite, schema);
      return destructive ? [] : effectsOf(this.sqlite, schema).effects;
    });
    if (effects.length > 0) {
      const onlyDrops = effects.every(({ kind }) => kind === "dropped");
      throw new DestructiveError(
        effects.map(({ text }) => text),
        onlyDrops ? "drop" : "change",
      );
    }
    const mayDrop = destructive ? () => true : undefined;
    let versions: CommittedVersion[] = [];
    const change = (): void => {
      versions = versionsOf(this.sqlite.changeSchema(Date.now(), schema, { unfit, mayDrop }));
    };
    const news = this.#runAndReport(() => {
      try {
        change();
      } catch (error) {
        throw destructive ? error : this.#withRecreateHint(error, schema);
      }
    });
    return { ...news, versions };
  }

  /** Undoes the last change still in effect, whoever made it. @throws SchemaRefusedError, DestructiveError */
  undoSchema({
    destructive = false,
    change = null,
    incomplete = false,
  }: Partial<SchemaUndoOptions> = {}): SchemaNews & {
    readonly versions: readonly CommittedVersion[];
  } {
    const wallMs = Date.now();
    const { schemaChanges } = this.sqlite;
    const found = schemaChanges.undoable(wallMs, change, incomplete);
    if ("why" in found) throw new NothingToUndoError(found);
    const lossesBy = (one: Undoable): string[] =>
      schemaChanges.trial(() => lossesByUndo(this.sqlite, one, destructive));
    const loses = lossesBy(found);
    if (loses.length > 0) throw new DestructiveError(loses, "undo");
    const versions: CommittedVersion[] = [];
    const lines: string[] = [];
    const news = this.#runAndReport(() => {
      versions.push(...versionsOf(schemaChanges.undo(wallMs, found)));
      lines.push(...regionalNews(found));
      // Other regions may have undone several changes.
      while (found.schema === null) {
        const next = schemaChanges.undoable(wallMs, null, incomplete);
        if ("why" in next && next.why === "incomplete") lines.push(notUndoableMessage(next));
        if ("why" in next || next.schema !== null) break;
        const more = lossesBy(next);
        if (more.length > 0) {
          lines.push(new DestructiveError(more, "undo").message);
          break;
        }
        const outcome = schemaChanges.undo(wallMs, next);
        // Not thrown: the versions so far are stored, and must be sent.
        if (outcome.type === "failed") {
          lines.push(`stopped by ${outcome.code}: ${outcome.error}; mend that, and run it again`);
          break;
        }
        versions.push(...versionsOf(outcome));
        lines.push(...regionalNews(next));
      }
    });
    return { ...news, news: [...news.news, ...new Set(lines)], versions };
  }

  /** Takes over the rows that wait for a node that rebuilt their table and is gone. */
  adoptRows(): SchemaNews & { readonly versions: readonly CommittedVersion[] } {
    const { schemaChanges } = this.sqlite;
    const versions: CommittedVersion[] = [];
    const failures: string[] = [];
    const { news, ...rest } = this.#runAndReport(() => {
      for (const outcome of schemaChanges.adopt(Date.now())) {
        // Not thrown: the versions so far are stored, and must be sent.
        if (outcome.type === "failed") {
          failures.push(
            `stopped by ${outcome.code}: ${outcome.error}; mend that, and run it again`,
          );
          break;
        }
        versions.push(...versionsOf(outcome));
      }
    });
    const told = [...schemaChanges.late.takeTold(), ...news, ...failures];
    return { ...rest, news: [...told, ...schemaChanges.late.waiting()], versions };
  }

  /** Starts, releases or stops a canary rollout for tables. */
  orderCanary(order: CanaryOrder): SchemaNews & { readonly versions: readonly CommittedVersion[] } {
    const { ops, told } = carryOut(this.sqlite, order);
    const versions: CommittedVersion[] = [];
    const { news, ...rest } = this.#runAndReport(() => {
      if (ops.length === 0) return;
      versions.push(...versionsOf(this.sqlite.schemaChanges.orderCanaries(Date.now(), ops)));
    });
    return { ...rest, news: [...told, ...news], versions };
  }

  /** If recreating the table would allow a change that SQLite cannot make in place, adds that hint to the error. */
  #withRecreateHint(error: unknown, schema: readonly SchemaSource[]): unknown {
    if (!(error instanceof SchemaRefusedError)) return error;
    try {
      tryOnEmptyCopy(this.sqlite, schema);
    } catch {
      return error;
    }
    const why = `${error.refusal.why}; or make the table anew with --allow-destructive`;
    return new SchemaRefusedError({ ...error.refusal, why });
  }

  /** The changes of the cluster's schema since the last call; null if there were none. */
  takeFollowed(): (SchemaNews & { readonly left: readonly string[] }) | null {
    const { followed, cluster, schemaChanges } = this.sqlite;
    const told = schemaChanges.late.takeTold();
    if (followed === this.#followed && told.length === 0) return null;
    const before = this.#schema;
    const { news, ...rest } = this.#newsSince(before.objects, before.aside);
    return { ...rest, news: [...news, ...told], left: cluster.left };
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
    const known = new Set(deadReferences(had).map(({ why }) => why));
    const dead = deadReferences(has).flatMap(({ why }) => (known.has(why) ? [] : [why]));
    const news = [
      ...describeSchemaChange(had, has),
      ...describeAsideChange(stood, aside),
      ...dead,
      ...this.#unfinished(),
    ];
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
    // Defaults past 2^53 are bigints, which JSON has no word for.
    const text = JSON.stringify(this.sqlite.tables, (_, value: unknown) => {
      return typeof value === "bigint" ? String(value) : value;
    });
    const hash = createHash("sha256").update(text);
    return {
      statements: storedStatements(this.sqlite.engine.db),
      hash: hash.digest("hex").slice(0, 16),
      tables: this.sqlite.tables.map(({ name }) => name),
    };
  }
}

function regionalNews({ lost, schema }: Undoable): string[] {
  const tables = lost.flatMap(({ table, regional }) => (regional ? [table] : [])).join(", ");
  const more = schema === null ? "" : "; run patina schema undo once in each other region";
  return tables === "" ? [] : [`${tables}: the rows of this region are back${more}`];
}

/** @throws Error if the commit failed */
function versionsOf(outcome: CommitOutcome): CommittedVersion[] {
  if (outcome.type === "failed") throw new Error(`${outcome.code}: ${outcome.error}`);
  const versions = Map.groupBy(outcome.chunks, ({ actor, version }) => `${actor}/${version}`);
  return [...versions.values()].map((chunks) => ({ chunks, summary: outcome.summary }));
}
