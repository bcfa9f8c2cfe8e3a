/** Gathers what a dump defines. pg_dump spreads a table over many statements, before and after its rows. */
import type * as Pg from "libpg-query";
import { PgError } from "../../../base/sqlite/pg-values/pg-error.ts";
import {
  as,
  builtInName,
  constantText,
  kindOf,
  strings,
} from "../../../front/postgres/sql/tree.ts";
import { type Input, wrongAt } from "../input.ts";
import { type ColumnType, domainType } from "./column-types.ts";
import { eachPiece, type Piece, treeOf } from "./dump-text.ts";

export interface Column {
  readonly name: string;
  readonly type: Pg.TypeName;
  readonly collation: string;
  notNull: boolean;
  default?: Pg.Node | undefined;
  generated?: Pg.Node | undefined;
  identity?: Pg.Constraint;
  /** Its declaration up to NOT NULL, if it has a sequence. */
  serial?: string;
}

export interface Table {
  readonly name: string;
  readonly relation: Pg.RangeVar | undefined;
  readonly columns: Column[];
  readonly constraints: Pg.Constraint[];
  partitionOf?: Table | undefined;
}

/** These define nothing that affects rows or queries. */
const withoutEffect =
  /^(?:Transaction|Drop|Dropdb|Createdb|AlterDatabase(?:Set)?|AlterOwner|Comment|SecLabel|CreateSchema|CreateExtension|(?:Create|Alter)Stats|RefreshMatView)Stmt$/;
const storageCommands =
  /^AT_(?:ChangeOwner|ClusterOn|ReplicaIdentity|Set(?:Statistics|Storage|Compression|Options)|(?:En|Dis)able\w*(?:Trig|Rule)\w*|Drop\w+)$/;

export class Definitions {
  readonly tables = new Map<string, Table>();
  readonly indexes: Pg.IndexStmt[] = [];
  readonly views = new Map<string, Pg.ViewStmt>();
  readonly enums = new Map<string, string[]>();
  readonly domains = new Map<string, ColumnType>();
  readonly sequences = new Map<string, readonly Pg.Node[]>();
  /** The arguments of `setval`, by sequence. */
  readonly positions = new Map<string, { readonly value: bigint; readonly isUsed: boolean }>();
  /** The indexes and keys of partitions that are parts of their parent's. */
  readonly attached = new Set<string>();
  /** What is left out or changes its meaning, a sentence each. */
  readonly notes = new Set<string>();
  hasData = false;
  /** The one schema that is imported. */
  schema = "public";

  /** @throws CliError */
  static async read(input: Input): Promise<Definitions> {
    const found = new Definitions();
    const statements: [Pg.Node, Piece][] = [];
    await eachPiece(input, (piece) => {
      if (piece.kind !== "definition") found.hasData = true;
      else if (/^SELECT pg_catalog\.lo(?:_|write)|^[A-Z ]+ LARGE OBJECT /.test(piece.text))
        found.leaveOut("large objects", "move them to bytea columns first");
      else {
        const tree = treeOf(input, piece);
        if (tree !== undefined) statements.push([tree, piece]);
      }
    });
    const schemas = statements.flatMap(
      ([one]) => as(one, "CreateStmt")?.relation?.schemaname ?? [],
    );
    if (new Set(schemas).size === 1) found.schema = schemas[0] as string;
    for (const [tree, { text, line }] of statements) {
      if (/^SET standard_conforming_strings = '?off/.test(text)) {
        const advice = "run pg_dump with PGOPTIONS='-c standard_conforming_strings=on'";
        throw wrongAt(input.name, line, `this setting is not supported; ${advice}`);
      }
      if (!found.#add(tree))
        found.leaveOut(
          text
            .split(/(?:;| \()?\n|;$| (?:RETURNS|FOR EACH|AS|USING)\b/, 1)
            .join()
            .slice(0, 160),
        );
    }
    return found;
  }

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

  /** Qualified only if it is in a schema that is not imported. */
  nameOf({ schemaname = this.schema, relname = "" }: Pg.RangeVar = {}): string {
    return schemaname === this.schema ? relname : `${schemaname}.${relname}`;
  }

  /** Notes the object if it is in another schema. */
  isImported(kind: string, relation: Pg.RangeVar | undefined): boolean {
    const name = this.nameOf(relation);
    if (name === relation?.relname) return true;
    this.leaveOut(`${kind} ${name}`, `only the schema ${this.schema} is imported`);
    return false;
  }

  /** The sequence in the first argument of `nextval` or `setval`. */
  sequenceOf({ args: [first] = [] }: Pg.FuncCall): string {
    const parts = constantText(as(first, "TypeCast")?.arg ?? first)?.match(/(?:"[^"]*")+|[^."]+/g);
    const [relname = "", schemaname = this.schema] = (parts ?? [])
      .map((part) => part.replace(/^"|"$/g, "").replaceAll('""', '"'))
      .toReversed();
    return this.nameOf({ schemaname, relname });
  }

  /** @returns false if the statement is left out */
  #add(tree: Pg.Node): boolean {
    if ("CreateStmt" in tree) this.#addTable(tree.CreateStmt);
    else if ("AlterTableStmt" in tree) {
      const { relation, cmds = [] } = tree.AlterTableStmt;
      return cmds.every((one) => this.#alter(relation, as(one, "AlterTableCmd") ?? {}));
    } else if ("IndexStmt" in tree) this.indexes.push(tree.IndexStmt);
    else if ("ViewStmt" in tree) {
      const { view } = tree.ViewStmt;
      if (this.isImported("view", view)) this.views.set(this.nameOf(view), tree.ViewStmt);
    } else if ("CreateEnumStmt" in tree) {
      this.enums.set(builtInName(tree.CreateEnumStmt.typeName), strings(tree.CreateEnumStmt.vals));
    } else if ("CreateDomainStmt" in tree) {
      this.domains.set(
        builtInName(tree.CreateDomainStmt.domainname),
        domainType(this, tree.CreateDomainStmt),
      );
    } else if ("CreateSeqStmt" in tree) {
      const { sequence, options = [] } = tree.CreateSeqStmt;
      if (this.isImported("sequence", sequence)) this.sequences.set(this.nameOf(sequence), options);
    } else if ("SelectStmt" in tree) return this.#select(tree.SelectStmt);
    else if (/^(?:Grant|AlterDefaultPriv)/.test(kindOf(tree)))
      this.leaveOut("privileges", "rights belong to tokens");
    else
      return (
        "VariableSetStmt" in tree || "AlterSeqStmt" in tree || withoutEffect.test(kindOf(tree))
      );
    return true;
  }

  #select({ targetList: [target] = [], fromClause }: Pg.SelectStmt): boolean {
    const call = as(as(target, "ResTarget")?.val, "FuncCall") ?? {};
    const name = builtInName(call.funcname);
    const [, value = "", isUsed] = (call.args ?? []).map(constantText);
    if (name !== "setval" || !/^-?\d+$/.test(value))
      return name === "set_config" || /pg_restore_\w+_stats/.test(JSON.stringify(fromClause));
    this.positions.set(this.sequenceOf(call), { value: BigInt(value), isUsed: isUsed !== "false" });
    return true;
  }

  #addTable({ relation, tableElts = [], inhRelations = [], partbound }: Pg.CreateStmt): void {
    const table: Table = { name: this.nameOf(relation), columns: [], constraints: [], relation };
    this.tables.set(table.name, table);
    for (const node of inhRelations) {
      const parent = this.tables.get(this.nameOf(as(node, "RangeVar")));
      if (parent === undefined) continue;
      table.columns.push(...parent.columns.map((column) => ({ ...column })));
      const checks = parent.constraints.filter(({ contype }) => contype === "CONSTR_CHECK");
      table.constraints.push(...checks.filter((check) => check.is_no_inherit !== true));
      if (partbound !== undefined) table.partitionOf = parent;
      else this.leaveOut(`INHERITS of ${table.name}`, `${parent.name} does not show its rows`);
    }
    for (const node of tableElts) {
      if ("Constraint" in node) constrain(table, node.Constraint);
      const { colname: name, typeName: type, ...more } = as(node, "ColumnDef") ?? {};
      if (name === undefined || type === undefined) continue;
      const collation = builtInName(more.collClause?.collname);
      if (!table.columns.some((inherited) => inherited.name === name))
        table.columns.push({ name, type, collation, notNull: false });
      const keys = [{ String: { sval: name } }];
      for (const one of more.constraints ?? [])
        constrain(table, { keys, fk_attrs: keys, ...as(one, "Constraint") });
    }
  }

  #alter(relation: Pg.RangeVar | undefined, { subtype, name, def }: Pg.AlterTableCmd): boolean {
    const table = this.tables.get(this.nameOf(relation));
    const column = table?.columns.find((one) => one.name === name);
    const constraint = as(def, "Constraint");
    if (subtype === "AT_AttachPartition") {
      const part = as(def, "PartitionCmd")?.name;
      const partition = this.tables.get(this.nameOf(part));
      if (partition === undefined) this.attached.add(part?.relname ?? "");
      else partition.partitionOf = table;
    } else if (subtype === "AT_AddConstraint" && table && constraint) constrain(table, constraint);
    else if (subtype === "AT_AddIdentity" && column && constraint) column.identity = constraint;
    else if (subtype === "AT_SetNotNull" && column) column.notNull = true;
    else if (subtype === "AT_ColumnDefault" && column) column.default = def;
    // With --clean, defaults are dropped before their tables are defined.
    else return storageCommands.test(subtype ?? "") || (subtype === "AT_ColumnDefault" && !def);
    return true;
  }
}

function constrain(table: Table, constraint: Pg.Constraint): void {
  const { contype, keys, raw_expr: expression } = constraint;
  const column = table.columns.find(({ name }) => name === strings(keys)[0]);
  if (column && contype === "CONSTR_NOTNULL") column.notNull = true;
  else if (column && contype === "CONSTR_DEFAULT") column.default = expression;
  else if (column && contype === "CONSTR_GENERATED") column.generated = expression;
  else if (column && contype === "CONSTR_IDENTITY") column.identity = constraint;
  else if (contype !== "CONSTR_NULL") table.constraints.push(constraint);
}

/** The table that gets this one's rows. */
export const rootOf = (table: Table): Table =>
  table.partitionOf ? rootOf(table.partitionOf) : table;
