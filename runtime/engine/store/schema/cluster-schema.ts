/**
 * Keeps a node's database in line with the cluster's schema, which is itself replicated data (`core/schema/schema-rows.ts`). Its
 * rows arrive by merge like any others, and are applied right after that merge, before anything else.
 */
import { type Canary, heldBy, type HeldTables } from "../../../../core/schema/canary.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { goneIn, type SchemaRow, schemaTable } from "../../../../core/schema/schema-rows.ts";
import { opOf, rowsToRecord, rowsToWrite } from "../../../../core/schema/schema-to-rows.ts";
import { withIdentities } from "../../../../core/schema/schema-names.ts";
import type { Op, ReceiveOutcome } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import { storedSchema, storedStatements } from "../file/stored-statements.ts";
import {
  type SchemaObject,
  type SchemaSource,
  storedObjects,
  yieldsName,
} from "../../../../core/schema/schema-source.ts";
import { type ApplyOptions } from "./apply-schema.ts";
import { yieldsTo } from "./yielding-tables.ts";
import { declaredIn, SchemaRefusedError, UnfitRowsError } from "./schema-refusal.ts";
import {
  type ClusterSource,
  clusterSources,
  readCanaries,
  readSchemaRows,
  type SchemaDifference,
  unlikeCluster,
} from "./cluster-sources.ts";

/** Applies a schema to the store, all or nothing. @throws SchemaRefusedError */
export type Apply = (sources: readonly SchemaSource[] | null, options: ApplyOptions) => boolean;

export interface SchemaWrites {
  /** Inserts the rows for the objects that the node created from its own files. */
  readonly found: readonly Op[];
  /** The change itself, applied after `found`. */
  readonly changed: readonly Op[];
}

/** The quarantine reason for a version of the cluster's schema on a node that has no schema table yet. */
const whyWaiting = `no table ${schemaTable} here`;

export class ClusterSchema {
  readonly #engine: Engine;
  /** The name of this node. */
  readonly name: string;
  /** The digest of the rows that were applied last. */
  #applied = "";
  /** The rows that were read last. One change asks for them dozens of times. */
  #read: { readonly digest: string; readonly rows: readonly SchemaRow[] } | null = null;
  /** The content of the node's schema files; null if there are none. */
  #files: readonly SchemaObject[] | null = null;
  #builtIn: readonly SchemaObject[] = [];
  /** Maps each superseded built-in statement to the statement that replaces it in this release. */
  #successors: ReadonlyMap<string, string> = new Map();
  /** The parts of the cluster's schema that this database lacks, and why; one line each. */
  left: readonly string[] = [];
  /** How the node's schema files differ from the cluster's schema. */
  unlike: readonly SchemaDifference[] = [];

  constructor(engine: Engine, name = "") {
    this.#engine = engine;
    this.name = name;
  }

  /** The rows of the cluster's schema. Empty if it has none and each node follows its own files. */
  rows(): readonly SchemaRow[] {
    if (!this.#engine.plans.has(schemaTable)) return [];
    const digest = this.#digest;
    if (this.#read?.digest !== digest)
      this.#read = { digest, rows: readSchemaRows(this.#engine.db, this.#read?.rows) };
    return this.#read.rows;
  }

  /** The canary tables, whose versions a few chosen nodes apply before the others do. */
  canaries(): readonly Canary[] {
    return this.#engine.plans.has(schemaTable) ? readCanaries(this.#engine.db) : [];
  }

  /** The canary tables whose versions this node holds back. */
  held(): HeldTables {
    return heldBy(this.name, this.canaries());
  }

  /** Whether schema rows have arrived that are not applied yet. */
  get isBehind(): boolean {
    return this.#engine.plans.has(schemaTable) && this.#digest !== this.#applied;
  }

  /** @returns a function to call after a rollback. It resets the record of what has been applied to its present state. */
  mark(): () => void {
    const state = [this.#applied, this.left, this.unlike] as const;
    return () => void ([this.#applied, this.left, this.unlike] = state);
  }

  get #digest(): string {
    return this.#engine.plans.get(schemaTable)?.sum.hex() ?? "";
  }

  /** Whether any of these versions is quarantined until the schema table exists. */
  isAwaited({ versions }: Pick<ReceiveOutcome, "versions">): boolean {
    if (this.#engine.plans.has(schemaTable)) return false;
    return versions.some((one) => one.type === "quarantined" && one.why === whyWaiting);
  }

  /** Like `isAwaited`, for all quarantined versions. */
  get isAwaitedByAny(): boolean {
    if (this.#engine.plans.has(schemaTable)) return false;
    const some = "SELECT 1 FROM patina_quarantine WHERE why = ? LIMIT 1";
    return this.#engine.db.prepare(some).get(whyWaiting) !== undefined;
  }

  makeTable(apply: Apply): void {
    if (this.#engine.plans.has(schemaTable)) return;
    const stored = storedSchema(this.#engine.db);
    apply(
      stored.map(({ kind, name, sql }) => ({ name: `${kind} ${name}`, text: sql })),
      { own: true },
    );
  }

  /** Applies the cluster's schema and the node's own `files` (null keeps the previous ones). @returns whether anything changed */
  apply(files: readonly SchemaSource[] | null, options: ApplyOptions, applyAsIs: Apply): boolean {
    const former = [this.#files, this.#builtIn, this.#successors] as const;
    try {
      return this.#apply(files, options, applyAsIs);
    } catch (error) {
      // Otherwise the refused files would take effect with the cluster's next change.
      [this.#files, this.#builtIn, this.#successors] = former;
      throw error;
    }
  }

  #apply(files: readonly SchemaSource[] | null, options: ApplyOptions, applyAsIs: Apply): boolean {
    const apply: Apply = (sources, how) =>
      applyAsIs(sources?.map((one) => this.#current(one)) ?? null, how);
    const rows = this.rows();
    if (files !== null) {
      [this.#files, this.#builtIn] = ownAndBuiltIn(files);
      this.#successors = successorsIn(files, this.#builtIn);
    }
    if (rows.length === 0) {
      // Having no schema files does not mean asking for an empty schema.
      const changed = apply(this.#files === null ? this.#withStored(files) : files, options);
      this.#applied = this.#digest;
      return changed;
    }
    const stored = storedSchema(this.#engine.db);
    const said = clusterSources(rows, stored, this.#files, this.#builtIn);
    const gone = goneIn(rows);
    const mayDrop = (id: string): boolean => gone.tables.has(id) || gone.local.has(id);
    const left = [...said.left];
    const unfit = (why: SchemaRefusedError): void => void left.push(why.refusal.why);
    // The cluster's objects are applied even if existing rows violate them. Only those of the node's own files may be refused.
    const own = new Set(said.sources.flatMap(({ name, isOwn }) => (isOwn ? name : [])));
    const keepsRows = (object: SchemaObject): boolean =>
      own.has(object.source) && options.keepsRows?.(object) === true;
    const changed = applyAll(said.sources, left, (sources) =>
      apply(sources, { lacking: () => {}, unfit, mayDrop, keepsRows }),
    );
    // Set only after success, so that it is retried if the disk was full.
    this.#applied = this.#digest;
    this.left = left;
    this.unlike = said.unlike;
    return changed;
  }

  #current(source: SchemaSource): SchemaSource {
    let { text } = source;
    for (const [former, today] of this.#successors) text = text.replace(former, () => today);
    return { ...source, text };
  }

  /** The built-in sources on top of what the database has; null if there are none. */
  #withStored(files: readonly SchemaSource[] | null): readonly SchemaSource[] | null {
    if (files === null || this.#builtIn.length === 0) return null;
    const stored = storedStatements(this.#engine.db).map((text) => ({
      name: "the database",
      text,
    }));
    return [...stored, ...files];
  }

  /** How these files differ from the cluster's schema; empty if the cluster has none. */
  compare(files: readonly SchemaSource[]): readonly SchemaDifference[] {
    const [own, builtIn] = ownAndBuiltIn(files);
    return unlikeCluster(this.#engine.db, own ?? [], builtIn);
  }

  /**
   * Returns the files with each table and column tagged with its id, which survives renames. `isOld` is true for an undo. `anew`
   * lists what is recreated and needs a new id.
   * @throws SchemaRefusedError
   */
  settleNames(
    files: readonly SchemaSource[],
    isOld = false,
    anew: ReadonlyMap<string, string> = new Map(),
  ): SchemaSource[] {
    const stored = storedSchema(this.#engine.db);
    // A user's local table that the files omit is to be dropped, not converted to the built-in one.
    const localTables = stored.filter(({ local }) => local);
    const objects = declaredIn(files).filter((object) => !yieldsTo(object, localTables));
    const settled = withIdentities(this.rows(), stored, objects, isOld, anew);
    return settled.map(({ sql }, i) => {
      const { source, line, local } = objects[i] as SchemaObject;
      // Blank lines keep the line numbers for error messages. The `patina: local` comment may have come before the
      // statement.
      const before = "\n".repeat(line - 1) + (local ? "/* patina: local */ " : "");
      return { name: source, text: before + sql };
    });
  }

  /** The writes that change the cluster's schema to `next`, removing whatever else this node had in `before`. */
  changesFor(
    before: readonly SchemaObject[],
    next: readonly SchemaObject[],
    isOld: boolean,
  ): SchemaWrites {
    const rows = this.rows();
    // The cluster's stored schema leaves out a built-in table whose name users may take (`yieldsName`), until an object refers to
    // it.
    const isShared = ({ name, sql }: SchemaObject): boolean =>
      !yieldsName({ sql }) ||
      before.some((other) => foldCase(other.name) === name && !yieldsName(other)) ||
      rows.some(({ id }) => foldCase(id) === name) ||
      next.some((other) => other.name !== name && foldCase(other.sql).includes(name));
    [before, next] = [before.filter(isShared), next.filter(isShared)];
    const found = rowsToRecord(rows, before, next);
    return {
      found: found.map((row) => opOf(row, undefined)),
      changed: rowsToWrite([...rows, ...found], before, next, isOld),
    };
  }
}

function successorsIn(
  files: readonly SchemaSource[],
  builtIn: readonly SchemaObject[],
): Map<string, string> {
  // Each is read alone, since several may define the same object.
  const former = files
    .flatMap(({ supersedes = [] }) => supersedes)
    .flatMap((sql) => storedObjects([sql]));
  const today = new Map(builtIn.map(({ name, sql }) => [name, sql]));
  return new Map(former.map(({ name, sql }) => [sql, today.get(name) ?? sql]));
}

/**
 * The objects that the files declare. `own` is null if there are none.
 * @throws SchemaRefusedError
 */
function ownAndBuiltIn(
  files: readonly SchemaSource[],
): [own: readonly SchemaObject[] | null, builtIn: readonly SchemaObject[]] {
  const own = declaredIn(files.filter(({ builtIn }) => builtIn !== true));
  return [
    own.length === 0 ? null : own,
    declaredIn(files.filter(({ builtIn }) => builtIn === true)),
  ];
}

/**
 * Applies as much as SQLite accepts. Each actor had a valid schema, but the merge of several may have, say, an index
 * on a dropped column. A refused object is left out, and a refused table stays as it was. SQLite decides from the
 * schema alone, so all nodes do the same.
 */
function applyAll(
  sources: readonly ClusterSource[],
  left: string[],
  apply: (sources: readonly SchemaSource[]) => boolean,
): boolean {
  let list = sources;
  for (;;) {
    try {
      return apply(list);
    } catch (error) {
      if (!(error instanceof SchemaRefusedError) || error instanceof UnfitRowsError) throw error;
      const { source, why } = error.refusal;
      const at = list.findIndex(({ name }) => name === source);
      left.push(why);
      const one = list[at];
      if (one === undefined || one.stored === one.text) return false;
      const { stored } = one;
      list = stored === null ? list.toSpliced(at, 1) : list.with(at, { ...one, text: stored });
    }
  }
}
