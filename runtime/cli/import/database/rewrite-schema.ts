/**
 * Turns the schema objects of an imported SQLite database into objects that the cluster accepts. Each is tried in the model (a
 * scratch database with the cluster's schema), and SQLite's errors show what else has to change.
 */
import Database from "better-sqlite3";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import {
  allColumnsOf,
  columnsOf,
  type ForeignKey,
  foreignKeysOf,
  keyOf,
} from "../../../base/sqlite/table-info.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { keywordAt, wordsOf } from "../../../../core/sql/token-lists.ts";
import { conflictClause, splitSchema } from "../../../../core/schema/schema-source.ts";
import { readTrigger } from "../../../base/sqlite/text/trigger-text.ts";
import { readVirtual } from "../../../base/sqlite/text/virtual-table.ts";
import { VirtualTriggers } from "../../../base/sqlite/text/virtual-triggers.ts";
import { CliError, exitCodes } from "../../common/exit-codes.ts";
import { sameName } from "../../schema/schema-model.ts";
import type { LeftOutRule, SchemaObject } from "../source.ts";
import { lackingConstraints } from "./lacking-constraints.ts";
import { addedKeyOf, nameParentColumns, removeForeignKey, rewriteTable } from "./rewrite-table.ts";
import { isSameDefinition } from "./same-sql.ts";
import type { FoundObject } from "./source-file.ts";
import { StatementEdit } from "./statement-edit.ts";
import { declaresSequence } from "../../../../core/schema/sequences.ts";

/** Where the rows of a table of the source go. */
export interface Copy {
  readonly from: string;
  readonly into: string;
}

const beforeStar = ["SELECT", "DISTINCT", "ALL", ",", "."];
/** The keywords that may follow a table without an alias in a FROM clause. */
const afterTable =
  "WHERE GROUP HAVING WINDOW ORDER LIMIT UNION INTERSECT EXCEPT JOIN NATURAL LEFT RIGHT FULL INNER CROSS ON USING".split(
    " ",
  );

export class SchemaRewrite {
  /** The objects that the cluster lacks. */
  readonly schema: SchemaObject[] = [];
  readonly copies: Copy[] = [];
  /** Virtual tables that were left out, and whose data no other table is known to hold. */
  readonly leftOutData: string[] = [];
  readonly leftOutRules: LeftOutRule[] = [];
  /** Messages for the user on what was left out, and why. */
  readonly omissions: string[] = [];
  readonly #source: Db;
  readonly #model: Db;
  /** The source's objects whose names the cluster has. */
  readonly #existing: readonly FoundObject[];

  /** @param model the cluster's schema; the new objects are added to it. @throws CliError */
  constructor(source: Db, model: Db, objects: readonly FoundObject[]) {
    this.#source = source;
    this.#model = model;
    const missing = objects.filter(({ name }) => !this.#exists(name));
    this.#existing = objects.filter((object) => !missing.includes(object));
    this.#noteTakenNames(objects);
    const ofKind = (...kinds: string[]) => missing.filter(({ kind }) => kinds.includes(kind));
    const tables = objects.filter(({ kind }) => kind === "table");
    for (const { name } of tables) this.copies.push({ from: name, into: name });
    const parents = tables.flatMap(({ name }) => foreignKeysOf(source, name));
    const edits = ofKind("table").map(({ name, sql }) => {
      const edit = new StatementEdit(name, sql);
      const isReferenced = parents.some(({ parent }) => sameName(parent, name));
      rewriteTable(source, edit, isReferenced);
      const why = this.#create(edit);
      if (why === null) return edit;
      throw new CliError(exitCodes.schemaRefused, `cannot create table ${name}: ${why}`);
    });
    this.#noteUniqueCollations(missing);
    const indexes = this.#createAll(ofKind("index"));
    for (const edit of edits) this.#mendForeignKeys(edit);
    for (const { name, sql, notes } of [...edits, ...indexes])
      this.schema.push({ name, sql, notes });
    const triggers = objects.filter(({ kind }) => kind === "trigger");
    const virtual = objects.filter(({ kind }) => kind === "virtual");
    const late = virtual.flatMap((object) => this.#virtualTable(object, triggers));
    for (const { name, sql, notes } of this.#createAll([...late, ...ofKind("view", "trigger")])) {
      this.schema.push({ name, sql, notes, isLate: !declaresSequence({ kind: "view", sql }) });
    }
    // A changed foreign key recreates its table in the model, which drops the indexes.
    for (const { name, sql } of indexes) if (!this.#exists(name)) model.exec(sql);
  }

  /** The rules that are left out because the cluster's own tables, indexes and triggers stay as they are. */
  lackingRules(): string[] {
    return this.#existing.flatMap((object) => {
      const { kind, name, sql } = object;
      if (kind === "table") {
        return lackingConstraints(this.#source, this.#model, name).map(
          (what) => `${what} of ${name}: the cluster's table lacks it`,
        );
      }
      const twin = isRule(object) ? this.#twinOf(object) : undefined;
      if (twin === undefined || isSameDefinition(this.#mended(name, sql).sql, twin.sql)) return [];
      return [`${kind} ${name}: the cluster's has another definition`];
    });
  }

  /** The cluster's rule (trigger or unique index) of the same name and kind, on the same table. */
  #twinOf({ kind, name, table }: FoundObject): FoundObject | undefined {
    return this.#model
      .prepare<[string], FoundObject>(
        `SELECT type AS kind, name, tbl_name AS "table", sql FROM sqlite_schema WHERE name = ? COLLATE NOCASE`,
      )
      .all(name)
      .find((other) => other.kind === kind && isRule(other) && sameName(other.table, table));
  }

  #exists(name: string): boolean {
    const sql = "SELECT 1 FROM sqlite_schema WHERE name = ? COLLATE NOCASE";
    return this.#model.prepare(sql).get(name) !== undefined;
  }

  /** An object whose name the cluster has is not created, although the name may belong to something else there. */
  #noteTakenNames(objects: readonly FoundObject[]): void {
    for (const object of objects.filter(isRule)) {
      const { kind, name, table } = object;
      if (!this.#exists(name) || this.#twinOf(object) !== undefined) continue;
      this.leftOutRules.push({
        what: `${kind} ${name}: the cluster has another object of that name`,
        table,
      });
    }
  }

  /** `mend` removes a collation that only the source's program knows. Values that it takes as equal then differ. */
  #noteUniqueCollations(objects: readonly FoundObject[]): void {
    const collations = this.#source
      .prepare<[string, string, string], string>(
        `SELECT DISTINCT x.coll FROM pragma_index_list(?) AS l, pragma_index_xinfo(l.name) AS x
         WHERE l."unique" AND iif(? = 'table', l.origin <> 'c', l.name = ?)
           AND x.key AND lower(x.coll) NOT IN ('binary', 'nocase', 'rtrim')`,
      )
      .pluck();
    for (const { kind, name, table } of objects) {
      if (kind !== "table" && kind !== "index") continue;
      for (const collation of collations.all(table, kind, name))
        this.leftOutRules.push({
          what: `uniqueness by COLLATE ${collation} in ${kind} ${name}`,
          table,
        });
    }
  }

  #hasAddedKey(table: string): boolean {
    // The model is asked first: reading the columns of a view in the source may fail.
    const [key] = keyOf(this.#model, table);
    if (key === undefined || columnsOf(this.#source, table).length === 0) return false;
    return key === addedKeyOf(this.#source, table);
  }

  /** Objects may depend on later ones, so those that fail are tried again as long as any succeeds. */
  #createAll(objects: readonly FoundObject[]): StatementEdit[] {
    const created: StatementEdit[] = [];
    let waiting = objects.map((object) => ({
      object,
      edit: this.#mended(object.name, object.sql),
      why: "",
    }));
    for (let before = -1; before < created.length; ) {
      before = created.length;
      waiting = waiting.flatMap(({ object, edit }) => {
        const why = this.#create(edit);
        if (why === null) created.push(edit);
        return why === null ? [] : { object, edit, why };
      });
    }
    for (const { object, why } of waiting) {
      const { kind, name, table } = object;
      this.omissions.push(`left out ${name}: ${why}`);
      if (isRule(object)) this.leftOutRules.push({ what: `${kind} ${name}: ${why}`, table });
    }
    return created;
  }

  #mended(name: string, sql: string): StatementEdit {
    const edit = new StatementEdit(name, sql);
    for (let at; (at = conflictClause(edit.tokens, "ROLLBACK")) >= 0; ) {
      edit.replace(at, at + 1, "ABORT");
      edit.note("replaced ROLLBACK with ABORT, which also fails the transaction");
    }
    // A subquery has no rowid.
    const hasStar =
      edit.find(0, "ROWID") < 0 &&
      edit.tokens.some(
        (_, at) => edit.has(at + 1, "*") && beforeStar.some((word) => edit.has(at, word)),
      );
    edit.backwards((at) => {
      const isInsert =
        edit.has(at, "INTO") && !edit.has(at + 2, "(") && !edit.has(at + 2, "DEFAULT");
      const isRead =
        hasStar && (edit.has(at, "JOIN") || edit.has(at, "FROM")) && !edit.has(at - 1, "DELETE");
      const table = edit.nameAt(at + 1);
      if (!(isInsert || isRead) || !this.#hasAddedKey(table)) return;
      const list = (isInsert ? columnsOf : allColumnsOf)(this.#source, table)
        .map((column) => quoteName(column.name))
        .join(", ");
      if (isInsert) edit.replace(at + 2, at + 2, ` (${list})`);
      else {
        const hasAlias =
          edit.nameAt(at + 2) !== "" && !afterTable.some((word) => edit.has(at + 2, word));
        const alias = hasAlias ? "" : ` AS ${quoteName(table)}`;
        edit.replace(at + 1, at + 2, `(SELECT ${list} FROM ${quoteName(table)})${alias}`);
      }
      edit.note(`named the columns of ${table}, which has one more now`);
    });
    return edit;
  }

  /** Creates the object in the model. @returns why that is impossible, or null. */
  #create(edit: StatementEdit): string | null {
    const model = this.#model;
    for (;;) {
      const split = splitSchema([{ name: "", text: edit.sql }]);
      if (!split.ok) return split.refusal.why;
      const [object] = split.objects;
      try {
        model.transaction(() => {
          model.exec(edit.sql);
          // SQLite resolves the names in views and triggers only when they are used.
          if (object?.kind === "view") model.prepare(`SELECT * FROM ${quoteName(edit.name)}`);
          const trigger = object?.kind === "trigger" ? readTrigger(object) : null;
          if (trigger === null) return;
          const table = quoteName(trigger.table);
          const set = columnsOf(model, trigger.table).map(({ name }) => `${quoteName(name)} = 0`);
          if (trigger.onInsert) model.prepare(`INSERT INTO ${table} DEFAULT VALUES`);
          else if (trigger.onDelete) model.prepare(`DELETE FROM ${table}`);
          else model.prepare(`UPDATE ${table} SET ${set.join()}`);
        })();
        return null;
      } catch (error) {
        if (!(error instanceof Database.SqliteError)) throw error;
        if (!mend(edit, error.message)) return error.message;
      }
    }
  }

  /** Foreign keys are always on in the cluster, where one that refers to nothing would reject every row. */
  #mendForeignKeys(edit: StatementEdit): void {
    const { name, sql } = edit;
    // The highest number first: removing a key then renumbers none that is still to come.
    for (const key of foreignKeysOf(this.#source, name).toReversed()) {
      const why = this.#whyDead(key);
      if (why !== null) {
        removeForeignKey(edit, key.id);
        const what = `the foreign key (${key.from.join(", ")})`;
        edit.note(`removed ${what}, because ${why}`);
        this.leftOutRules.push({ what: `${what} of ${name}: ${why}`, table: name });
      } else if (this.#hasAddedKey(key.parent)) {
        nameParentColumns(edit, key.id, key.to);
      }
    }
    if (edit.sql !== sql) this.#model.exec(`DROP TABLE ${quoteName(name)}; ${edit.sql}`);
  }

  #whyDead({ parent, from, to }: ForeignKey): string | null {
    if (!this.#exists(parent)) return `the table ${parent} is neither imported nor in the cluster`;
    // `to` is empty if the source lacks the parent, whose primary key is then meant.
    const target = to.length === 0 ? "" : `(${to.map(quoteName).join()})`;
    const columns = from.map((_, i) => `c${i}`).join();
    const model = this.#model;
    try {
      model.exec(`PRAGMA foreign_keys = ON;
        CREATE TABLE patina_probe (${columns}, FOREIGN KEY (${columns}) REFERENCES ${quoteName(parent)} ${target})`);
      model.prepare("INSERT INTO patina_probe DEFAULT VALUES");
      return null;
    } catch {
      return `it refers to columns of ${parent} that are neither its primary key nor UNIQUE`;
    } finally {
      model.exec("PRAGMA foreign_keys = OFF; DROP TABLE IF EXISTS patina_probe");
    }
  }

  /** A virtual table is each node's own index. One that holds rows itself gets a table for them, and triggers. */
  #virtualTable(found: FoundObject, triggers: readonly FoundObject[]): FoundObject[] {
    const { name, sql } = found;
    const rows = `${name}_rows`;
    const isNew = !this.#exists(name);
    const parse = (one: FoundObject) => {
      const split = splitSchema([{ name: "", text: this.#mended(one.name, one.sql).sql }]);
      return split.ok ? split.objects : [];
    };
    const [object] = parse(found);
    if (object === undefined) {
      if (!/USING\s+(dbstat|fts3tokenize)\b/i.test(sql)) this.leftOutData.push(name);
      return isNew ? [found] : [];
    }
    const { shows, content, module } = readVirtual(object);
    const feeds = new VirtualTriggers([object, ...triggers.flatMap(parse)]).feeds(foldCase(name));
    const isKept = feeds.length > 0 || (content !== null && keyOf(this.#model, content).length > 0);
    if (shows || isKept) return isNew ? [found] : [];
    if (/[(,]\s*content\s*=/i.test(sql)) {
      if (/content\s*=\s*(''|"")/i.test(sql)) this.leftOutData.push(name);
      this.omissions.push(
        `left out ${name}: no trigger fills it, and the cluster cannot follow its content= option`,
      );
      return [];
    }
    this.copies.push({ from: name, into: object.local ? name : rows });
    if (!isNew) return [];
    if (object.local) {
      this.#model.exec(sql);
      this.schema.push({ name, sql });
      return [];
    }
    const own = columnsOf(this.#source, name).map((column) => quoteName(column.name));
    // The first column of an R*Tree is its rowid.
    const isTree = module.startsWith("rtree");
    const columns = isTree ? own : [addedKeyOf(this.#source, name), ...own];
    const [key, ...others] = columns;
    const table = `CREATE TABLE ${quoteName(rows)} (${key} INTEGER PRIMARY KEY, ${others.join(", ")})`;
    const note = `${name}: its rows are in the new table ${rows}; write to that table, and search in ${name}`;
    if (!this.#exists(rows)) this.#model.exec(table);
    this.schema.push({ name: rows, sql: table, notes: [note] });
    const values = columns.map((column) => `new.${column}`).join(", ");
    const add = `INSERT INTO ${quoteName(name)} (${isTree ? "" : "rowid, "}${own.join(", ")}) VALUES (${values});`;
    const remove = `DELETE FROM ${quoteName(name)} WHERE rowid = old.${key};`;
    const bodies = Object.entries({ insert: add, update: `${remove} ${add}`, delete: remove });
    return [
      found,
      ...bodies.map(([event, body]) => ({
        kind: "trigger" as const,
        name: `${rows}_${event}`,
        table: rows,
        sql: `CREATE TRIGGER ${quoteName(`${rows}_${event}`)} AFTER ${event.toUpperCase()} ON ${quoteName(rows)} BEGIN ${body} END`,
      })),
    ];
  }
}

/** Whether the object is a rule: a trigger or a unique index, which writes or restricts rows. */
function isRule({ kind, sql }: FoundObject): boolean {
  return kind === "trigger" || (kind === "index" && keywordAt(wordsOf(sql), 1) === "UNIQUE");
}

/** Changes what an error of SQLite complains about. @returns whether anything was changed. */
function mend(edit: StatementEdit, message: string): boolean {
  const before = edit.sql;
  const text = /^no such column: "(.*)" - should this be a string literal/s.exec(message)?.[1];
  const collation = /^no such collation sequence: (.*)$/s.exec(message)?.[1];
  edit.backwards((at) => {
    const token = edit.tokens[at];
    if (token?.kind === "name" && token.quote === '"' && token.name === text) {
      edit.replace(at, at + 1, quoteText(text));
      edit.note(`wrote ${quoteText(text)} for "${text}"; strings need single quotes`);
    } else if (edit.has(at, "COLLATE") && edit.nameAt(at + 1) === collation) {
      edit.replace(at, at + 2);
      edit.note(`removed COLLATE ${collation}, which only the source's program knows`);
    }
  });
  return edit.sql !== before;
}
