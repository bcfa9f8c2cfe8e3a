/**
 * Turns CREATE, ALTER and DROP into the complete schema that the cluster's API takes. The statements run on an empty
 * copy in memory, so SQLite itself checks them, and carries a new name into indexes, views, triggers and foreign keys.
 */
import Database from "better-sqlite3";
import { OpError } from "../../../core/crdt/op-values.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { withIds } from "../../../core/schema/schema-text.ts";
import { splitStatements } from "../../../core/sql/sql-splitter.ts";
import { SchemaError, tokenize } from "../../../core/sql/sql-tokens.ts";
import { addStandIns, createSchema, knownColumns } from "./schema-copy.ts";
import { isPunctuation, isWord } from "../../../core/sql/quoting.ts";
import {
  type SchemaObject,
  type SchemaSource,
  splitSchema,
} from "../../../core/schema/schema-source.ts";
import { firstWord } from "../../../core/sql/sql-text.ts";
import { outlineCreate } from "../../../core/sql/outline-create.ts";

interface Drafted extends Pick<SchemaObject, "kind" | "name" | "local" | "sql"> {
  /** Tracks renames: maps each column's name in the draft to its name in the cluster. The key null gives the table's name. */
  readonly formerNames: Map<string | null, string>;
}

export type Draft =
  | { readonly base: readonly string[]; readonly files: readonly SchemaSource[] }
  /** A failure. `statement` is the index of the statement that failed, from 0. */
  | { readonly code: "sql" | "schema_refused"; readonly error: string; readonly statement: number };

/** Runs all statements of `script` on a draft of the schema `base`. */
export function draftOf(base: readonly string[], script: string): Draft {
  using draft = new SchemaDraft(base);
  let statement = 0;
  try {
    for (const { lead, sql } of splitStatements(script)) {
      draft.run(lead + sql);
      statement++;
    }
    return { base, files: draft.files() };
  } catch (error) {
    const code = error instanceof SchemaError ? "schema_refused" : "sql";
    return { code, error: (error as Error).message, statement };
  }
}

/** Removes the file name and line from the start of a refusal, since the user of a draft never sees its files. */
export function withoutPlace(refusal: string, files: readonly SchemaSource[]): string {
  const file = files.find(({ name }) => refusal.startsWith(`${name}:`));
  return refusal.slice(file?.name.length ?? 0).replace(/^:\d+: /, "");
}

export class SchemaDraft {
  /** The statements that the draft started from. */
  readonly base: readonly string[];
  readonly #db = new Database(":memory:");
  readonly #isComplete: boolean;
  #objects: Drafted[] = [];
  /** Names given up by a drop or rename. The cluster matches by name, so reusing one would keep the old rows. */
  readonly #freed = new Set<string>();

  constructor(base: readonly string[]) {
    this.base = base;
    this.#isComplete = createSchema(this.#db, base);
    for (const { kind, name, local, sql } of objectsOf(base.join("\n;\n"))) {
      const columns = kind === "table" ? this.columnsOf(name) : [];
      const formerNames = new Map([[null, name], ...columns.map((one) => [one, one] as const)]);
      this.#objects.push({ kind, name, local, sql, formerNames });
    }
    // Views may read Patina's own tables, and SQLite checks every view when it renames.
    addStandIns(this.#db, true);
  }

  [Symbol.dispose](): void {
    this.#db.close();
  }

  /** The names of tables and views. */
  get tables(): readonly string[] {
    return this.#objects.filter(({ kind }) => !/index|trigger/.test(kind)).map(({ name }) => name);
  }

  columnsOf(table: string): string[] {
    return knownColumns(this.#db, table).map(({ name }) => name);
  }

  /** Runs one statement. If it fails, the draft is unchanged. @throws OpError from SQLite, else SchemaError */
  run(sql: string): void {
    // An object that the copy lacks would count as dropped.
    if (!this.#isComplete)
      throw refused("the schema needs a newer release of Patina; use patina schema apply");
    this.#db.exec("SAVEPOINT one");
    try {
      const verb = firstWord(sql);
      if (verb === "CREATE") this.#create(sql);
      else if (verb === "ALTER") this.#alter(sql);
      else if (verb === "DROP") this.#drop(sql);
      else throw refused("a schema change can contain only CREATE, ALTER and DROP");
    } catch (error) {
      this.#db.exec("ROLLBACK TO one");
      if (!(error instanceof Database.SqliteError)) throw error;
      throw new OpError("SQLITE_ERROR", error.message);
    } finally {
      this.#db.exec("RELEASE one");
    }
  }

  /** One file for each object. The API wants at least one. */
  files(): SchemaSource[] {
    if (this.#objects.length === 0) return [{ name: "schema", text: "" }];
    return this.#objects.map(({ kind, name, local, sql, formerNames }) => {
      // Renames are declared by `was` comments. Older ones are removed, since they could be taken for a rename of another table.
      const text = kind === "table" ? withIds(sql, formerNames) : sql;
      return { name: `${kind} ${name}`, text: local ? `/* patina: local */ ${text}` : text };
    });
  }

  #create(sql: string): void {
    const statement = this.#db.prepare(sql);
    const [object] = objectsOf(sql);
    if (object === undefined || this.#stored().has(foldCase(object.name))) return;
    const { kind, name, local, tokens } = object;
    const after = tokens[outlineCreate(tokens).afterName];
    if (kind === "table" && isWord(after, "AS"))
      throw refused(
        "CREATE TABLE … AS is not supported; declare the columns, then INSERT … SELECT",
      );
    this.#claim(name);
    statement.run();
    this.#objects.push({ kind, name, local, sql: object.sql, formerNames: new Map() });
  }

  #drop(sql: string): void {
    const before = this.#stored();
    this.#db.prepare(sql).run();
    const stored = this.#stored();
    const gone = this.#objects.filter(({ name }) => !stored.has(foldCase(name)));
    if (gone.length === 0 && stored.size < before.size) throw refused(notOurs);
    for (const { kind, name } of gone) if (/table|virtual/.test(kind)) this.#freed.add(keyOf(name));
    this.#objects = this.#objects.filter((object) => !gone.includes(object));
  }

  #alter(sql: string): void {
    this.#db.prepare(sql);
    const tokens = tokenize(sql);
    const words = tokens.filter(({ kind }) => kind !== "directive");
    const at = isPunctuation(words[3], ".") ? 4 : 2;
    const nameAt = (i: number): string => (words.at(i) as { name?: string }).name ?? "";
    const table = this.#objects.find(({ name }) => foldCase(name) === foldCase(nameAt(at)));
    if (table === undefined) throw refused(notOurs);
    if (table.kind !== "table")
      throw refused("a virtual table cannot be altered; drop and create it");
    const isRename = isWord(words[at + 1], "RENAME");
    const name = isRename && isWord(words[at + 2], "TO") ? nameAt(-1) : table.name;
    const before = this.columnsOf(table.name);
    // SQLite copies a new column's text into the table's, where a final line comment would hide the parenthesis.
    const last = words.at(-1)?.end ?? 0;
    const directives = tokens.flatMap((one) =>
      one.kind === "directive" && one.at >= last ? one.text : [],
    );
    this.#db
      .prepare(sql.slice(0, last) + directives.map((text) => ` /* patina: ${text} */`).join(""))
      .run();
    const after = this.columnsOf(name);
    const [old] = before.filter((column) => !after.includes(column));
    const [added] = after.filter((column) => !before.includes(column));
    const id = table.formerNames.get(null) ?? table.name;
    if (added !== undefined) this.#claim(id, added);
    if (name !== table.name) {
      this.#claim(name);
      this.#freed.add(keyOf(table.name));
    }
    if (old !== undefined) {
      this.#freed.add(keyOf(id, old));
      const former = table.formerNames.get(old);
      if (added !== undefined && former !== undefined) table.formerNames.set(added, former);
    }
    const stored = this.#stored();
    this.#objects = this.#objects.map((object) => {
      const now = object === table ? name : object.name;
      return { ...object, name: now, sql: changedText(object, stored.get(foldCase(now)) ?? "") };
    });
  }

  #claim(table: string, column?: string): void {
    if (!this.#freed.has(keyOf(table, column))) return;
    throw refused(
      `the name ${column ?? table} was dropped or renamed in this transaction; COMMIT before you reuse it`,
    );
  }

  /** The statements in the copy, by folded name. */
  #stored(): Map<string, string> {
    const rows = this.#db
      .prepare<[], Record<string, unknown>>("SELECT name, sql FROM sqlite_schema")
      .all();
    return new Map(rows.map(({ name, sql }) => [foldCase(String(name)), String(sql)]));
  }
}

const notOurs = "this table belongs to Patina or to a virtual table, and cannot be changed";

/** Keeps the original text unless SQLite has edited it. SQLite rewrites the words before the name in any case. */
function changedText({ sql }: Drafted, stored: string): string {
  return sql.endsWith(` ${stored.replace(/^CREATE (UNIQUE |VIRTUAL )?\w+ /, "")}`) ? sql : stored;
}

function keyOf(table: string, column?: string): string {
  return foldCase(JSON.stringify([table, column]));
}

function objectsOf(text: string): readonly SchemaObject[] {
  const split = splitSchema([{ name: "", text }]);
  if (!split.ok) throw refused(split.refusal.why);
  return split.objects;
}

function refused(why: string): SchemaError {
  return new SchemaError(why, 0);
}
