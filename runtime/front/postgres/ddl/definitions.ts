/** PostgreSQL's table definitions, and the context for translating them to SQLite, whether they come from a dump or from a client. */
import type * as Pg from "libpg-query";
import { PgError } from "../../../base/sqlite/pg-values/pg-error.ts";
import { as, builtInName, constantText, strings } from "../sql/tree.ts";
import type { ColumnType } from "./column-types.ts";

export interface Column {
  readonly name: string;
  readonly type: Pg.TypeName;
  readonly collation: string;
  notNull: boolean;
  default?: Pg.Node | undefined;
  generated?: Pg.Node | undefined;
  identity?: Pg.Constraint;
  /** For a column that has a sequence, its declaration up to NOT NULL. */
  serial?: string;
}

export interface Table {
  readonly name: string;
  readonly relation: Pg.RangeVar | undefined;
  readonly columns: Column[];
  readonly constraints: Pg.Constraint[];
  partitionOf?: Table | undefined;
}

export class Definitions {
  readonly enums = new Map<string, string[]>();
  readonly domains = new Map<string, ColumnType>();
  /** Notes for the user on whatever the translation leaves out or changes in meaning, one sentence each. */
  readonly notes = new Set<string>();
  /** The one schema that is imported. */
  schema = "public";
  /** The session's TimeZone. A dump gives the offset of each time. */
  zone: string | undefined;

  leaveOut(what: string, why?: string): void {
    this.notes.add(`left out ${what}${why === undefined ? "" : `: ${why}`}`);
  }

  /** @returns the translation, or nothing if it is refused, which is noted */
  attempt<T>(what: string, translate: () => T): T[] {
    try {
      return [translate()];
    } catch (error) {
      if (!(error instanceof PgError)) throw error;
      this.leaveOut(what, error.message);
      return [];
    }
  }

  /** The name of a relation. It is qualified only if the relation is in a schema that is not imported. */
  nameOf({ schemaname = this.schema, relname = "" }: Pg.RangeVar = {}): string {
    return schemaname === this.schema ? relname : `${schemaname}.${relname}`;
  }

  /** The sequence in the first argument of `nextval` or `setval`. */
  sequenceOf({ args: [first] = [] }: Pg.FuncCall): string {
    const parts = constantText(as(first, "TypeCast")?.arg ?? first)?.match(/(?:"[^"]*")+|[^."]+/g);
    const [relname = "", schemaname = this.schema] = (parts ?? [])
      .map((part) =>
        part.startsWith('"') ? part.slice(1, -1).replaceAll('""', '"') : part.toLowerCase(),
      )
      .toReversed();
    return this.nameOf({ schemaname, relname });
  }
}

/** Adds a column with its constraints, or a constraint of the table. */
export function addElement(table: Table, node: Pg.Node): void {
  if ("Constraint" in node) constrain(table, node.Constraint);
  const { colname: name, typeName: type, ...more } = as(node, "ColumnDef") ?? {};
  if (name === undefined || type === undefined) return;
  const collation = builtInName(more.collClause?.collname);
  if (!table.columns.some((inherited) => inherited.name === name))
    table.columns.push({ name, type, collation, notNull: false });
  const keys = [{ String: { sval: name } }];
  for (const one of more.constraints ?? [])
    constrain(table, { keys, fk_attrs: keys, ...as(one, "Constraint") });
}

/** In a column's definition, the parser lists these attributes as separate constraints, after the one that they modify. */
const attributes: Readonly<Record<string, Pg.Constraint>> = {
  CONSTR_ATTR_DEFERRABLE: { deferrable: true },
  CONSTR_ATTR_DEFERRED: { deferrable: true, initdeferred: true },
  CONSTR_ATTR_NOT_ENFORCED: { is_enforced: false },
};

export function constrain(table: Table, constraint: Pg.Constraint): void {
  const { contype, keys, raw_expr: expression } = constraint;
  const column = table.columns.find(({ name }) => name === strings(keys)[0]);
  if (column && contype === "CONSTR_NOTNULL") column.notNull = true;
  else if (column && contype === "CONSTR_DEFAULT") column.default = expression;
  else if (column && contype === "CONSTR_GENERATED") column.generated = expression;
  else if (column && contype === "CONSTR_IDENTITY") column.identity = constraint;
  else if (contype?.startsWith("CONSTR_ATTR_"))
    Object.assign(table.constraints.at(-1) ?? {}, attributes[contype]);
  else if (contype !== "CONSTR_NULL") table.constraints.push(constraint);
}
