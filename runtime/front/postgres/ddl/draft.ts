/**
 * A draft is a transaction's schema while one DDL statement edits it, with the steps that the writer process must run for that
 * statement. The schema is SQLite's text throughout, so tables from schema files, dumps and connections are all alike.
 */
import type * as Pg from "libpg-query";
import { memoizeWeakly } from "../../../../core/base/memoize.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { type SchemaObject, splitSchema } from "../../../../core/schema/schema-source.ts";
import {
  putTogether,
  type TablePart,
  takeApart,
  withIds,
} from "../../../../core/schema/schema-text.ts";
import { declaresSequence, type Sequence, sequencesOf } from "../../../../core/schema/sequences.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { nameOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import { catalogIn } from "../../../engine/catalog/schema.ts";
import { changeSchemaSql } from "../../../engine/service/migration.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { type Constraint, constraintsOf } from "../constraints.ts";
import { notSupported, PgError } from "../errors.ts";
import {
  enumArrayMark,
  hiddenKey,
  isList,
  type ListKind,
  listName,
  listsIn,
  listText,
} from "../schema-marks.ts";
import { parse } from "../sql/parse.ts";
import type { Query } from "../sql/statement.ts";
import { unsupported } from "../sql/tree.ts";
import { labelsOf, namesEnum } from "../types/enums.ts";
import { Clauses } from "./clauses.ts";
import { type ColumnType, declaredType, identifier } from "./column-types.ts";
import { Definitions } from "./definitions.ts";
import type { Scope } from "./expressions.ts";

/** What a transaction keeps between its statements. */
export interface DraftState {
  readonly objects: readonly SchemaObject[];
  /** Null unless the schema has edits that the writer has not been sent. Then it names the new tables among them, which are empty. */
  readonly unsent: ReadonlySet<string> | null;
}

export interface DraftHost {
  readonly zone: string;
  /** Translates a query for a schema. @throws PgError */
  translate(tree: Pg.Node, statements: readonly string[]): Statement & Pick<Query, "columns">;
  notice(code: string, message: string): void;
}

export const same = (a: string | null | undefined, b: string): boolean =>
  foldCase(a ?? "") === foldCase(b);

/** The statement that replaces the writer's whole schema. Tables and columns keep their rows if they keep their names. */
export function schemaStatement(objects: readonly SchemaObject[]): Statement {
  return { sql: changeSchemaSql, parameters: objects.map(withoutIds) };
}

const parsedConstraints = memoizeWeakly((object: SchemaObject) => constraintsOf([object]));
const maxNameBytes = 63;

export class Draft extends Definitions implements DraftState {
  objects: readonly SchemaObject[];
  unsent: Set<string> | null;
  readonly steps: Statement[] = [];
  readonly host: DraftHost;

  constructor({ objects, unsent }: DraftState, host: DraftHost) {
    super();
    this.objects = objects;
    this.unsent = unsent && new Set(unsent);
    this.host = host;
    this.zone = host.zone;
    for (const [name, labels] of listsIn(this.statements, "enum")) this.enums.set(name, labels);
    for (const { name, labels } of this.enumColumns()) this.enums.set(name, labels);
  }

  get statements(): string[] {
    return this.objects.map(({ sql }) => sql);
  }

  /** An import leaves out what it cannot translate, but a client's DDL statement fails instead. */
  override leaveOut(what: string, why?: string): never {
    throw unsupported(what, why && `Leave it out: ${why}.`);
  }

  override attempt<T>(_: string, translate: () => T): T[] {
    return [translate()];
  }

  override nameOf({
    schemaname = "public",
    relname = "",
    relpersistence,
  }: Pg.RangeVar = {}): string {
    if (relpersistence === "t")
      throw unsupported("TEMPORARY", "Create an ordinary table, and drop it afterwards.");
    if (schemaname === "public") return relname;
    throw new PgError("3F000", `schema "${schemaname}" does not exist`, {
      hint: "A node has only the schema public.",
    });
  }

  /** @param names a name, perhaps after that of its schema */
  unqualified(names: readonly string[]): string {
    return this.nameOf({ relname: names.at(-1) ?? "", schemaname: names.at(-2) ?? "public" });
  }

  /** Fails, unless the statement has IF EXISTS or IF NOT EXISTS. */
  skip(isAllowed: boolean | undefined, code: string, message: string): void {
    if (!isAllowed) throw new PgError(code, message);
    this.host.notice(message.endsWith("exists") ? code : "00000", `${message}, skipping`);
  }

  // Looking up

  find(name: string): SchemaObject | undefined {
    return this.objects.find((object) => same(object.name, name));
  }

  /** What kind of relation PostgreSQL would have under this name. */
  kindOf(name: string): string | undefined {
    const object = this.find(name);
    if (object)
      return declaresSequence(object) ? "sequence" : object.kind.replace("virtual", "table");
    return this.key(name) ? "index" : this.sequence(name) && "sequence";
  }

  /** Checks that a relation's name is free. @returns false if the statement is skipped */
  claim(name: string, ifNotExists?: boolean): boolean {
    if (isList(name)) throw new PgError("42939", `the name "${name}" is reserved`);
    if (this.kindOf(name) === undefined) return true;
    this.skip(ifNotExists, "42P07", `relation "${name}" already exists`);
    return false;
  }

  table(name: string): SchemaObject {
    const object = this.find(name);
    if (object?.kind === "table") return object;
    if (this.kindOf(name)) throw new PgError("42809", `"${name}" is not a table`);
    throw new PgError("42P01", `relation "${name}" does not exist`);
  }

  columns(table: string): string[] {
    return takeApart(this.table(table).sql).parts.flatMap(({ column }) =>
      column === hiddenKey ? [] : (column ?? []),
    );
  }

  column(table: string, name: string): Clauses {
    const part = takeApart(this.table(table).sql).parts.find(({ column }) => same(column, name));
    if (part !== undefined) return new Clauses(part.sql);
    throw new PgError("42703", `column "${name}" of relation "${table}" does not exist`);
  }

  typeOf(table: string, column: string, clauses = this.column(table, column)): ColumnType {
    const { type } = clauses;
    const ofEnum =
      namesEnum(type) && this.enumColumns(table).find((one) => same(one.column, column));
    if (ofEnum) return { ...ofEnum, family: "enum", declared: "ENUM TEXT" };
    const collation = wordsOf(clauses.find("COLLATE")?.sql ?? "")[1];
    return { ...declaredType(type), ignoresCase: same(nameOf(collation), "nocase") };
  }

  scope(table: string, place: Scope["place"] = "row"): Scope {
    const columns = takeApart(this.table(table).sql).parts.flatMap(({ column, sql }) => {
      if (column === null || column === hiddenKey) return [];
      const type = this.typeOf(table, column, new Clauses(sql));
      return [[column, { ...type, sql: identifier(column) }] as const];
    });
    return { dump: this, place, columns: new Map(columns) };
  }

  /** The constraints and indexes of one table, or of all tables. */
  constraints(table?: string): Constraint[] {
    return this.objects.flatMap((object) => {
      if (table !== undefined && !same(object.table, table)) return [];
      return parsedConstraints(object);
    });
  }

  /** The primary key or unique constraint whose index has this name. */
  key(name: string): Constraint | undefined {
    return this.constraints().find((one) => /^p?key$/.test(one.kind) && same(one.name, name));
  }

  enumColumns(table?: string) {
    return this.constraints(table).flatMap((check) => {
      const [labels, column] = [
        check.kind === "check" && labelsOf(check.expression),
        check.columns[0],
      ];
      if (!labels || !column) return [];
      const clauses = this.column(check.table, column);
      const isEnum =
        namesEnum(clauses.type) &&
        clauses.find("CHECK")?.sql.includes(check.kind === "check" ? check.expression : "");
      return isEnum ? [{ ...check, column, labels }] : [];
    });
  }

  /** The columns that are arrays of this enum. */
  enumArrays(type: string): { table: string; column: string }[] {
    const mark = enumArrayMark(type);
    return this.objects
      .filter(({ kind, sql }) => kind === "table" && sql.includes(mark))
      .flatMap(({ name: table }) => this.columns(table).map((column) => ({ table, column })))
      .filter(({ table, column }) => this.column(table, column).find("COLLATE")?.name === mark);
  }

  sequence(name: string): Sequence | undefined {
    const mayHave = ({ sql, name: table }: SchemaObject): boolean =>
      foldCase(name).startsWith(foldCase(table)) || foldCase(sql).includes(foldCase(name));
    return sequencesOf(this.objects.filter(mayHave)).get(foldCase(name));
  }

  /** The name that PostgreSQL chooses for a constraint, an index or a sequence. */
  freeName(table: string, columns: readonly (string | null)[], label: string): string {
    const taken = new Set(this.constraints().map(({ name }) => name));
    for (let n = 0; ; n++) {
      const [first, second] = [Array.from(table), Array.from(columns.join("_"))];
      const name = (): string =>
        [first.join(""), second.join(""), `${label}${n || ""}`].filter(Boolean).join("_");
      while (Buffer.byteLength(name()) > maxNameBytes)
        (first.length > second.length ? first : second).pop();
      if (!taken.has(name()) && this.kindOf(name()) === undefined) return name();
    }
  }

  // Editing

  /** Adds or replaces an object. @param sql null removes it */
  put(name: string, sql: string | null): void {
    const at = this.objects.findIndex((object) => same(object.name, name));
    if ((this.objects[at]?.sql ?? null) === sql) return;
    this.refuseBuiltIn(name);
    const split = splitSchema([{ name, text: sql ?? "" }]);
    if (!split.ok)
      throw notSupported(split.refusal.why, "docs/develop/tables.md has the rules for tables.");
    this.objects = this.objects.toSpliced(at < 0 ? this.objects.length : at, 1, ...split.objects);
    this.unsent ??= new Set();
  }

  refuseBuiltIn(name: string): void {
    if (catalogIn(this.objects).some((one) => one.name === foldCase(name)))
      throw new PgError("42501", `permission denied: "${name}" belongs to the service catalog`);
  }

  putList(kind: ListKind, subject: string, items: readonly string[]): void {
    const name = listName(kind, subject);
    this.put(name, items.length === 0 ? null : listText(name, items));
  }

  editParts(table: string, edit: (parts: readonly TablePart[]) => readonly TablePart[]): void {
    const text = takeApart(this.table(table).sql);
    const parts = edit(text.parts).toSorted(
      (a, b) => Number(a.column === null) - Number(b.column === null),
    );
    this.put(table, putTogether({ ...text, parts }));
  }

  /** @param column null for a constraint */
  addPart(table: string, column: string | null, sql: string): void {
    this.editParts(table, (parts) => [...parts, { column, was: null, sql }]);
  }

  editColumn(table: string, column: string, edit: (clauses: Clauses) => unknown): void {
    const clauses = this.column(table, column);
    edit(clauses);
    this.editParts(table, (parts) =>
      parts.map((part) => (same(part.column, column) ? { ...part, sql: String(clauses) } : part)),
    );
  }

  // Work for the writer

  isNew(table: string): boolean {
    return this.unsent?.has(foldCase(table)) === true;
  }

  /**
   * Adds a step that sends the edits so far to the writer as one schema change. Does nothing if `table` is new, and so has no
   * rows.
   */
  apply(table = ""): void {
    if (this.unsent === null || this.isNew(table)) return;
    this.steps.push(schemaStatement(this.objects));
    this.unsent = null;
  }

  /** Fails the statement if a query finds a row. @param rest SQLite's SQL after the table's name */
  refuseRows(table: string, rest: string, code: string, message: string): void {
    if (this.isNew(table)) return;
    this.apply();
    const sql = `SELECT CASE WHEN EXISTS (SELECT 1 FROM ${quoteName(table)} ${rest}) THEN pg_fail('${code}', ${quoteText(message)}) END`;
    this.steps.push({ sql, parameters: [] });
  }

  /** Translates an UPDATE that sets a column in all rows. */
  updateOf(table: string, column: string, val: Pg.Node): Statement {
    const { tree } = parse(`UPDATE ${quoteName(table)} SET x = 1`)[0] as {
      tree: { UpdateStmt: Pg.UpdateStmt };
    };
    tree.UpdateStmt.targetList = [{ ResTarget: { name: column, val } }];
    const { sql, parameters } = this.host.translate(tree, this.statements);
    return { sql, parameters };
  }

  /** Writes a table's rows without firing triggers. */
  rewrite(table: string, update: Statement): void {
    if (this.isNew(table)) return;
    const { regional, local } = takeApart(this.table(table).sql);
    if (regional || local)
      throw unsupported(
        "computing a column of a regional or local table",
        "Add a column, and fill it wherever the table has rows.",
      );
    this.apply();
    this.steps.push({ sql: "PRAGMA fire_triggers = OFF", parameters: [] }, update);
    // Force another schema change, which turns the triggers on again.
    this.unsent = new Set();
  }
}

/** An object's SQL without its `was` comments, which record former names. The writer could take an old one for a new rename. */
export const withoutIds = ({ kind, sql }: SchemaObject): string =>
  kind === "table" ? withIds(sql, new Map()) : sql;
