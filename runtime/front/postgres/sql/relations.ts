/** The node's tables and views as the translator of PostgreSQL's SQL sees them: their columns, types and constraints. */
import { keepsSpelling } from "../../../base/sqlite/pg-values/equality.ts";
import { foldCase, parseSchema } from "../../../../core/schema/parse-schema.ts";
import { namedColumnsMark } from "../../../../core/schema/schema-text.ts";
import { isWord, quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { tokenize } from "../../../../core/sql/sql-tokens.ts";
import type { Modifier } from "../../../base/sqlite/pg-values/modifiers.ts";
import type { Principal } from "../../../engine/rights/authenticator.ts";
import { whyDenied } from "../../../engine/rights/rights.ts";
import { SqlInspector } from "../../../engine/rights/sql-inspector.ts";
import { type Column, fullIndexesOf } from "../../../base/sqlite/table-info.ts";
import { textOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineIndex } from "../../../../core/sql/outline-create.ts";
import { ownPrefix } from "../../../../core/schema/schema-source.ts";
import { PgError } from "../errors.ts";
import {
  type Constraint,
  constraintsOf,
  type ForeignKey,
  objectsOf,
  partsOf,
} from "../constraints.ts";
import { convertedDefault } from "../types/declared-defaults.ts";
import { enumAt, type EnumColumn, enumColumns, enumTypes, namesEnum } from "../types/enums.ts";
import { modifierOfDeclared, type PgType, typeOfDeclared } from "../types/types.ts";
import type { Type } from "./typed.ts";
import {
  type Sequence,
  sequenceColumns,
  type SequenceMap,
} from "../../../../core/schema/sequences.ts";
import { hasDroppedDefault, hiddenKey } from "../schema-marks.ts";
import { PartialCopy } from "../../../base/sqlite/partial-copy.ts";
import { SchemaClocks, sessionDefaultOf, type SessionView } from "./session-time/schema-clocks.ts";

export type Right = "read" | "write";

export interface RelationColumn {
  readonly name: string;
  readonly type: Type;
  readonly modifier: Modifier | null;
  /** The column has no declared type, so it may hold anything, and is read as text. */
  readonly untyped: boolean;
  readonly notNull: boolean;
  /** The column is text with the collation NOCASE, which stands for `citext`, or an array of such text. */
  readonly ignoresCase: boolean;
  readonly isKey: boolean;
  readonly isRowid: boolean;
  readonly sequence: Sequence | undefined;
  /** The column is GENERATED ALWAYS AS IDENTITY. */
  readonly isAlways: boolean;
  /** Some index begins with this column. */
  readonly isIndexed: boolean;
  readonly generated: boolean;
  /** The WHERE of an index tests its value. SQLite uses that index only for the very same test. */
  readonly isInPredicate: boolean;
  /** The column is generated, or is an expression in a view. */
  readonly computed: boolean;
  /** The default, in SQLite's SQL. NULL makes the node generate a key. */
  readonly default: string;
  /** Takes the place of `default` if that depends on the session's time or zone. See `defaultFor`. */
  readonly sessionDefault: string | null;
  /** SQLite's own default would differ, so an INSERT must not leave the column out. */
  readonly convertsDefault: boolean;
  /**
   * The column's values are assumed to be stored in their usual spelling (text form), since normalizing them would make an index
   * useless.
   */
  readonly comparedAsStored: boolean;
  /** The merge policy, if it makes a write that does not go beyond the current value change nothing. */
  readonly extreme: "max" | "min" | null;
  readonly isCounter: boolean;
}

export interface Relation {
  readonly name: string;
  readonly columns: readonly RelationColumn[];
  /** The schema files declare the columns in another order (SC26). */
  readonly isReordered: boolean;
  readonly uniqueKeys: readonly (readonly RelationColumn[])[];
  /** The terms of each unique index that has an expression and no WHERE, in SQLite's SQL. */
  readonly uniqueExpressions: readonly (readonly string[])[];
  readonly constraints: readonly Constraint[];
  readonly foreignKeys: readonly ForeignKey[];
  /** The tables that a view reads; null for a table. */
  readonly reads: readonly string[] | null;
  /** A unique index may ignore case, so writes ask the store to fold all letters. */
  readonly foldsCase: boolean;
  /** For a view that depends on the session's time or zone: itself and the views it reads, which each statement must redefine. */
  readonly sessionViews: readonly SessionView[];
  /** Names a view or trigger behind this relation that takes the time in UTC instead of the session's zone; null if none does. */
  readonly utcClock: string | null;
}

interface Definition {
  readonly name: string;
  readonly type: string;
  readonly sql: string;
}

export class Relations {
  readonly enums: readonly PgType[];
  readonly sequences: SequenceMap;
  readonly #enumColumns: readonly EnumColumn[];
  readonly #copy: PartialCopy;
  readonly #clocks: SchemaClocks;
  readonly #hasCollations: boolean;
  readonly #inspector: SqlInspector;
  readonly #known = new Map<string, Relation>();
  readonly #typesOfView: (sql: string) => readonly Type[];

  /** @param typesOfView infers the types of a view's columns from its CREATE VIEW, as far as it can */
  constructor(statements: readonly string[], typesOfView: (sql: string) => readonly Type[]) {
    this.#typesOfView = typesOfView;
    this.#inspector = new SqlInspector(() => statements);
    const { objects, sequences } = partsOf(statements);
    this.#copy = new PartialCopy(objects);
    this.#clocks = new SchemaClocks(objects, this.#copy);
    this.#hasCollations = statements.some((sql) => /nocase/i.test(sql));
    this.sequences = sequences;
    const withEnums = objectsOf(statements.filter(namesEnum));
    this.#enumColumns = enumColumns(this.#copy, constraintsOf(withEnums));
    this.enums = enumTypes(this.#enumColumns, statements);
  }

  close(): void {
    this.#copy.db.close();
    this.#inspector.close();
  }

  has(name: string): boolean {
    return this.#known.has(foldCase(name)) || this.#definitionOf(name) !== undefined;
  }

  /**
   * The service checks each statement when it runs. This check keeps errors and descriptions from revealing the schema,
   * so a token that cannot read every table gets the same error whether or not the table exists.
   */
  permitted(name: string, right: Right, principal: Principal): Relation {
    const relation = this.#find(name);
    if (!this.allows(name, right, principal)) {
      throw new PgError("42501", `permission denied for table ${name}`, {
        hint: `Either there is no such table, or the token ${principal.name} may not ${right} it.`,
      });
    }
    if (relation?.reads !== null && this.sequences.has(foldCase(name))) {
      const hint =
        "Use nextval() or currval(), or read its options from information_schema.sequences.";
      throw new PgError("0A000", `using the sequence "${name}" as a table is not supported`, {
        hint,
      });
    }
    if (relation === undefined) throw new PgError("42P01", `relation "${name}" does not exist`);
    if (relation.columns.length === 0)
      throw new PgError("0A000", `view "${name}" reads an internal table; query it over HTTP`);
    return relation;
  }

  allows(name: string, right: Right, principal: Principal): boolean {
    const relation = this.#find(name);
    const tables = relation === undefined ? ["*"] : (relation.reads ?? [relation.name]);
    const readonly = right === "read" || relation?.reads !== null;
    const [reads, writes] = readonly ? [tables, []] : [[], tables];
    return !whyDenied(principal, { type: "statement", readonly, reads, writes, savepoint: false });
  }

  #find(name: string): Relation | undefined {
    const known = this.#known.get(foldCase(name));
    if (known !== undefined) return known;
    const definition = this.#definitionOf(name);
    if (definition === undefined) return undefined;
    const relation = this.#describe(definition);
    this.#known.set(foldCase(name), relation);
    return relation;
  }

  #definitionOf(name: string): Definition | undefined {
    if (foldCase(name).startsWith(ownPrefix)) return undefined;
    this.#copy.add(name);
    const select = this.#copy.db.prepare<[string], Definition>(
      "SELECT name, type, sql FROM sqlite_schema WHERE type IN ('table', 'view') AND name = ? COLLATE NOCASE",
    );
    return select.get(name);
  }

  /** The names that the table's indexes mention, including those in expressions and in WHERE. */
  #namesInIndexes(table: string): Set<string> {
    const texts = this.#copy.db.prepare<[string], string>(
      `SELECT coalesce(s.sql, quote(i.name)) FROM pragma_index_list(?) l
        JOIN pragma_index_info(l.name) i LEFT JOIN sqlite_schema s ON s.name = l.name`,
    );
    const tokens = texts.pluck().all(table).flatMap(tokenize);
    return new Set(tokens.flatMap((token) => ("name" in token ? [foldCase(token.name)] : [])));
  }

  /** The CREATE INDEX statements of the table's indexes whose row in `pragma_index_list` meets the condition. */
  #indexStatements(table: string, condition: string): string[] {
    const sql = `SELECT sql FROM pragma_index_list(?) JOIN sqlite_schema USING (name) WHERE ${condition}`;
    return this.#copy.db.prepare<[string], string>(sql).pluck().all(table);
  }

  #namesInPredicates(table: string): Set<string> {
    const partial = this.#indexStatements(table, "partial");
    const tokens = partial.flatMap((sql) => outlineIndex(wordsOf(sql)).where);
    const isNullTest = (i: number) =>
      tokens.slice(i + 2, i + 4).some((token) => isWord(token, "NULL"));
    return new Set(
      tokens.flatMap((token, i) =>
        token.kind === "name" && !isNullTest(i) ? foldCase(token.name) : [],
      ),
    );
  }

  #uniqueExpressions(table: string): string[][] {
    const unique = this.#indexStatements(table, '"unique" AND NOT partial AND sql NOT NULL');
    return unique.flatMap((sql) => {
      const { terms } = outlineIndex(wordsOf(sql));
      return terms.some(({ column }) => column === null)
        ? [terms.map(({ value }) => textOf(sql, value))]
        : [];
    });
  }

  /** No pragma tells a column's collation. A UNION compares by that of its first query, even through views. */
  #ignoresCase(relation: string, column: string): boolean {
    if (!this.#hasCollations) return false;
    const none = `SELECT ${quoteName(column)} FROM ${quoteName(relation)} WHERE 0`;
    return this.#copy.db.prepare(`${none} UNION SELECT 'a' UNION SELECT 'A'`).all().length === 1;
  }

  #resolved(key: ForeignKey): ForeignKey[] {
    const primary = this.#copy.columnsOf(key.parent).filter(({ pk }) => pk > 0);
    const to =
      key.to.length > 0 ? key.to : primary.sort((a, b) => a.pk - b.pk).map(({ name }) => name);
    return to.length === key.columns.length ? [{ ...key, to }] : [];
  }

  #describe({ name, type, sql }: Definition): Relation {
    const infos = this.#copy.columnsOf(name).filter((info) => info.name !== hiddenKey);
    const isView = type === "view";
    const isComputed = (info: Column): boolean =>
      isView && (/^(|NUM|BLOB)$/.test(info.type) || namesEnum(info.type));
    // With USING, * lists the columns in another order in PostgreSQL.
    const isReordered = /\b(using|natural)\b/i.test(sql) && /(select|,)\s*\*/i.test(sql);
    const inferred = infos.some(isComputed) && !isReordered ? this.#typesOfView(sql) : [];
    const indexes = fullIndexesOf(this.#copy.db, name);
    const inIndexes = this.#namesInIndexes(name);
    const parsed =
      /\b(max|min|counter)\b/i.test(sql) && !objectsOf([sql])[0]?.local ? parseSchema([sql]) : null;
    const policies = (parsed?.ok && parsed.tables[0]?.columns) || [];
    const constraints = constraintsOf(objectsOf([sql]));
    const foreignKeys = constraints.flatMap((one) =>
      one.kind === "fkey" ? this.#resolved(one) : [],
    );
    const inPredicates = this.#namesInPredicates(name);
    const keys = infos.filter(({ pk }) => pk > 0);
    const serials = sequenceColumns(this.sequences, name);
    const columns = infos.map((info, i): RelationColumn => {
      const isRowid = info.pk > 0 && keys.length === 1 && /^integer$/i.test(info.type);
      // SQLite's own names for a view's computed columns give only their affinity.
      const declared = isView && info.type === "NUM" ? "NUMERIC" : info.type;
      const columnType =
        (isComputed(info) ? inferred[i] : enumAt(this.#enumColumns, name, info.name)?.name) ??
        typeOfDeclared(declared).name;
      const modifier = modifierOfDeclared(declared);
      const converted = convertedDefault(
        this.#copy.db,
        defaultOf(info.dflt_value),
        columnType,
        modifier,
      );
      const isDropped = hasDroppedDefault(sql, info.name);
      const sessionDefault = isDropped ? null : sessionDefaultOf(info.dflt_value, columnType);
      const serial = serials.find((one) => one.name === info.name);
      const next = serial && `(nextval(${quoteText(serial.sequence.name)}))`;
      const policy = policies.find((one) => one.name === info.name)?.policy;
      // Rows that other clients insert have the schema's own default. A key keeps its index all the same.
      const isUsual = converted === null || info.pk > 0 || columnType === "numeric";
      return {
        name: info.name,
        type: columnType,
        modifier,
        untyped: columnType === "text" && !/CHAR|CLOB|TEXT/i.test(declared),
        notNull: !isView && (info.notnull === 1 || isRowid),
        ignoresCase: /^text(\[\])?$/.test(columnType) && this.#ignoresCase(name, info.name),
        isKey: info.pk > 0,
        isRowid,
        sequence: serial?.sequence,
        isAlways: serial?.identity === "ALWAYS",
        isIndexed: indexes.some((index) => index.columns[0] === info.name),
        generated: info.hidden > 1,
        isInPredicate: inPredicates.has(foldCase(info.name)),
        computed: info.hidden > 1 || isComputed(info),
        default: isRowid || isDropped ? "NULL" : (next ?? converted ?? defaultOf(info.dflt_value)),
        sessionDefault,
        convertsDefault: converted !== null || isDropped || sessionDefault !== null,
        comparedAsStored:
          (isView && columnType !== "bool") || (isUsual && inIndexes.has(foldCase(info.name))),
        extreme: policy === "max" || policy === "min" ? policy : null,
        isCounter: policy === "counter",
      };
    });
    const uniqueKeys = indexes
      .filter((index) => index.unique && !index.columns.includes(null))
      .map((index) => index.columns.flatMap((part) => columns.filter((one) => one.name === part)));
    const table = {
      name,
      columns,
      isReordered: !isView && sql.includes(namedColumnsMark),
      uniqueKeys,
      uniqueExpressions: this.#uniqueExpressions(name),
      constraints,
      foreignKeys,
      reads: null,
      foldsCase:
        ["lower", "upper", "nocase"].some((word) => inIndexes.has(word)) ||
        columns.some(
          ({ name: column, type: its, ignoresCase }) =>
            (ignoresCase || keepsSpelling(its)) && inIndexes.has(foldCase(column)),
        ),
      sessionViews: this.#clocks.sessionViews(name),
      utcClock: this.#clocks.utcClock(name),
    };
    if (!isView) return table;
    const found = this.#inspector.inspect(`SELECT * FROM ${quoteName(name)}`);
    return { ...table, reads: found.type === "statement" ? found.reads : ["*"] };
  }
}

/** After DEFAULT, SQLite reads a name as a string. */
function defaultOf(text: string | null): string {
  if (text === null) return "NULL";
  const isKeyword = /^(null|true|false|current_(time|date|timestamp))$/i.test(text);
  const name = isKeyword ? null : /^(?:([a-z_]\w*)|"([^"']*)")$/i.exec(text);
  return name === null ? `(${text}\n)` : `'${name[1] ?? name[2]}'`;
}

export function columnNamed(relation: Relation, name: string): RelationColumn {
  const column = relation.columns.find((one) => foldCase(one.name) === foldCase(name));
  if (column !== undefined) return column;
  throw new PgError("42703", `column "${name}" of relation "${relation.name}" does not exist`);
}
