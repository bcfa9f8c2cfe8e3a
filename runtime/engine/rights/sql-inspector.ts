/**
 * Finds what a statement really reads and writes, by preparing it on an empty in-memory copy of the schema with the
 * authorizer of `node:sqlite`. This sees through views, triggers, foreign key actions, subqueries and CTEs.
 *
 * The node's data is handled by a different build of SQLite. A second copy of the schema in that build distinguishes
 * SQL that only it accepts (such as UPDATE … LIMIT) from invalid SQL.
 */
import { constants, DatabaseSync } from "node:sqlite";
import { upperCase } from "../../../core/sql/sql-tokens.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import BetterSqlite from "better-sqlite3";
import { assert } from "../../../core/base/assert.ts";
import { explain } from "../../base/sqlite/analysis/bytecode.ts";
import {
  type Definition,
  OpenedTables,
  withoutExplain,
} from "../../base/sqlite/analysis/opened-tables.ts";
import { addStandIns, createSchema, isOwn, namesAside } from "../../base/sqlite/schema-copy.ts";
import { allColumnsOf, virtualColumn } from "../../base/sqlite/table-info.ts";
import {
  addCorrosionViews,
  namesOwn,
  namesRegistrations,
  registrationsTable,
} from "./own-tables.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import { leftOutTable, removesLeftOut } from "../../base/sqlite/text/left-out-columns.ts";
import { ownPrefix, storedObjects } from "../../../core/schema/schema-source.ts";
import { eachPart, firstWord } from "../../../core/sql/sql-text.ts";
import { pragmaTells, pragmaTellsOfRows } from "../../base/sqlite/text/read-only-pragmas.ts";
import {
  refusalOf,
  schemaHint,
  type StatementRefusal,
} from "../../base/sqlite/text/refused-statements.ts";
import { VirtualTriggers } from "../../base/sqlite/text/virtual-triggers.ts";
import { addMissingFunctions, needsJsonbReplaced, withoutJsonb } from "./stand-ins.ts";
import { textVariables } from "../../base/sqlite/analysis/text-variables.ts";
import { withoutTargets } from "./upsert-targets.ts";
import { rightTo, type SequenceMap, sequencesOf } from "../../../core/schema/sequences.ts";
import { mayUseSequence, sequencesCalled } from "../../base/sqlite/text/sequence-calls.ts";
import { tokensOf } from "../store/local/local-statement.ts";

export type Inspection =
  | {
      readonly type: "statement";
      /** Whether the statement changes nothing. */
      readonly readonly: boolean;
      /** Tables, folded to lower case; views are seen through and not named. */
      readonly reads: readonly string[];
      readonly writes: readonly string[];
      /** Whether it is a savepoint statement. */
      readonly savepoint: boolean;
    }
  /** Valid SQL, but the tables that it touches are unknown. `own`: it names internal tables. */
  | {
      readonly type: "opaque";
      readonly readonly: boolean;
      readonly own: boolean;
      readonly why: string;
    }
  /** The statement is not allowed for any caller. */
  | { readonly type: "refused"; readonly why: string; readonly hint: string | null }
  /** Invalid SQL, with SQLite's message. */
  | { readonly type: "error"; readonly message: string };

export interface ResultColumn {
  readonly name: string;
  /** The declared type of the table's column; null for an expression or a column without one. */
  readonly declared: string | null;
}

/** Longer statements are not cached. */
const maxCachedLength = 16_384;
const maxCached = 2_048;
/**
 * The most column references and subqueries in a statement, with views and CTEs expanded. CTEs that each use the
 * previous one twice double at every step: a dozen steps keep SQLite busy for seconds, thirty forever. No statement
 * that a person or a library writes comes close.
 */
const maxReferences = 6_000;

/** Errors that the other build of SQLite may not raise. Any other error applies to both. */
const dependsOnBuild =
  /syntax error|no such (function|table|module|column|collation)|wrong number of arguments|unrecognized token|incomplete input|contains no statements/;

/** Table-valued functions that read only their arguments. */
const argumentTables = new Set(["json_each", "json_tree", "jsonb_each", "jsonb_tree"]);
/** SQLite's other names for `sqlite_schema`. */
const schemaTables = new Set(["sqlite_master", "sqlite_temp_master", "sqlite_temp_schema"]);

const pragmaHint =
  "remove it: the node configures SQLite itself; see docs/reference/configuration.md";
const foreignKeysHint =
  "foreign keys are always on; to check one at the commit, declare it DEFERRABLE INITIALLY DEFERRED";

export class SqlInspector {
  readonly #schema: () => readonly string[];
  readonly #cache = new Map<string, Inspection>();
  /** The copy with foreign keys off: reads that enforce them do not count as the statement's reads. */
  #copy: DatabaseSync | null = null;
  /** The copy with foreign keys on: cascaded changes do count as the statement's writes. */
  #copyWithForeignKeys: DatabaseSync | null = null;
  #otherBuild: BetterSqlite.Database | null = null;
  #opened: OpenedTables | null = null;
  /**
   * Whether the copy without foreign keys has dummy `patina_aside_` tables (which hold rows that a merge kept out of their table).
   */
  #hasAsides = false;
  #views: ReadonlySet<string> = new Set();
  /** The names of the schema's tables and views. They take precedence over SQLite's table-valued functions. */
  #declared: ReadonlySet<string> = new Set();
  #replacesJsonb = false;
  #definitions: readonly Definition[] = [];
  /** Whether part of the schema, perhaps a trigger, failed to build here. The effects of a write are then unknown. */
  #incomplete = false;
  #probe: Probe = new Probe();
  #triggers = new VirtualTriggers([]);
  #sequences: SequenceMap = new Map();

  constructor(schema: () => readonly string[]) {
    this.#schema = schema;
  }

  /** Call after a schema change, which invalidates all cached results. */
  discard(): void {
    this.#cache.clear();
    this.#incomplete = false;
    this.#copy?.close();
    this.#copy = null;
    this.#copyWithForeignKeys?.close();
    this.#copyWithForeignKeys = null;
    this.#otherBuild?.close();
    this.#otherBuild = null;
  }

  close(): void {
    this.discard();
  }

  /** The views and triggers that statements may name. */
  definitions(): readonly Definition[] {
    this.#copy ??= this.#open(false);
    return this.#definitions;
  }

  inspect(sql: string): Inspection {
    const known = this.#cache.get(sql);
    if (known !== undefined) return known;
    const found = this.#guardRegistrations(sql, this.#withSequences(sql, this.#analyze(sql)));
    if (sql.length <= maxCachedLength) {
      this.#cache.set(sql, found);
      if (this.#cache.size > maxCached) this.#discardOldest();
    }
    return found;
  }

  /** The numbers of the variables stored in or compared with TEXT; none if this build cannot prepare the statement. */
  textVariables(sql: string): readonly number[] {
    const copy = this.#copyFor(sql);
    this.#probe = new Probe();
    try {
      const program = explain(copy, withoutExplain(this.#spelled(sql)))();
      return textVariables(program, (table) => storedTypes(copy, table));
    } catch {
      return [];
    }
  }

  /** The columns of a valid statement's result. Undefined if they cannot be determined. */
  columns(sql: string): readonly ResultColumn[] | undefined {
    const copy = this.#copyFor(sql);
    this.#probe = new Probe();
    const builds = [
      () => copy.prepare(sql).columns(),
      () => (this.#otherBuild ??= this.#openOtherBuild()).prepare(sql).columns(),
    ];
    // Preparing a pragma may already carry it out.
    if (firstWord(sql) === "PRAGMA") return undefined;
    for (const columns of builds) {
      try {
        return columns().map(({ name, type }) => ({ name, declared: type }));
      } catch {
        continue;
      }
    }
    return undefined;
  }

  #discardOldest(): void {
    for (const oldest of this.#cache.keys()) {
      this.#cache.delete(oldest);
      return;
    }
  }

  /** Refuses writes to `catalog_registrations`. The node reads it only at startup, so a change would do harm much later (CA03). */
  #guardRegistrations(sql: string, found: Inspection): Inspection {
    // Without the catalog, a table of this name is the user's own.
    if (!("readonly" in found) || found.readonly || !this.#declared.has("catalog_removals"))
      return found;
    const mayWrite =
      found.type === "opaque" ? namesRegistrations(sql) : found.writes.includes(registrationsTable);
    if (!mayWrite) return found;
    return {
      type: "refused",
      why: `${registrationsTable} is the node's own record, and read-only`,
      hint: "use patina services register and patina services deregister",
    };
  }

  /** Changing a sequence counts as writing its table. */
  #withSequences(sql: string, found: Inspection): Inspection {
    if (!("readonly" in found) || !mayUseSequence(sql) || firstWord(sql) === "EXPLAIN")
      return found;
    const rights = sequencesCalled(tokensOf(sql)).map((name) => {
      const sequence = this.#sequences.get(name);
      return sequence === undefined ? name : rightTo(sequence);
    });
    if (rights.length === 0) return found;
    if (found.type === "opaque") return { ...found, readonly: false };
    return { ...found, readonly: false, writes: [...new Set([...found.writes, ...rights])] };
  }

  #analyze(sql: string): Inspection {
    const verb = firstWord(sql);
    // SQLite does not ask the authorizer about all of these. ROLLBACK is left to it, since ROLLBACK TO is allowed.
    const refusal = verb === "ROLLBACK" ? null : refusalOf(verb);
    if (refusal !== null) {
      return { type: "refused", ...(isTemporary(sql) ? temporaryRefusal : refusal) };
    }
    if (removesLeftOut(sql)) {
      const tables = [leftOutTable];
      return {
        type: "statement",
        readonly: false,
        reads: tables,
        writes: tables,
        savepoint: false,
      };
    }
    const [probe, cascading] = [new Probe(), new Probe()];
    try {
      this.#prepare(this.#copyFor(sql), sql, probe);
      const own = [...probe.writes].find((table) => table.startsWith(ownPrefix));
      if (own !== undefined) return ownTables(sql, `it writes to ${own}`);
      if (probe.changes)
        this.#prepare((this.#copyWithForeignKeys ??= this.#open(true)), sql, cascading);
    } catch (error) {
      const why = probe.refusal ?? cascading.refusal;
      if (why !== null) return { type: "refused", ...why };
      const { message } = error as Error;
      // Do not ask the other build: it has no stand-ins, and would report a missing table instead.
      const isColumn = message.startsWith("no such column") && namesOwn(sql) && !namesOwn(message);
      if (isColumn) return { type: "error", message };
      return dependsOnBuild.test(message)
        ? this.#checkWithOtherBuild(sql, message)
        : { type: "error", message };
    }
    // This build ignores a second statement in the text; the other build refuses it.
    if (sql.includes(";") && /;\s*\S/.test(sql)) {
      const other = this.#checkWithOtherBuild(sql, "");
      if (other.type === "error") return other;
    }
    const readonly = !probe.changes || verb === "EXPLAIN";
    const opaque = (why: string): Inspection => ({
      type: "opaque",
      readonly,
      own: this.#mayNeedAdmin(sql),
      why,
    });
    const reads = this.#allReads(sql, probe, cascading);
    for (const table of reads ?? probe.reads) {
      const why = this.#declared.has(table) ? null : pragmaRefusal(table);
      if (why !== null) return { type: "refused", ...why };
    }
    if (reads === null) return opaque("it opens a table that could not be identified");
    if (probe.changes && this.#incomplete) {
      return opaque("the schema uses a feature that the inspecting build of SQLite lacks");
    }
    const isTable = (name: string): boolean =>
      !this.#views.has(name) && (this.#declared.has(name) || !argumentTables.has(name));
    return {
      type: "statement",
      readonly,
      reads: [...reads].filter(isTable),
      writes: this.#writesOf(probe.changes ? cascading : probe),
      savepoint: probe.savepoint,
    };
  }

  /** The tables read by the statement and by the triggers that its foreign key actions fire; null if unknown. */
  #allReads(sql: string, probe: Probe, cascading: Probe): ReadonlySet<string> | null {
    // The program of a pragma opens the tables that it checks, and has no joins.
    if (probe.isPragma) return probe.implied;
    const upsert = probe.changes && /conflict/i.test(sql) ? withoutTargets(sql) : null;
    const own = (upsert && this.#readsOf(upsert)) ?? this.#readBy(sql, probe);
    const actions = [...cascading.direct].flatMap(([action, table]) => {
      const hasTrigger = (): boolean =>
        this.#definitions.some((one) => one.type === "trigger" && foldCase(one.table) === table);
      return !probe.direct.has(action) && hasTrigger() ? [action] : [];
    });
    const ofActions = this.#readsOf(actions);
    return own && ofActions && own.union(ofActions);
  }

  /** The tables that the statements read together; null if that is unknown. */
  #readsOf(statements: readonly string[]): ReadonlySet<string> | null {
    const all = new Set<string>();
    for (const sql of statements) {
      const probe = new Probe();
      try {
        this.#prepare(this.#copyFor(sql), sql, probe);
      } catch {
        return null;
      }
      const reads = this.#readBy(sql, probe);
      if (reads === null) return null;
      for (const table of reads) all.add(table);
    }
    return all;
  }

  /** @param probe has seen the statement being prepared. */
  #readBy(sql: string, probe: Probe): ReadonlySet<string> | null {
    // The statement is prepared again, and its references must not count twice.
    this.#probe = new Probe();
    return this.#opened?.readBy(this.#spelled(sql), probe)?.union(probe.implied) ?? null;
  }

  /** A trigger that maintains a virtual table beside an ordinary one is like an index update, and needs no right. */
  #writesOf({ writes, direct }: Probe): readonly string[] {
    const tables = [...writes].filter((name) => !this.#views.has(name));
    const targets = new Set(direct.values());
    const needed = tables.filter((name) => targets.has(name) || !this.#triggers.virtual.has(name));
    return needed.length === 0 ? tables : needed;
  }

  /** For a statement whose tables are unknown: it may name such a table, or reach it through a view or trigger. */
  #mayNeedAdmin(sql: string): boolean {
    // One mention in the schema is the table's own CREATE statement. Any other may be a view or trigger that uses it.
    const isReachable = this.#schema().filter(namesRegistrations).length > 1;
    return namesOwn(sql) || namesRegistrations(sql) || isReachable;
  }

  /** @param message why the inspecting build could not prepare the statement. */
  #checkWithOtherBuild(sql: string, message: string): Inspection {
    const twin = (this.#otherBuild ??= this.#openOtherBuild());
    try {
      const statement = twin.prepare(sql);
      const readonly = statement.readonly || firstWord(sql) === "EXPLAIN";
      return { type: "opaque", readonly, own: this.#mayNeedAdmin(sql), why: message };
    } catch (error) {
      // Internal tables are not in the copies.
      const said = (error as Error).message;
      const own = /^no such (table|column|function): (main\.)?patina_/i.test(said);
      return own ? ownTables(sql, said) : { type: "error", message: said };
    }
  }

  #prepare(copy: DatabaseSync, sql: string, probe: Probe): void {
    this.#probe = probe;
    copy.prepare(this.#spelled(sql));
  }

  /** The SQL as it is prepared on the copies. */
  #spelled(sql: string): string {
    return this.#replacesJsonb ? withoutJsonb(sql) : sql;
  }

  /** The copy without foreign keys, with stand-ins for any client-readable tables that the statement may name. */
  #copyFor(sql: string): DatabaseSync {
    const copy = (this.#copy ??= this.#open(false));
    if (this.#hasAsides || !namesAside(sql)) return copy;
    copy.setAuthorizer(null);
    addStandIns(copy, true);
    this.#hasAsides = true;
    this.#opened = new OpenedTables(copy, this.#definitions);
    this.#installAuthorizer(copy);
    return copy;
  }

  #open(foreignKeys: boolean): DatabaseSync {
    const copy = new DatabaseSync(":memory:", { enableForeignKeyConstraints: foreignKeys });
    const objects = storedObjects(this.#statements());
    this.#triggers = new VirtualTriggers(objects);
    this.#sequences = sequencesOf(objects);
    this.#replacesJsonb = needsJsonbReplaced(copy, objects);
    addMissingFunctions(copy);
    const spelled = this.#statements().map((statement) => this.#spelled(statement));
    if (!createSchema(copy, spelled)) this.#incomplete = true;
    // Disables the transfer optimization for INSERT … SELECT, which bypasses the authorizer.
    copy.exec("PRAGMA count_changes = ON");
    addCorrosionViews(copy);
    if (!foreignKeys) {
      this.#hasAsides = this.#statements().some(namesAside);
      addStandIns(copy, this.#hasAsides);
    }
    this.#views = namesOf(copy, "view");
    const relations = objects.filter(({ kind }) => kind !== "index" && kind !== "trigger");
    this.#declared = namesOf(copy, "table").union(
      new Set(relations.map(({ name }) => foldCase(name))),
    );
    this.#definitions = definitionsOf(copy);
    this.#dropIndexTriggers(copy);
    this.#copy ??= foreignKeys ? null : copy;
    if (!foreignKeys) this.#opened = new OpenedTables(copy, this.#definitions);
    if (foreignKeys) this.#installAuthorizer(copy);
    else this.#assertTransferOff(copy);
    return copy;
  }

  #installAuthorizer(copy: DatabaseSync): void {
    copy.setAuthorizer((action, a, b, _database, inside) =>
      this.#probe.ask(action, a, b, inside) ? constants.SQLITE_OK : constants.SQLITE_DENY,
    );
  }

  /**
   * Triggers that only maintain virtual tables need no rights. The authorizer cannot exempt them, because it names a
   * trigger just as it names a CTE, whose name the client chooses.
   */
  #dropIndexTriggers(copy: DatabaseSync): void {
    for (const { type, name, table } of this.#definitions) {
      const isOnTable = type === "trigger" && !this.#views.has(foldCase(table));
      if (isOnTable && this.#triggers.writtenBy(name).length > 0)
        copy.exec(`DROP TRIGGER ${quoteName(name)}`);
    }
  }

  /** Asserts that the transfer optimization is off. That is vital, and SQLite does not promise it. */
  #assertTransferOff(copy: DatabaseSync): void {
    copy.setAuthorizer(null);
    copy.exec("CREATE TEMP TABLE patina_a (x); CREATE TEMP TABLE patina_b (x)");
    const probe = new Probe();
    this.#installAuthorizer(copy);
    this.#prepare(copy, "INSERT INTO patina_a SELECT * FROM patina_b", probe);
    assert(
      probe.reads.has("patina_b"),
      "the authorizer reports the tables that INSERT … SELECT reads",
    );
    copy.setAuthorizer(null);
    copy.exec("DROP TABLE temp.patina_a; DROP TABLE temp.patina_b");
    this.#installAuthorizer(copy);
  }

  #openOtherBuild(): BetterSqlite.Database {
    const twin = new BetterSqlite(":memory:");
    createSchema(twin, this.#schema());
    return twin;
  }

  #statements(): readonly string[] {
    return this.#schema().filter((statement) => !isOwn(statement));
  }
}

/** The types of the columns that a table stores. */
function storedTypes(copy: DatabaseSync, table: string): readonly string[] {
  const stored = allColumnsOf(copy, table).filter(({ hidden }) => hidden !== virtualColumn);
  return stored.map(({ type }) => upperCase(type));
}

function namesOf(copy: DatabaseSync, type: "table" | "view"): ReadonlySet<string> {
  const rows = copy.prepare("SELECT name FROM sqlite_schema WHERE type = ?").all(type);
  return new Set(rows.map(({ name }) => foldCase(String(name))));
}

function definitionsOf(copy: DatabaseSync): readonly Definition[] {
  const rows = copy.prepare(
    "SELECT type, name, tbl_name AS 'table', sql FROM sqlite_schema WHERE type IN ('view', 'trigger')",
  );
  return rows.all() as unknown as readonly Definition[];
}

/** Pragmas are also tables (`SELECT * FROM pragma_optimize`), and some of them have side effects. */
function pragmaRefusal(table: string): StatementRefusal | null {
  const name = /^pragma_(.+)/.exec(table)?.[1];
  if (name === undefined || pragmaTells(name, false) || pragmaTells(name, true)) return null;
  return { why: `${table} is not allowed`, hint: pragmaHint };
}

function ownTables(sql: string, why: string): Inspection {
  const reads = /^(select|values|with|explain)$/i.test(firstWord(sql));
  if (!reads) {
    return {
      type: "refused",
      why: "names that begin with patina_ are reserved for internal use",
      hint: "write only to tables that the schema declares",
    };
  }
  return { type: "opaque", readonly: true, own: true, why };
}

/** Collects the authorizer's callbacks while SQLite prepares one statement. */
class Probe {
  readonly reads = new Set<string>();
  readonly writes = new Set<string>();
  /** What pragmas and functions read, as the names of the tables whose read right they need. */
  readonly implied = new Set<string>();
  /** The writes outside of triggers, each as a statement that fires the same triggers, with its table. */
  readonly direct = new Map<string, string>();
  changes = false;
  savepoint = false;
  isPragma = false;
  refusal: StatementRefusal | null = null;
  #references = 0;

  /** @returns false to refuse. */
  ask(action: number, a: string | null, b: string | null, inside: string | null): boolean {
    switch (action) {
      case constants.SQLITE_SELECT:
        return this.#countReference();
      case constants.SQLITE_RECURSIVE:
        return true;
      case constants.SQLITE_SAVEPOINT:
        this.savepoint = true;
        return true;
      case constants.SQLITE_TRANSACTION:
        this.refusal ??= refusalOf(upperCase(a ?? ""));
        return false;
      case constants.SQLITE_READ:
        this.#read(foldCase(a ?? ""));
        return this.#countReference();
      case constants.SQLITE_INSERT:
        return this.#write(a, inside, (table) => `INSERT INTO ${table} DEFAULT VALUES`);
      case constants.SQLITE_UPDATE:
        return this.#write(a, inside, (table) => `UPDATE ${table} SET ${quoteName(b ?? "")} = 0`);
      case constants.SQLITE_DELETE:
        return this.#write(a, inside, (table) => `DELETE FROM ${table}`);
      case constants.SQLITE_FUNCTION:
        return this.#function(foldCase(b ?? ""));
      case constants.SQLITE_PRAGMA:
        return this.#pragma(foldCase(a ?? ""), b);
      default:
        return this.#refuse("only statements that read or write rows are allowed", schemaHint);
    }
  }

  #countReference(): boolean {
    if (++this.#references <= maxReferences) return true;
    return this.#refuse(
      `the statement refers to more than ${maxReferences} columns after expanding views and common table expressions`,
      "split it into several statements",
    );
  }

  #read(table: string): void {
    if (table === "") return;
    this.reads.add(schemaTables.has(table) ? "sqlite_schema" : table);
  }

  #write(
    name: string | null,
    inside: string | null,
    statement: (table: string) => string,
  ): boolean {
    const table = foldCase(name ?? "");
    this.changes = true;
    if (table.startsWith("sqlite_") && inside === null) {
      return this.#refuse(
        `table ${table} may not be modified`,
        "write only to tables that the schema declares",
      );
    }
    this.writes.add(table);
    if (inside === null) this.direct.set(statement(quoteName(table)), table);
    return true;
  }

  #function(name: string): boolean {
    // It reads whichever R*Tree its argument names at run time.
    if (name === "rtreecheck") this.implied.add("pragma_integrity_check");
    if (name === "total_changes")
      return this.#refuse(
        "total_changes() is not allowed, because it would count the writes of other clients and of the node",
        "use changes(), or add up the rows that each statement has changed",
      );
    return name !== "load_extension" || this.#refuse("extensions cannot be loaded", null);
  }

  #pragma(name: string, argument: string | null): boolean {
    if (pragmaTells(name, argument !== null)) {
      this.isPragma = true;
      this.implied.add("sqlite_schema");
      if (pragmaTellsOfRows(name)) this.implied.add(`pragma_${name}`);
      return true;
    }
    const hint = name.endsWith("foreign_keys") ? foreignKeysHint : pragmaHint;
    return this.#refuse(`PRAGMA ${name} is not allowed`, hint);
  }

  #refuse(why: string, hint: string | null): false {
    this.refusal ??= { why, hint };
    return false;
  }
}

const temporaryRefusal: StatementRefusal = {
  why: "temporary tables are not supported",
  hint: "use a common table expression: WITH t AS MATERIALIZED (SELECT …) SELECT … FROM t; this also works with INSERT, UPDATE and DELETE",
};

/** CREATE TEMP …, or TEMPORARY. */
function isTemporary(sql: string): boolean {
  const words: string[] = [];
  eachPart(sql, (text) => words.length < 2 && words.push(upperCase(text)));
  return words[0] === "CREATE" && /^TEMP(?:ORARY)?$/.test(words[1] ?? "");
}
