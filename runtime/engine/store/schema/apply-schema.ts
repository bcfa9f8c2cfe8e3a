/**
 * Makes the database match the schema files, in one transaction. Creates new tables, columns, indexes, views and
 * triggers, and recreates changed views and triggers. Never drops anything that holds data.
 */
import { allColumnNames } from "../../../base/sqlite/table-info.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase, parseTable } from "../../../../core/schema/parse-schema.ts";
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import { schemaTable, schemaTableSql } from "../../../../core/schema/schema-rows.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { schemaChange } from "../../../../core/schema/schema-change.ts";
import { tableStatements, keepAside } from "./aside-schema.ts";
import { TableAlterer } from "./alter-table.ts";
import {
  attempt,
  declaredIn,
  refuseObject,
  RowsAsideError,
  SchemaRefusedError,
  UnfitRowsError,
  withObjectName,
} from "./schema-refusal.ts";
import { guardsOf } from "../capture/capture-triggers.ts";
import type { Engine } from "../database/engine.ts";
import { asksForTime, withHint } from "./index-hints.ts";
import {
  formatBirths,
  hasSchemaTable,
  ownKind,
  type StoredObject,
  storedObjects,
} from "./stored-objects.ts";
import { yieldsTo } from "./yielding-tables.ts";
import { keptTables } from "./kept-tables.ts";
import { refuseMisspelt } from "./misspelt-policies.ts";
import { keyOfUnfit } from "./unfit-rows.ts";
import { brokenByRegions } from "./region-references.ts";
import { keepCorrosionViews } from "./corrosion-views.ts";
import { provideReadable, undeclaredNames } from "./readable-objects.ts";
import { brokenBody } from "./schema-bodies.ts";
import { withKeysNotNull } from "./key-not-null.ts";
import type {
  ObjectKind,
  SchemaObject,
  SchemaSource,
} from "../../../../core/schema/schema-source.ts";
import { hasAside, leaveReentrantRowids, leaveRowids, MovingRows } from "./aside-tables.ts";
import { hasRows, whyUnnumbered } from "./column-contents.ts";
import { hasVaryingDefault, whyNoExpression, withConstants } from "./expression-defaults.ts";
import { isAboutRow } from "../../../base/sqlite/store-error.ts";
import { birthsAfter, clockTableSql, type TablePlan } from "../tables/table-plan.ts";
import { mayHaveRowids, rowidClockTableSql } from "../tables/rowid-clocks.ts";
import { SearchTables } from "../tables/search-tables.ts";
import { uniqueIndexesOf } from "../tables/unique-index.ts";
import { storedSchema, storedStatements } from "../file/stored-statements.ts";
import { halfOf, VirtualTriggers } from "../../../base/sqlite/text/virtual-triggers.ts";
import { checkExpressions } from "../../../base/sqlite/text/check-expressions.ts";
import { plural } from "../../../base/plural.ts";
import { readVirtual } from "../../../base/sqlite/text/virtual-table.ts";

/** Tables to recreate empty. */
export interface Emptied {
  readonly tables: ReadonlySet<string>;
  /** Called in the same transaction, once no row refers to their versions any more. */
  readonly done: () => void;
}

/** Rows that a node saved when a local table, or columns of it, were dropped. */
export interface SavedLocal {
  /** The table that holds the saved rows. */
  readonly copy: string;
  /** That table's column names, by the ids that the columns have now. */
  readonly columns: ReadonlyMap<string, string>;
}

export interface LocalUndo {
  /** The name under which to keep a virtual table that is dropped, if any. */
  shelfFor(object: SchemaObject): string | undefined;
  /**
   * The saved data that an undo restores to this table: first the rows, then further columns for them.
   * @param stored the current definition
   */
  savedFor(object: SchemaObject, stored: SchemaObject | undefined): readonly SavedLocal[];
  /** Whether an undo gave this column its id. */
  restores?(object: SchemaObject, column: string): boolean;
}

export interface ApplyOptions {
  /**
   * Refuses a new column whose merge policy is misspelt. Only for a user's files: stored schemas may contain
   * misspellings.
   */
  readonly checksPolicies?: boolean;
  /** Also creates the table that holds the cluster's schema. */
  readonly own?: boolean;
  /**
   * Allows rebuilding tables that cannot be changed in place, and dropping omitted columns. An omitted table is dropped
   * if this returns true for its id (its name in versions) or its `localKey`. If absent, all of that is refused.
   */
  readonly mayDrop?: ((id: string) => boolean) | undefined;
  /** The id of the schema change being undone, when an earlier schema is restored. */
  readonly undoes?: string;
  /** Whether earlier versions of this node prepare the change, so that other nodes must have those first. */
  readonly isBackfilled?: boolean;
  /** False if the caller updates existing rows with the defaults of new columns that allow NULL. */
  readonly fillsDefaults?: boolean;
  /** Whether other nodes may have gone further meanwhile. The change then loses to theirs, whatever the clocks say (TU07). */
  readonly isCutOff?: boolean;
  readonly localUndo?: LocalUndo;
  /** Tables to rebuild even if SQLite could change them in place. */
  readonly remake?: ReadonlySet<string>;
  /** Receives the rows of each table that is rebuilt or dropped, in the same transaction. */
  readonly leaving?: (plan: TablePlan, rows: readonly Row[]) => void;
  /** Runs in the same transaction once the tables have their new form, so readers never see them unfilled. */
  readonly fill?: (() => void) | undefined;
  /** Tables to recreate empty. Use only with the current schema, so that nothing else changes. */
  readonly emptied?: Emptied;
  /**
   * Receives the tables and columns that are kept although the sources omit them. If absent, omitting them is refused.
   */
  readonly lacking?: ((what: readonly string[]) => void) | undefined;
  /**
   * Called for a non-UNIQUE index that SQLite cannot compute for some existing row. The index is left out, unless this
   * throws. If absent, such rows stand aside, like those merged later.
   */
  readonly unfit?: ((why: SchemaRefusedError) => void) | undefined;
  /** Whether to refuse this object, with an `UnfitRowsError`, if existing rows do not fit it. By default they stand aside. */
  readonly keepsRows?: ((object: SchemaObject) => boolean) | undefined;
}

/**
 * Call inside a transaction, with everything flushed.
 * @returns true if anything changed; the plans must then be reloaded.
 * @throws SchemaRefusedError
 */
export function applySchema(
  engine: Engine,
  sources: readonly SchemaSource[],
  { lacking, unfit, own, checksPolicies, mayDrop, keepsRows }: ApplyOptions = {},
): boolean {
  const declared = declaredIn(sources);
  if (checksPolicies === true) refuseMisspelt(storedStatements(engine.db), declared);
  const stored = storedSchema(engine.db);
  const staying = mayDrop === undefined ? stored.filter(({ kind }) => kind === "table") : [];
  const wanted = declared.filter((object) => !yieldsTo(object, staying));
  const kept = lacking === undefined ? null : keptTables(wanted, stored);
  if (kept !== null) lacking?.(kept.lacking);
  const objects = [...(kept?.objects ?? wanted)];
  if (own === true || hasSchemaTable(engine.db)) objects.push(ownTable);
  const applying = new Applying(engine, objects, { unfit, keepsRows }, mayDrop !== undefined);
  return applying.run();
}

/** The table that holds the cluster's schema. No schema file may use its name. */
const ownTable: SchemaObject = {
  kind: "table",
  name: schemaTable,
  table: schemaTable,
  local: false,
  unique: false,
  sql: schemaTableSql,
  tokens: tokenize(schemaTableSql),
  source: schemaTable,
  line: 1,
};

class Applying {
  readonly #engine: Engine;
  readonly #objects: readonly SchemaObject[];
  readonly #named: ReadonlyMap<string, SchemaObject>;
  readonly #stored: ReadonlyMap<string, StoredObject>;
  /** Case-folded names of new tables, and of tables with new columns or indexes. */
  readonly #changedTables = new Set<string>();
  readonly #search: SearchTables;
  readonly #triggers: VirtualTriggers;
  readonly #made = new Set<SchemaObject>();
  readonly #unfit: ApplyOptions["unfit"];
  readonly #keepsRows: ApplyOptions["keepsRows"];
  /** Whether all nodes make the change, and a table that is refused here is rewritten instead. */
  readonly #isForCluster: boolean;
  #changed = false;

  constructor(
    engine: Engine,
    objects: readonly SchemaObject[],
    { unfit, keepsRows }: Pick<ApplyOptions, "unfit" | "keepsRows">,
    isForCluster: boolean,
  ) {
    this.#isForCluster = isForCluster;
    this.#engine = engine;
    this.#unfit = unfit;
    this.#keepsRows = keepsRows;
    this.#objects = objects;
    this.#named = new Map(objects.map((object) => [foldCase(object.name), object]));
    this.#search = new SearchTables(engine.db, objects);
    this.#triggers = new VirtualTriggers(objects);
    this.#stored = new Map(
      storedObjects(engine.db)
        .filter(({ sql }) => sql !== "")
        .map((object) => [foldCase(object.name), object]),
    );
  }

  run(): boolean {
    const schemas = this.#replicated();
    for (const object of this.#objects) this.#refuseCurrentTime(object);
    this.#refuseLosses(schemas);
    for (const kind of ["trigger", "view", "virtual", "index"] as const) this.#dropOld(kind);
    const undeclared = undeclaredNames(this.#objects);
    keepCorrosionViews(this.#engine.db, undeclared);
    for (const object of this.#objects) {
      if (object.kind !== "table") continue;
      const schema = schemas.get(object.name) ?? null;
      const stored = this.#stored.get(foldCase(object.name));
      // A view may be replaced by a table; it has been dropped by now.
      if (stored?.kind !== "table") this.#createTable(object, schema);
      else if (stored.sql !== object.sql) this.#alterTable(object, stored, schema);
    }
    for (const kind of ["index", "virtual", "view", "trigger"] as const) {
      for (const object of this.#objects) {
        if (object.kind !== kind || this.#isUnchanged(object)) continue;
        const schema = schemas.get(this.#named.get(foldCase(object.table))?.name ?? "") ?? null;
        if (kind === "index" && schema !== null) this.#createIndex(object, schema);
        else this.#createOther(object);
      }
    }
    if (this.#changed) {
      this.#createOwn([...schemas.values()]);
      provideReadable(this.#engine, [...schemas.values()], undeclared);
      this.#refuseBroken([...schemas.values()]);
      this.#search.finish((object) => this.#made.has(object), attempt);
    }
    return this.#changed;
  }

  /** Checks the whole schema, because an added column can break an object that was valid. */
  #refuseBroken(schemas: readonly TableSchema[]): void {
    const broken = brokenBody(this.#engine.db, this.#objects);
    if (broken !== null) {
      const { object, why } = broken;
      refuseObject(object, `${object.kind} ${object.name}: ${why}`);
    }
    const apart = brokenByRegions(this.#engine.db, schemas);
    const object = this.#named.get(foldCase(apart?.table ?? ""));
    if (apart !== null && object !== undefined)
      refuseObject(object, withObjectName(object, apart.why));
  }

  /**
   * Refuses new expressions that read the current time. SQLite would accept them and then reject every row. Existing
   * ones stay.
   */
  #refuseCurrentTime(object: SchemaObject): void {
    const { kind, name } = object;
    if ((kind !== "index" && kind !== "table") || this.#isUnchanged(object)) return;
    const asks = asksForTime(kind, object.tokens);
    const before = this.#stored.get(foldCase(name));
    if (asks === null || (before !== undefined && asksForTime(kind, tokenize(before.sql)) === asks))
      return;
    refuseObject(object, withObjectName(object, asks));
  }

  #createIndex(object: SchemaObject, schema: TableSchema): void {
    if (object.unique) leaveRowids(this.#engine, schema);
    const { db } = this.#engine;
    const create = (): unknown => db.exec(object.sql);
    if (object.unique || this.#unfit === undefined) {
      this.#runDespiteRows(object, schema, schema, create);
    } else if (!this.#tryCreateIndex(object, schema, this.#unfit)) return;
    this.#remember(object, "[]");
  }

  /** Creates the index, unless it fails for some row: it only speeds up queries, so it must not push rows aside. */
  #tryCreateIndex(
    object: SchemaObject,
    schema: TableSchema,
    unfit: NonNullable<ApplyOptions["unfit"]>,
  ): boolean {
    const { db } = this.#engine;
    // Preparing reveals the errors that do not depend on any row.
    attempt(object, () => db.prepare(object.sql));
    try {
      db.exec(object.sql);
      return true;
    } catch (error) {
      if (!isAboutRow(error)) throw error;
      const { source, line } = object;
      const key = keyOfUnfit(db, object, schema);
      const row = key === null ? "some row" : `the row with key ${key}`;
      const why = `${(error as Error).message} in ${row}; correct the row, or exclude such rows from the index with WHERE`;
      unfit(new SchemaRefusedError({ source, line, why: withObjectName(object, why) }));
      return false;
    }
  }

  /**
   * Makes a change that existing rows may block. Those rows stand aside, and are retried afterwards.
   * @param before the table's columns before the change.
   */
  #runDespiteRows(
    object: SchemaObject,
    schema: TableSchema,
    before: TableSchema,
    change: () => void,
  ): void {
    const { db } = this.#engine;
    db.exec("SAVEPOINT patina_despite");
    try {
      change();
    } catch (error) {
      db.exec("ROLLBACK TO patina_despite");
      if (!isAboutRow(error)) throw error;
      const { message } = error as Error;
      // These errors do not depend on any row, so moving rows would not help.
      if (/^(error in|no such|near|non-deterministic) | prohibited in /.test(message))
        refuseObject(object, withObjectName(object, withHint(message)));
      leaveRowids(this.#engine, schema);
      const moving = new MovingRows(db, before);
      attempt(object, change);
      keepAside(db, schema, uniqueIndexesOf(db, schema));
      const aside = moving.back(schema);
      if (aside > 0 && this.#keepsRows?.(object) === true)
        throw new RowsAsideError(object, `${plural(aside, "row")} (${message})`);
    }
    db.exec("RELEASE patina_despite");
    this.#changed = true;
  }

  /** Creates the aside tables for rows that lose a UNIQUE conflict. */
  #createOwn(schemas: readonly TableSchema[]): void {
    const { db } = this.#engine;
    // All rows that stand aside will be retried.
    this.#run("DELETE FROM patina_rival");
    const statements = tableStatements(db);
    for (const schema of schemas) {
      if (!this.#changedTables.has(foldCase(schema.name))) continue;
      const uniques = uniqueIndexesOf(db, schema);
      if (uniques.length > 0 || hasAside(db, schema)) keepAside(db, schema, uniques, statements);
    }
    leaveReentrantRowids(this.#engine, schemas);
  }

  /** The replicated tables, by declared name. */
  #replicated(): Map<string, TableSchema> {
    const schemas = new Map<string, TableSchema>();
    for (const object of this.#objects) {
      if (object.kind !== "table" || object.local) continue;
      const parsed = parseTable(object.sql);
      if (!parsed.ok) {
        const line = object.line + object.sql.slice(0, parsed.at).split("\n").length - 1;
        throw new SchemaRefusedError({ source: object.source, line, why: parsed.error });
      }
      const schema = withConstants(parsed.tables[0] as TableSchema);
      this.#refuseDefaults(object, parsed.tables[0] as TableSchema);
      if (schema.columns.length > maxColumns) {
        refuseObject(
          object,
          `table ${object.name} has more than ${maxColumns} columns; split it into two`,
        );
      }
      schemas.set(schema.name, schema);
    }
    return schemas;
  }

  /** Refuses a new column whose default would be rejected for every row. */
  #refuseDefaults(object: SchemaObject, schema: TableSchema): void {
    const known = this.#engine.plans.get(schema.name)?.schema.columns ?? [];
    for (const column of schema.columns) {
      if (known.some(({ name }) => name === column.name)) continue;
      const why = whyNoExpression(schema, column);
      if (why !== null) refuseObject(object, why);
    }
  }

  #refuseLosses(schemas: ReadonlyMap<string, TableSchema>): void {
    for (const stored of this.#stored.values()) {
      if (stored.kind !== "table" && (stored.kind !== "virtual" || stored.local === 0)) continue;
      const object = this.#named.get(foldCase(stored.name));
      if (object === undefined) {
        const why = `table ${stored.name} is missing from the schema; put it back`;
        throw new SchemaRefusedError({
          source: this.#objects[0]?.source ?? "schema",
          line: 1,
          why,
          omitted: stored.name,
        });
      }
      if (stored.kind === "virtual" && object.sql !== stored.sql) {
        const why = `virtual table ${stored.name} contains rows and cannot be changed; use another name`;
        refuseObject(object, why);
      }
      if (object.kind !== stored.kind || object.local !== (stored.local === 1)) {
        const was = stored.local === 1 ? "local" : "replicated";
        refuseObject(
          object,
          `table ${stored.name} was ${was} and this cannot be changed; use another name`,
        );
      }
    }
    for (const object of this.#objects) {
      const why = object.kind === "virtual" ? this.#search.whyNotKept(object) : null;
      if (why === null) continue;
      const { content } = readVirtual(object);
      refuseObject(
        object,
        `virtual table ${object.name}: ${why}`,
        content === null ? {} : { needs: content },
      );
    }
    const now = [...this.#engine.plans.values()].map(({ schema }) => schema);
    for (const schema of now) {
      const next = schemas.get(schema.name);
      const object = this.#named.get(foldCase(schema.name));
      if (object === undefined) continue;
      const why = schemaChange([schema], next === undefined ? [] : [next], this.#isForCluster);
      if (why !== null) refuseObject(object, why);
    }
  }

  #dropOld(kind: ObjectKind): void {
    for (const stored of this.#stored.values()) {
      if (stored.kind !== kind) continue;
      const object = this.#named.get(foldCase(stored.name));
      if (object !== undefined && object.kind === kind && object.sql === stored.sql) continue;
      const word = kind === "virtual" ? "TABLE" : kind.toUpperCase();
      this.#run(`DROP ${word} IF EXISTS ${quoteName(stored.name)}`);
      if (kind === "virtual") this.#search.discard(stored.name);
      if (kind === "trigger") this.#run(`DROP TRIGGER IF EXISTS ${quoteName(halfOf(stored.name))}`);
      this.#engine.db.prepare("DELETE FROM patina_object WHERE n = ?").run(stored.n);
      this.#changed = true;
    }
  }

  #isUnchanged(object: SchemaObject): boolean {
    const stored = this.#stored.get(foldCase(object.name));
    return stored?.kind === object.kind && stored.sql === object.sql;
  }

  #createTable(object: SchemaObject, schema: TableSchema | null): void {
    this.#create(object, schema === null ? object.sql : withKeysNotNull(object, schema));
    if (schema === null) {
      this.#remember(object, "[]");
      return;
    }
    this.#run(clockTableSql(schema));
    const isPlain = uniqueIndexesOf(this.#engine.db, schema).length === 0;
    const keyed = !(isPlain && mayHaveRowids(schema, allColumnNames(this.#engine.db, schema.name)));
    if (!keyed) this.#run(rowidClockTableSql(schema.name));
    for (const sql of guardsOf(schema.name)) this.#run(sql);
    this.#remember(object, formatBirths(birthsAfter(new Map(), schema, 0)), keyed);
  }

  #alterTable(object: SchemaObject, stored: StoredObject, schema: TableSchema | null): void {
    this.#changedTables.add(foldCase(object.name));
    if (this.#keepsRows?.(object) === true) this.#refuseUnfilled(object, stored, schema);
    const alterer = new TableAlterer(
      this.#engine,
      this.#isForCluster && schema !== null,
      (...change) => this.#runDespiteRows(...change),
    );
    alterer.alter(object, stored, schema);
    if (schema !== null && this.#keepsRows?.(object) === true) this.#tryNewChecks(object, stored);
    this.#changed = true;
  }

  /** One node cannot give existing rows a value that all others would give them too (SC25). */
  #refuseUnfilled(object: SchemaObject, stored: StoredObject, schema: TableSchema | null): void {
    const { db, plans } = this.#engine;
    const unnumbered = whyUnnumbered(db, stored, object);
    if (unnumbered !== null) throw new UnfitRowsError(object, unnumbered);
    const known = plans.get(object.name)?.schema.columns.map(idOf) ?? [];
    const added = schema?.columns.find(
      (one) => !known.includes(idOf(one)) && hasVaryingDefault(one),
    );
    if (added === undefined || !hasRows(db, object.name)) return;
    throw new UnfitRowsError(
      object,
      `existing rows would not get the DEFAULT of the new column ${added.name}, which is not constant; fill them with patina schema apply --allow-destructive, or add the DEFAULT in a second reload to leave them NULL`,
    );
  }

  /** A row that breaks a CHECK stays in its table, but one for which SQLite cannot evaluate it would be moved aside. */
  #tryNewChecks(object: SchemaObject, stored: StoredObject): void {
    const known = new Set(checkExpressions(stored.sql).map(({ sql }) => sql));
    for (const { sql } of checkExpressions(object.sql)) {
      if (known.has(sql)) continue;
      const all = `SELECT count(*) FROM ${quoteName(object.name)} WHERE NOT (${sql}\n)`;
      try {
        this.#engine.db.prepare(all).get();
      } catch (error) {
        if (!isAboutRow(error)) throw error;
        const { message } = error as Error;
        throw new RowsAsideError(object, `the rows for which CHECK (${sql}) fails with ${message}`);
      }
    }
  }

  #createOther(object: SchemaObject): void {
    const sqls = object.kind === "trigger" ? this.#triggers.make(object) : [object.sql];
    for (const sql of sqls) this.#create(object, sql);
    this.#remember(object, "[]");
  }

  /** Runs a user's statement, and reports SQLite's error with file and line. */
  #create(object: SchemaObject, sql: string): void {
    attempt(object, () => this.#run(sql));
  }

  #run(sql: string): void {
    this.#engine.db.exec(sql);
    this.#changed = true;
  }

  #remember(object: SchemaObject, since: string, keyed = true): void {
    this.#made.add(object);
    this.#changedTables.add(foldCase(object.table));
    this.#engine.db
      .prepare(
        "INSERT INTO patina_object (kind, name, local, sql, since, keyed) VALUES (?, ?, ?, ?, ?, ?)",
      )
      .run(
        object === ownTable ? ownKind : object.kind,
        object.name,
        object.local ? 1 : 0,
        object === ownTable ? "" : object.sql,
        since,
        Number(keyed),
      );
    this.#changed = true;
  }
}

/**
 * The most columns in a replicated table: a changed row is passed twice to an SQL function, which takes at most 1,000
 * arguments.
 */
const maxColumns = 400;
