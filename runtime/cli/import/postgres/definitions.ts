/** Gathers the schema of a dump for an import. pg_dump spreads a table over many statements, before and after its rows. */
import type * as Pg from "libpg-query";
import {
  as,
  builtInName,
  constantText,
  kindOf,
  strings,
} from "../../../front/postgres/sql/tree.ts";
import { type Input, wrongAt } from "../input.ts";
import type { LeftOutRule } from "../source.ts";
import { domainType } from "../../../front/postgres/ddl/column-types.ts";
import { eachPiece, type Piece, treeOf } from "./dump-text.ts";
import {
  addElement,
  constrain,
  Definitions,
  type Table,
} from "../../../front/postgres/ddl/definitions.ts";

/** The kinds of statement that define nothing that affects rows or queries. */
const withoutEffect =
  /^(?:Transaction|Drop|Dropdb|Createdb|AlterDatabase(?:Set)?|AlterOwner|Comment|SecLabel|CreateSchema|CreateExtension|(?:Create|Alter)Stats|RefreshMatView)Stmt$/;
const storageCommands =
  /^AT_(?:ChangeOwner|ClusterOn|ReplicaIdentity|Set(?:Statistics|Storage|Compression|Options)|(?:En|Dis)able\w*(?:Trig|Rule)\w*|Drop\w+)$/;
/**
 * Without these objects a query is slower, or fails with a clear error. Whatever else is left out is taken to restrict or
 * write rows, so that an unknown kind of object stops the import.
 */
const harmlessStatements =
  /^(?:CreateFunction|Define|CompositeType|CreateRange|CreateCast|CreateTableAs|(?:Create|Alter)Publication|(?:Create|Alter)Op(?:Class|Family)|AlterTSConfiguration|CreatePLang|CreateFdw|CreateForeign(?:Server|Table)|CreateUserMapping)Stmt$/;
/** Parts that are equally harmless to omit, matched by their first word. Rows that go with it count as `leftOutData`. */
const harmlessParts = /^(?:table|view|index|sequence|privileges|large|DEFERRABLE|COLLATE)\b/;

export class DumpDefinitions extends Definitions {
  readonly tables = new Map<string, Table>();
  readonly indexes: Pg.IndexStmt[] = [];
  readonly views = new Map<string, Pg.ViewStmt>();
  readonly sequences = new Map<string, readonly Pg.Node[]>();
  /** The arguments of `setval`, by sequence. */
  readonly positions = new Map<string, { readonly value: bigint; readonly isUsed: boolean }>();
  /** The indexes and keys of partitions that are parts of their parent's. */
  readonly attached = new Set<string>();
  readonly leftOutData = new Set<string>();
  readonly leftOutRules: LeftOutRule[] = [];
  hasData = false;
  /** The table to which the object being translated belongs. */
  #table: string | null = null;

  /** @throws CliError */
  static async read(input: Input): Promise<DumpDefinitions> {
    const found = new DumpDefinitions();
    const statements: [Pg.Node, Piece][] = [];
    await eachPiece(input, (piece) => {
      if (piece.kind !== "definition") found.hasData = true;
      else if (/^SELECT pg_catalog\.lo(?:_|write)|^[A-Z ]+ LARGE OBJECT /.test(piece.text)) {
        found.leaveOut("large objects", "move them to bytea columns first");
        found.leftOutData.add("large objects");
      } else {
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
      found.about(found.#tableOf(tree), () => {
        if (!found.#add(tree)) found.#leaveOutStatement(tree, text);
      });
    }
    return found;
  }

  /** Runs work that concerns one table, so that an import of other tables is not refused for what it leaves out. */
  about<T>(table: string | null, work: () => T): T {
    this.#table = table;
    try {
      return work();
    } finally {
      this.#table = null;
    }
  }

  override leaveOut(what: string, why?: string): void {
    super.leaveOut(what, why);
    if (harmlessParts.test(what)) return;
    this.leftOutRules.push({
      what: why === undefined ? what : `${what}: ${why}`,
      table: this.#table,
    });
  }

  #leaveOutStatement(tree: Pg.Node, text: string): void {
    const [head = ""] = text.split(/(?:;| \()?\n|;$| (?:RETURNS|FOR EACH|AS|USING)\b/, 1);
    const what = head.slice(0, 160);
    // Such a collation makes different texts equal, also for UNIQUE.
    const isLoose = "DefineStmt" in tree && /\bdeterministic = '?false/i.test(text);
    if (harmlessStatements.test(kindOf(tree)) && !isLoose) super.leaveOut(what);
    else this.leaveOut(what);
  }

  #tableOf(tree: Pg.Node): string | null {
    const relation =
      as(tree, "CreatePolicyStmt")?.table ??
      (as(tree, "AlterTableStmt") ?? as(tree, "CreateTrigStmt") ?? as(tree, "RuleStmt"))?.relation;
    const table = relation && this.tables.get(this.nameOf(relation));
    return table === undefined ? null : rootOf(table).name;
  }

  /** Whether the object is in the schema that is imported. If not, it is noted as left out. */
  isImported(kind: string, relation: Pg.RangeVar | undefined): boolean {
    const name = this.nameOf(relation);
    if (name === relation?.relname) return true;
    this.leaveOut(`${kind} ${name}`, `only the schema ${this.schema} is imported`);
    return false;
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
    for (const node of tableElts) addElement(table, node);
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

/** The table that gets this table's rows: itself or, for a partition, the topmost partitioned table. */
export const rootOf = (table: Table): Table =>
  table.partitionOf ? rootOf(table.partitionOf) : table;
