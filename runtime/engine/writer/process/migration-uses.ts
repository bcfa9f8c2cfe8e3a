/**
 * Tracks how a migration reads and changes the tables that existed before it, since other nodes may be writing to those. The
 * `report` tells the migration lock which tables to block on all members. The "steps" record how rows were converted, so that a
 * node can later convert the writes that it made before it knew of the migration.
 */
import type { Engine } from "../../store/database/engine.ts";
import {
  type ConversionStep,
  isRepeatable,
  statementStep,
} from "../../store/migration/conversion/conversions.ts";
import { schemaTable } from "../../../../core/schema/schema-rows.ts";
import type { ReplayReport, Statement, StatementResult } from "../../service/node-service.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import type { Successor } from "../../../../core/schema/schema-history.ts";
import { changedTables, columnById } from "../../store/migration/conversion/redefinitions.ts";
import { storedSchema } from "../../store/file/stored-statements.ts";
import { reachOf } from "./statement-reach.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { statementColumns } from "../../store/migration/conversion/statement-columns.ts";
import { bound } from "../../service/query-rules.ts";
import { statementOf } from "../../store/schema/constraints.ts";
import { type TablesUsed, tablesUsed } from "../../../base/sqlite/analysis/opened-tables.ts";
import { explain } from "../../../base/sqlite/analysis/bytecode.ts";
import { catalogTables } from "../../../../core/catalog/tables.ts";
import { idOf } from "../../../../core/crdt/schema.ts";
import { outlineUpdates, outlineWrite } from "../../../../core/sql/outline-write.ts";
import { isLockTable } from "../../service/migration-lock/history-tables.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";

/** If a client sends more statements than this for one table, it is assumed to compute the values itself. */
const maxRepeated = 32;
const maxStepChars = 64 * 1024;

interface Use {
  name: string;
  isRedefined: boolean;
  /** Whether its rows were read into other rows or a new table. */
  isCopied: boolean;
  /** Whether the client has read values of the table, and so may have computed its later writes from them. */
  isShown: boolean;
  /** Whether a statement has updated or deleted its earlier values. */
  isChanged: boolean;
  hasDeleted: boolean;
  statements: number;
  changedRows: number;
}

export class MigrationUses {
  readonly #engine: Engine;
  /** The earlier tables, with those that were recreated from them. */
  readonly #earlier: Set<string>;
  readonly #former: Engine["byId"];
  readonly #uses = new Map<string, Use>();
  /** By the statement's text, for the current schema. */
  readonly #opened = new Map<string, TablesUsed>();
  readonly #steps: ConversionStep[] = [];
  /** The steps that need to be recorded only once. */
  readonly #recorded = new Set<string>();
  readonly #rowsWritten = new Map<string, number>();
  readonly #shownBefore: ReadonlySet<string>;
  readonly #inOtherRegions = new Set<string>();
  #hasChangedSchema = false;

  /** @param shown the case-folded names of the tables that the client has read before */
  constructor(engine: Engine, shown: readonly string[]) {
    this.#engine = engine;
    const names = new Set(shown);
    const read = engine.plans.values().filter(({ schema }) => names.has(foldCase(schema.name)));
    this.#shownBefore = new Set(read.map(({ id }) => id));
    this.#former = new Map(engine.byId);
    this.#earlier = new Set(engine.byId.keys());
    this.#earlier.delete(schemaTable);
  }

  get report(): NonNullable<ReplayReport["uses"]> {
    // Migration tools keep their version in one row of a table of their own. Changing that converts nothing.
    const converted = [...this.#uses.values()].filter(
      (use) => use.isCopied || (use.isChanged && (use.isRedefined || use.changedRows > 1)),
    );
    const names = new Set(converted.map(({ name }) => name));
    // Leave out service catalog tables that were only read: blocking writes to them would hold up every host's health checks.
    const tables = [...this.#uses].filter(
      ([, use]) => use.isRedefined || use.isCopied || use.isChanged || !this.#isOfCatalog(use.name),
    );
    return {
      tables: tables.map(([id]) => id),
      converted: [...names],
      written: [...this.#rowsWritten],
      hasChangedSchema: this.#hasChangedSchema,
      inOtherRegions: [...this.#inOtherRegions],
    };
  }

  #isOfCatalog(table: string): boolean {
    // Unless all are there, such names are the user's.
    return (
      catalogTables.includes(table) && catalogTables.every((one) => this.#engine.plans.has(one))
    );
  }

  /** The steps since the last call. */
  takeSteps(): readonly ConversionStep[] {
    this.#recorded.clear();
    return this.#steps.splice(0);
  }

  /** Whether the table is regional and existed before the migration, so that other regions may have rows of it. */
  hasRowsElsewhere(id: string): boolean {
    return this.#former.get(id)?.schema.regional === true;
  }

  /** Records what a change of the schema does to the rows of other regions. */
  reachesOtherRegions(effects: readonly string[]): void {
    for (const effect of effects) this.#inOtherRegions.add(effect);
  }

  #missesOtherRegions(id: string, what: "changed" | "copied"): void {
    if (!this.hasRowsElsewhere(id)) return;
    this.#inOtherRegions.add(`rows of ${this.#useOf(id).name} in other regions are not ${what}`);
  }

  changedSchema(before: readonly SchemaObject[], anew: readonly Successor[]): void {
    this.#opened.clear();
    this.#hasChangedSchema = true;
    for (const id of changedTables(before, storedSchema(this.#engine.db))) {
      if (!this.#earlier.has(id)) continue;
      const use = this.#useOf(id);
      use.isRedefined = true;
      // A client that reads a table and then drops it may have copied the rows itself.
      use.isCopied ||= use.isShown && !this.#engine.byId.has(id);
    }
    for (const { to } of anew.filter(({ from }) => this.#earlier.has(from))) {
      this.#earlier.add(to);
      this.#useOf(to).isCopied = true;
    }
  }

  /** Records a statement that has run. @param isRewrite whether it is part of a DDL statement, and so fires no triggers */
  ran(statement: Statement, { rowsAffected, answer }: StatementResult, isRewrite: boolean): void {
    const { sql } = statement;
    const opened = this.#opened.get(sql) ?? this.#explain(statement);
    this.#opened.set(sql, opened);
    for (const id of opened.all) this.#useOf(id);
    const { target, event, queries, writesReplicated } = reachOf(this.#engine, sql);
    // Otherwise a tool that finds nothing to do would leave a record at every start.
    if (target !== null && isLockTable(target)) return;
    if (target !== null && writesReplicated && !isRewrite)
      this.#rowsWritten.set(target, (this.#rowsWritten.get(target) ?? 0) + (rowsAffected || 1));
    if (target === null) {
      const isShown = answer?.rows.some((row) => row.some((value) => value !== null)) === true;
      for (const id of opened.direct) this.#useOf(id).isShown ||= isShown;
      return;
    }
    const own = [...opened.all].find((id) => foldCase(this.#useOf(id).name) === target);
    const isClosed = isRewrite || !queries;
    // A tool may record itself by INSERT … WHERE NOT EXISTS.
    const isSource = (id: string) => id !== own || (event === "INSERT" && rowsAffected > 1);
    for (const id of isClosed ? [] : [...opened.direct].filter(isSource)) this.#copied(id, sql);
    if (event === "DELETE")
      for (const id of opened.all.difference(opened.direct)) this.#written(id);
    if (own === undefined) return;
    const use = this.#useOf(own);
    if (event === "INSERT") {
      const isUpsert = outlineUpdates(outlineWrite(wordsOf(sql))).length > 0;
      if (isUpsert || use.hasDeleted) this.#written(own);
      return;
    }
    use.hasDeleted ||= event === "DELETE";
    use.statements++;
    this.#missesOtherRegions(own, "changed");
    this.#changed(use, statement, isClosed, isRewrite);
    if (event === "UPDATE" && isClosed && this.#onlyFills(use, own, sql)) return;
    use.isChanged = true;
    use.changedRows += rowsAffected;
    use.isRedefined ||= isRewrite;
  }

  /** Whether the statement concerns only columns that the migration has added. */
  #onlyFills({ name }: Use, id: string, sql: string): boolean {
    const former = this.#former.get(id);
    if (former === undefined) return false;
    const { assigned, read } = statementColumns(sql, statementOf(this.#engine.db, name));
    // Every statement reads the key, to lock its rows.
    const readsData = former.rules.dataColumns.some((column) => read.includes(idOf(column)));
    return !readsData && !assigned.some((one) => columnById(former.schema, one));
  }

  #written(id: string): void {
    const table = statementOf(this.#engine.db, this.#useOf(id).name);
    this.#missesOtherRegions(id, "changed");
    this.#recordOnce({ kind: "written", table });
  }

  #copied(id: string, sql: string): void {
    const use = this.#useOf(id);
    const table = statementOf(this.#engine.db, use.name);
    use.isCopied = true;
    this.#missesOtherRegions(id, "copied");
    this.#recordOnce({ kind: "copied", table, columns: [...statementColumns(sql, table).read] });
  }

  #changed(use: Use, { sql, parameters }: Statement, isClosed: boolean, isRewrite: boolean): void {
    const table = statementOf(this.#engine.db, use.name);
    const { assigned, hasWhere } = statementColumns(sql, table);
    const isByClient = !isRewrite && ((use.isShown && hasWhere) || use.statements > maxRepeated);
    const repeats = isClosed && !isByClient && isRepeatable(sql);
    const step = repeats ? statementStep(table, sql, parameters) : null;
    if (step !== null && sql.length + step.values.length <= maxStepChars) this.#steps.push(step);
    else this.#recordOnce({ kind: "computed", table, columns: [...assigned] });
  }

  #recordOnce(step: ConversionStep): void {
    const text = JSON.stringify(step);
    if (!this.#recorded.has(text)) this.#steps.push(step);
    this.#recorded.add(text);
  }

  #useOf(id: string): Use {
    const use = this.#uses.get(id) ?? {
      name: id,
      isRedefined: false,
      isCopied: false,
      isShown: this.#shownBefore.has(id),
      isChanged: false,
      hasDeleted: false,
      statements: 0,
      changedRows: 0,
    };
    use.name = this.#engine.byId.get(id)?.schema.name ?? use.name;
    this.#uses.set(id, use);
    return use;
  }

  /** The ids of the tables that the statement opens and that existed before the migration. */
  #explain({ sql, parameters }: Statement): TablesUsed {
    const { db, plans } = this.#engine;
    const idsOf = (names: ReadonlySet<string>): Set<string> =>
      this.#earlier.intersection(new Set([...names].flatMap((name) => plans.get(name)?.id ?? [])));
    const { direct, all } = tablesUsed(db, explain(db, sql)(bound(parameters)));
    return { direct: idsOf(direct), all: idsOf(all) };
  }
}
