/**
 * Keeps a database at the schema that the cluster has as replicated data (`core/crdt/schema-rows.ts`). Rows of it
 * come like all others, by a merge; what they say is applied right after that, before anything else is done.
 */
import { type Canary, heldBy, type HeldTables } from "../../../core/crdt/canary.ts";
import { goneIn, type SchemaRow, schemaTable } from "../../../core/crdt/schema-rows.ts";
import { rowsToWrite } from "../../../core/crdt/schema-to-rows.ts";
import { withIdentities } from "../../../core/crdt/schema-names.ts";
import type { Op, ReceiveOutcome } from "../../../core/node/store.ts";
import type { Engine } from "../engine/engine.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { type SchemaObject, type SchemaSource, splitSchema } from "../sql/schema-source.ts";
import { type ApplyOptions, SchemaRefusedError } from "./apply-schema.ts";
import {
  type ClusterSource,
  clusterSources,
  readCanaries,
  readSchemaRows,
  type Unlike,
  unlikeCluster,
} from "./cluster-sources.ts";

/** As the store applies a schema: all of it or nothing. @throws SchemaRefusedError */
export type Apply = (sources: readonly SchemaSource[] | null, options: ApplyOptions) => boolean;

/** Why a version of the cluster's schema waits where nobody has heard of one yet. */
const whyWaiting = `no table ${schemaTable} here`;

export class ClusterSchema {
  readonly #engine: Engine;
  /** What its node is called. */
  readonly #name: string;
  /** The digest of the rows that were applied last. */
  #applied = "";
  /** What the node's schema files say; null: there are none. */
  #files: readonly SchemaObject[] | null = null;
  /** What of the cluster's schema this database does not have, and why: a line each. */
  left: readonly string[] = [];
  /** In what the node's schema files say something else. */
  unlike: readonly Unlike[] = [];

  constructor(engine: Engine, name = "") {
    this.#engine = engine;
    this.#name = name;
  }

  /** None: the cluster has no schema of its own, and each node goes by its files. */
  rows(): readonly SchemaRow[] {
    return this.#engine.plans.has(schemaTable) ? readSchemaRows(this.#engine.db) : [];
  }

  /** Tables whose versions some nodes apply first. */
  canaries(): readonly Canary[] {
    return this.#engine.plans.has(schemaTable) ? readCanaries(this.#engine.db) : [];
  }

  /** Those of which this node holds versions back. */
  held(): HeldTables {
    return heldBy(this.#name, this.canaries());
  }

  /** Rows have come that are not applied yet. */
  get isBehind(): boolean {
    return this.#engine.plans.has(schemaTable) && this.#digest !== this.#applied;
  }

  get #digest(): string {
    return this.#engine.plans.get(schemaTable)?.sum.hex() ?? "";
  }

  /** Versions of the cluster's schema wait here for a place. */
  isAwaited({ versions }: Pick<ReceiveOutcome, "versions">): boolean {
    if (this.#engine.plans.has(schemaTable)) return false;
    return versions.some((one) => one.type === "quarantined" && one.why === whyWaiting);
  }

  /** As `isAwaited`, of all versions that wait. */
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

  /** @param files what the node's schema files say; null: what they said before. @returns whether anything changed */
  apply(files: readonly SchemaSource[] | null, options: ApplyOptions, apply: Apply): boolean {
    const rows = this.rows();
    if (files !== null) this.#files = objectsOf(files);
    if (rows.length === 0) {
      const changed = apply(files, options);
      this.#applied = this.#digest;
      return changed;
    }
    const stored = storedSchema(this.#engine.db);
    const said = clusterSources(rows, stored, this.#files);
    const gone = goneIn(rows).tables;
    const mayDrop = (id: string): boolean => gone.has(id);
    const left = [...said.left];
    const unfit = (why: SchemaRefusedError): void => void left.push(why.refusal.why);
    const changed = applyAll(said.sources, left, (sources) =>
      apply(sources, { lacking: () => {}, unfit, mayDrop }),
    );
    // Not before: where the disk was full it is tried again.
    this.#applied = this.#digest;
    this.left = left;
    this.unlike = said.unlike;
    return changed;
  }

  /** In what these files say something else than the cluster; nothing where that has no schema of its own. */
  compare(files: readonly SchemaSource[]): readonly Unlike[] {
    return unlikeCluster(this.#engine.db, objectsOf(files) ?? []);
  }

  /** These schema files with each table and column under its identity, whatever it is called by now. @throws SchemaRefusedError */
  settleNames(
    files: readonly SchemaSource[],
    isOld = false,
    anew: ReadonlyMap<string, string> = new Map(),
  ): SchemaSource[] {
    const split = splitSchema(files);
    if (!split.ok) throw new SchemaRefusedError(split.refusal);
    const { objects } = split;
    const settled = withIdentities(
      this.rows(),
      storedSchema(this.#engine.db),
      objects,
      isOld,
      anew,
    );
    return settled.map(({ sql }, i) => {
      const { source, line, local } = objects[i] as SchemaObject;
      // What is wrong is told by file and line; the comment for a local table may stand before the statement.
      const before = "\n".repeat(line - 1) + (local ? "/* patina: local */ " : "");
      return { name: source, text: before + sql };
    });
  }

  /** What has to be written for the cluster to have `next`, and nothing else of what this node had `before`. */
  changesFor(before: readonly SchemaObject[], next: readonly SchemaObject[], isOld: boolean): Op[] {
    return rowsToWrite(this.rows(), before, next, isOld);
  }
}

/** Null for none. @throws SchemaRefusedError */
function objectsOf(files: readonly SchemaSource[]): readonly SchemaObject[] | null {
  const split = splitSchema(files);
  if (!split.ok) throw new SchemaRefusedError(split.refusal);
  return split.objects.length === 0 ? null : split.objects;
}

/**
 * Whoever wrote the rows had a schema that works. Those of several, merged, may hold an index on a column that is gone:
 * what is refused is left out, and a table stays as it was. SQLite judges by the schema alone, so all nodes do alike.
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
      if (!(error instanceof SchemaRefusedError)) throw error;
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
