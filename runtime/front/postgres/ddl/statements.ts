/** Dispatches a parsed PostgreSQL DDL statement to the code that applies it to the transaction's draft of the schema (`draft.ts`). */
import type * as Pg from "libpg-query";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { PgError } from "../errors.ts";
import { parse } from "../sql/parse.ts";
import { refusalOf } from "../sql/commands.ts";
import type { Parsed } from "../sql/statement.ts";
import { only, strings, unsupported, walk } from "../sql/tree.ts";
import { declaredType, identifier } from "./column-types.ts";
import { comment } from "./comments.ts";
import type { Draft } from "./draft.ts";
import { drop } from "./drop.ts";
import { alterEnum, createEnum } from "./enum-types.ts";
import { rename } from "./rename.ts";
import { alterSequence, createSequence } from "./serials.ts";
import { createIndex } from "./indexes.ts";
import { alterTable, createTable } from "./tables.ts";
import { type Relations, viewText } from "./views.ts";

const drizzleHint = ' Give Drizzle\'s migrator the option migrationsSchema: "public".';

const wordOf = (type = ""): string => type.slice("OBJECT_".length).toLowerCase();

/** @returns the command tag @throws PgError */
export function define(draft: Draft, tree: Pg.Node): string {
  if ("CreateStmt" in tree) {
    createTable(draft, tree.CreateStmt);
    return "CREATE TABLE";
  }
  if ("AlterTableStmt" in tree) {
    alterTable(draft, tree.AlterTableStmt);
    return `ALTER ${wordOf(tree.AlterTableStmt.objtype).toUpperCase()}`;
  }
  if ("IndexStmt" in tree) {
    createIndex(draft, tree.IndexStmt);
    return "CREATE INDEX";
  }
  if ("DropStmt" in tree) {
    const kind = wordOf(tree.DropStmt.removeType);
    drop(draft, kind, tree.DropStmt);
    return `DROP ${kind.toUpperCase()}`;
  }
  if ("RenameStmt" in tree) {
    const kind = wordOf(tree.RenameStmt.renameType);
    rename(draft, kind, tree.RenameStmt);
    return `ALTER ${kind.replace(/column|tabconstraint/, "table").toUpperCase()}`;
  }
  if ("ViewStmt" in tree) {
    createView(draft, only(tree.ViewStmt, "view aliases query replace withCheckOption"));
    return "CREATE VIEW";
  }
  if ("CommentStmt" in tree) {
    comment(draft, tree.CommentStmt);
    return "COMMENT";
  }
  if ("CreateEnumStmt" in tree) {
    const { typeName, vals } = tree.CreateEnumStmt;
    createEnum(draft, draft.unqualified(strings(typeName)), strings(vals));
    return "CREATE TYPE";
  }
  if ("AlterEnumStmt" in tree) {
    alterEnum(draft, tree.AlterEnumStmt);
    return "ALTER TYPE";
  }
  if ("CreateSeqStmt" in tree) {
    createSequence(draft, tree.CreateSeqStmt);
    return "CREATE SEQUENCE";
  }
  if ("AlterSeqStmt" in tree) {
    const { sequence, options = [], missing_ok } = tree.AlterSeqStmt;
    const name = draft.nameOf(sequence);
    if (draft.kindOf(name)) alterSequence(draft, name, options);
    else draft.skip(missing_ok, "42P01", `relation "${name}" does not exist`);
    return "ALTER SEQUENCE";
  }
  if ("CreateSchemaStmt" in tree) {
    const { schemaname, if_not_exists } = tree.CreateSchemaStmt;
    if (schemaname !== "public")
      throw unsupported(
        "CREATE SCHEMA",
        `A node has only the schema public.${schemaname === "drizzle" ? drizzleHint : ""}`,
      );
    draft.skip(if_not_exists, "42P06", 'schema "public" already exists');
    return "CREATE SCHEMA";
  }
  if (!("CreateExtensionStmt" in tree)) throw refusalOf(tree);
  // These extensions are accepted and ignored. Schemas ask for them by habit, or for a default, a type or an index that needs no
  // extension here.
  const { extname = "" } = tree.CreateExtensionStmt;
  if (!/^(?:plpgsql|pgcrypto|uuid-ossp|citext|pg_trgm|btree_gin|btree_gist)$/.test(extname))
    throw unsupported(`the extension "${extname}"`);
  return "CREATE EXTENSION";
}

function createView(draft: Draft, view: Pg.ViewStmt): void {
  const [name, { statements }] = [draft.nameOf(view.view), draft];
  const columnsOf = (query: Pg.Node) => draft.host.translate(query, statements).columns ?? [];
  const shownBy = (relation: string) =>
    columnsOf((parse(`TABLE ${quoteName(relation)}`)[0] as Parsed).tree);
  const names = columnsOf(view.query as Pg.Node).map(
    (column, i) => strings(view.aliases)[i] ?? column.name,
  );
  if (new Set(names).size < names.length)
    throw new PgError("42701", `a column of "${name}" is specified more than once`);
  if (!view.replace || draft.kindOf(name) !== "view") draft.claim(name);
  else if (shownBy(name).some((column, i) => column.name !== names[i]))
    throw new PgError("42P16", `cannot drop or rename columns of view "${name}"`);
  const relations: Relations = new Map();
  walk(view.query, (key, source) => {
    if (key !== "relname" || typeof source !== "string" || !draft.find(source)) return;
    const ofView = () =>
      shownBy(source).map(
        (one) => [one.name, { ...declaredType(one.type.name), sql: identifier(one.name) }] as const,
      );
    relations.set(
      source,
      draft.kindOf(source) === "view" ? new Map(ofView()) : draft.scope(source).columns,
    );
  });
  draft.put(name, viewText(draft, relations, view, names));
}
