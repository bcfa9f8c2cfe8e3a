/**
 * Translates PostgreSQL's statements for SQLite. It works from closed lists of syntax, operators, functions and types:
 * a statement means what it means in PostgreSQL, or it is refused.
 */
import { loadModule, type Node } from "libpg-query";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { type Allowance, unlimited } from "../../common/allowance.ts";
import { operator, type Principal } from "../../../engine/rights/authenticator.ts";
import { PgError } from "../errors.ts";
import { styled, typeOfOid } from "../types/types.ts";
import { settled } from "./casts.ts";
import {
  isCatalogQuery,
  refuseTimeKeywords,
  seeksDatabase,
  typeLookup,
} from "./catalog-queries.ts";
import { commandOf, refusalOf } from "./commands.ts";
import { Context } from "./context.ts";
import { copiedQuery, copyIn, copyOptions } from "./copy.ts";
import { expression } from "./expressions.ts";
import { withArrays } from "../types/enums.ts";
import { callsOfOneRow } from "./select-list/one-row.ts";
import { parse, positionOf } from "./parse.ts";
import { cursorFor, explanationOf } from "./query-uses.ts";
import { Relations, type Right } from "./relations.ts";
import { Scope } from "./scope.ts";
import { select } from "./select.ts";
import { sessionCallsOf } from "./select-list/session-calls.ts";
import type {
  GivenColumn,
  Origin,
  Parsed,
  Query,
  StatementStyle,
  Translated,
} from "./statement.ts";
import { as, kindOf, unsupported } from "./tree.ts";
import { type Named, parameterType, pgType, resultType, type Type } from "./typed.ts";
import { insert, remove, update } from "./writes.ts";
import { usualStyle } from "../../../base/sqlite/pg-values/text-forms.ts";
import { withoutGuards } from "../marked-expressions.ts";

type Schema = Origin["schema"];

interface Cached {
  readonly translated: Translated;
  readonly needs: readonly (readonly [table: string, right: Right])[];
  /** The callers that are known to have those rights. */
  readonly permitted: WeakSet<Principal>;
}

/** A cached statement takes about 50 times as much memory as its text. */
const maxCachedCharacters = 256 * 1024;
const maxCachedLength = 16 * 1024;
/** How many combinations of parameter types and style are cached for one statement. */
const maxVariants = 16;

export class Translator {
  #schema: () => Schema;
  #ofDraft: Translator | undefined;
  readonly #parsed = new Map<string, readonly Parsed[]>();
  #characters = 0;
  #translated = new WeakMap<Parsed, Map<string, Cached>>();
  #current: { readonly version: number; readonly relations: Relations } | null = null;

  private constructor(schema: () => Schema) {
    this.#schema = schema;
  }

  static async load(schema: () => Schema): Promise<Translator> {
    await loadModule();
    return new Translator(schema);
  }

  /** A translator for a schema that is not committed, until the next call. */
  forDraft(schema: Schema): Translator {
    this.#ofDraft ??= new Translator(this.#schema);
    this.#ofDraft.#schema = () => schema;
    return this.#ofDraft;
  }

  /** @throws PgError */
  parse(text: string): readonly Parsed[] {
    const known = this.#parsed.get(text);
    if (known !== undefined) return known;
    const statements = parse(text);
    if (text.length > maxCachedLength) return statements;
    this.#count(text.length);
    this.#parsed.set(text, statements);
    return statements;
  }

  /** @param declared the oids of the parameters' types; 0 leaves a type to be inferred @throws PgError, OverAllowance */
  translate(
    parsed: Parsed,
    declared: readonly number[],
    principal: Principal,
    allowance = unlimited,
    style: StatementStyle = usualStyle,
  ): Translated {
    const command = commandOf(parsed.tree);
    if (command?.kind === "ddl") return { ...command, directive: directiveIn(parsed.text) };
    if (command !== null) return command;
    const relations = this.#relations();
    const variants = this.#translated.get(parsed) ?? new Map<string, Cached>();
    const key = `${declared.join()} ${style.zone} ${style.literalZone} ${style.intervals} ${style.bytea} ${style.readable && JSON.stringify([...style.readable])}`;
    let cached = variants.get(key);
    if (cached === undefined) {
      const needs: [string, Right][] = [];
      const { statements, version } = this.#schema();
      const origin = { text: parsed.text, declared, schema: { statements, version }, style };
      const spentBefore = allowance.spent;
      const context = contextFor(relations, declared, allowance, (table, right) => {
        needs.push([table, right]);
        return relations.permitted(table, right, principal);
      });
      context.style = style;
      context.mayCallNextval = /nextval/i.test(parsed.text);
      cached = {
        translated: withOrigin(withPosition(parsed, context, relations), origin),
        needs,
        permitted: new WeakSet(),
      };
      this.#count(allowance.spent - spentBefore + declared.length);
      if (variants.size >= maxVariants) variants.clear();
      this.#translated.set(parsed, variants.set(key, cached));
    }
    if (!cached.permitted.has(principal)) {
      for (const [table, right] of cached.needs) relations.permitted(table, right, principal);
      cached.permitted.add(principal);
    }
    return cached.translated;
  }

  /** Empties the cache if an entry of this size does not fit. */
  #count(characters: number): void {
    if ((this.#characters += characters) <= maxCachedCharacters) return;
    this.#parsed.clear();
    this.#characters = characters;
  }

  #relations(): Relations {
    const { statements, version } = this.#schema();
    if (this.#current?.version === version) return this.#current.relations;
    const relations: Relations = new Relations(statements, (sql) => typesOfView(sql, relations));
    this.#current?.relations.close();
    this.#current = { version, relations };
    this.#translated = new WeakMap();
    return relations;
  }
}

function contextFor(
  relations: Relations,
  declared: readonly number[],
  allowance: Allowance,
  relation: Context["rules"]["relation"],
): Context {
  const { enums, sequences } = relations;
  const describe = (name: string) => relations.permitted(name, "read", operator);
  const types = declared.map((oid) => declaredType(oid, enums));
  return new Context(
    { expression, select, relation, enums, sequences, describe },
    types,
    allowance,
  );
}

function withOrigin(plan: Translated, origin: Origin): Translated {
  if (plan.kind === "copyOut") return { ...plan, query: { ...plan.query, origin } };
  return plan.kind === "query" ? { ...plan, origin } : plan;
}

function declaredType(oid: number, enums: Relations["enums"]): Type {
  const unknownOid = 705;
  if (oid === 0 || oid === unknownOid) return "unknown";
  const type = typeOfOid(oid) ?? withArrays(enums).find((one) => one.oid === oid);
  if (type === undefined || type.name === "bytea[]")
    throw unsupported(`a parameter of the type with oid ${oid}`);
  return type.name;
}

/** SQLite has no types for a view's computed columns. If the view is valid in PostgreSQL too, translating it infers them. */
function typesOfView(sql: string, relations: Relations): readonly Type[] {
  try {
    const query = as(as(parse(withoutGuards(sql))[0]?.tree, "ViewStmt")?.query, "SelectStmt") ?? {};
    const context = contextFor(relations, [], unlimited, (table) =>
      relations.permitted(table, "read", operator),
    );
    const widened: Readonly<Record<Type, Type>> = { int2: "int8", int4: "int8", float4: "float8" };
    return select(query, new Scope(context, null)).columns.map(({ value }) => {
      const { type } = settled(context, value);
      return widened[type] ?? type;
    });
  } catch (error) {
    if (error instanceof PgError) return [];
    throw error;
  }
}

function withPosition(parsed: Parsed, context: Context, relations: Relations): Translated {
  try {
    return translated(parsed, context, relations);
  } catch (error) {
    const { failedAt = -1 } = context;
    if (!(error instanceof PgError) || failedAt < 0) throw error;
    throw new PgError(error.code, error.message, {
      ...error.fields,
      position: positionOf(parsed.whole, failedAt),
    });
  }
}

function translated({ tree, text }: Parsed, context: Context, relations: Relations): Translated {
  if ("CopyStmt" in tree) {
    if (tree.CopyStmt.is_from) return copyIn(context, tree.CopyStmt);
    const options = copyOptions(tree.CopyStmt);
    const query = queryOf(copiedQuery(context, tree.CopyStmt), context);
    if (query.parameters.length > 0) throw new PgError("42P02", "there is no parameter $1");
    return { kind: "copyOut", query, options };
  }
  const [cursor, explain] = [as(tree, "DeclareCursorStmt"), as(tree, "ExplainStmt")];
  const inner = (cursor ?? explain)?.query ?? tree;
  if (!/^(Select|Insert|Update|Delete)Stmt$/.test(kindOf(inner))) throw refusalOf(inner);
  context.isPostponed = inner !== tree;
  if (context.isPostponed && isCatalogQuery(inner, relations))
    throw unsupported("DECLARE or EXPLAIN for the system catalogs", "Send the query by itself.");
  if (cursor) return cursorFor(queryOf(inner, context), cursor);
  if (explain) return explanationOf(queryOf(inner, context), explain, context);
  if (!isCatalogQuery(tree, relations)) return queryOf(tree, context);
  refuseTimeKeywords(tree);
  const [first = "unknown"] = context.parameters;
  return (
    typeLookup(text, first === "unknown" ? undefined : pgType(first), relations.enums) ?? {
      kind: "catalog",
      text,
      seeksDatabase: seeksDatabase(tree),
    }
  );
}

function queryOf(tree: Node, context: Context): Query {
  const { sql, table, columns } = statementOf(tree, new Scope(context, null));
  const open = context.parameters.indexOf("unknown");
  if (open >= 0)
    throw new PgError("42P18", `could not determine data type of parameter $${open + 1}`);
  const bind = context.binder(sql);
  return {
    kind: "query",
    verb: kindOf(tree).replace("Stmt", "").toUpperCase() as Query["verb"],
    parameters: context.parameters.map((type) => styled(parameterType(type), context.style)),
    columns:
      columns?.map(({ name, value }) => ({
        name,
        type: styled(resultType(value), context.style),
        typmod: value.typmod,
      })) ?? null,
    given: givenColumns(context),
    table,
    reads: [...context.reads],
    locks: [...context.locks],
    setsStyle: context.setsStyle,
    changesSequence: context.changesSequence,
    readsSequence: context.readsSequence,
    ...sessionCallsOf(context),
    bind: (values, session, allowance = unlimited) => bind({ values, session, allowance }),
  };
}

function givenColumns({ assigned, style }: Context): Map<string, GivenColumn> {
  const given = new Map<string, GivenColumn>();
  for (const [name, value] of assigned) {
    if (value?.known === undefined) continue;
    const { known } = value;
    given.set(foldCase(name), {
      name,
      type: styled(resultType(value), style),
      compute: (values, session, allowance) => known({ values, session, allowance }),
    });
  }
  return given;
}

function statementOf(
  tree: Node,
  scope: Scope,
): { sql: string; table: string | null; columns: readonly Named[] | null } {
  if ("InsertStmt" in tree) return insert(tree.InsertStmt, scope);
  if ("UpdateStmt" in tree) return update(tree.UpdateStmt, scope);
  if ("DeleteStmt" in tree) return remove(tree.DeleteStmt, scope);
  const { context } = scope;
  const statement = as(tree, "SelectStmt") ?? {};
  if (!context.isPostponed)
    for (const call of callsOfOneRow(statement) ?? []) context.evaluatedOnce.add(call);
  const rows = select(statement, scope);
  const columns = rows.columns.map(({ name, value }) => ({ name, value: settled(context, value) }));
  return {
    sql: rows.print(columns.map(({ value }) => value.stored ?? value.sql)),
    table: null,
    columns,
  };
}

/** The beginning of the first comment that would have a meaning in a schema file, such as "patina: local". */
function directiveIn(sql: string): string | undefined {
  for (const [text] of sql.matchAll(/'[^']*'?|"[^"]*"?|--.*|\/\*[^]*?(?:\*\/|$)/g)) {
    const said = /^(?:--|\/\*)\s*(patina:\s*\w{1,30})/i.exec(text)?.[1];
    if (said !== undefined) return said;
  }
  return undefined;
}
