/** Implements PostgreSQL's CREATE TABLE and ALTER TABLE. A new table starts empty, and its columns and constraints are then added. */
import type * as Pg from "libpg-query";
import { foldCase, parseSchema } from "../../../../core/schema/parse-schema.ts";
import { notSupported, PgError } from "../errors.ts";
import { hiddenKey } from "../schema-marks.ts";
import { as, constantText, strings, unsupported, walk } from "../sql/tree.ts";
import { identifier } from "./column-types.ts";
import { addColumn, changeDefault, changeType, claimColumn } from "./columns.ts";
import { addElement, type Table } from "./definitions.ts";
import { type Draft, same } from "./draft.ts";
import { dropColumn } from "./drop.ts";
import { dropNotNull, isNotNull, setNotNull } from "./not-null.ts";
import { optionIn } from "./sequences.ts";
import { addSequence, alterSequence, leaveSequence, makeSerial, serialOf } from "./serials.ts";
import {
  addConstraint,
  constraintNamed,
  dropConstraint,
  dropReferences,
  primaryKey,
  validate,
} from "./table-constraints.ts";

/** The most columns that a replicated table may have. */
const maxColumns = 400;

export function createTable(draft: Draft, statement: Pg.CreateStmt): void {
  const { relation, tableElts = [], inhRelations, partspec, ofTypename } = statement;
  const name = draft.nameOf(relation);
  if (inhRelations || partspec || ofTypename || tableElts.some((one) => "TableLikeClause" in one))
    throw unsupported("a table with INHERITS, PARTITION, OF or LIKE", "Declare its columns.");
  if (!draft.claim(name, statement.if_not_exists)) return;
  if (draft.enums.has(name)) throw new PgError("42710", `type "${name}" already exists`);
  draft.put(
    name,
    `CREATE TABLE ${identifier(name)} (${hiddenKey} INTEGER CONSTRAINT ${hiddenKey} PRIMARY KEY)`,
  );
  draft.unsent?.add(foldCase(name));
  addElements(draft, name, tableElts);
  if (draft.columns(name).length === 0) throw unsupported("a table without columns");
  const parsed = parseSchema([draft.table(name).sql]);
  if (!parsed.ok)
    throw notSupported(parsed.error, "docs/develop/tables.md has the rules for tables.");
}

function addElements(
  draft: Draft,
  name: string,
  elements: readonly Pg.Node[],
  replacesKey = false,
): void {
  const declared = elements.map((node) => {
    const table: Table = { name, relation: undefined, columns: [], constraints: [] };
    addElement(table, node);
    return table;
  });
  const columns = declared.flatMap((one) => one.columns);
  if (draft.columns(name).length + columns.length > maxColumns)
    throw new PgError("54011", `tables can have at most ${maxColumns} columns`);
  for (const column of columns) {
    claimColumn(draft, name, column.name);
    addColumn(draft, name, column, column.generated && columns);
  }
  const order = ({ contype = "CONSTR_CHECK" }: Pg.Constraint): number =>
    ["CONSTR_PRIMARY", "CONSTR_UNIQUE", "CONSTR_FOREIGN"].indexOf(contype);
  const keys = new Set<string>();
  for (const one of declared
    .flatMap((it) => it.constraints)
    .toSorted((a, b) => order(a) - order(b))) {
    // PostgreSQL makes one index for equal keys.
    if (one.contype === "CONSTR_UNIQUE" && !one.conname && keys.has(strings(one.keys).join()))
      continue;
    if (order(one) >= 0) keys.add(strings(one.keys).join());
    addConstraint(draft, name, one, replacesKey);
  }
}

/** These commands are ignored, because they affect only how PostgreSQL stores or replicates rows. */
const withoutEffect =
  /^AT_(?:ChangeOwner|ClusterOn|DropCluster|ReplicaIdentity|(?:Res|S)et(?:Statistics|Storage|Compression|(?:Rel)?Options|(?:Un)?Logged))$/;

/** Sorts the commands of one ALTER TABLE as PostgreSQL does: drops, type changes, new columns, SET NOT NULL, and then the rest. */
const passOf = ({ subtype = "AT_AddColumn", def }: Pg.AlterTableCmd): number =>
  subtype === "AT_ColumnDefault" && !def
    ? 0
    : [/Drop/, /ColumnType/, /AddColumn/, /SetNotNull/, /./].findIndex((pass) =>
        pass.test(subtype),
      );

export function alterTable(
  draft: Draft,
  { relation, cmds = [], missing_ok }: Pg.AlterTableStmt,
): void {
  const name = draft.nameOf(relation);
  if (!draft.kindOf(name))
    return draft.skip(missing_ok, "42P01", `relation "${name}" does not exist`);
  const commands = cmds
    .flatMap((node) => as(node, "AlterTableCmd") ?? [])
    .filter(({ subtype = "" }) => !withoutEffect.test(subtype));
  refuseConvertedInputs(commands);
  const addsKey = commands.some(({ def }) => as(def, "Constraint")?.contype === "CONSTR_PRIMARY");
  let replacesKey = false;
  for (const command of commands.toSorted((a, b) => passOf(a) - passOf(b))) {
    const [{ name: table }, key] = [draft.table(name), primaryKey(draft, name)];
    if (addsKey && command.subtype === "AT_DropConstraint" && key && same(command.name, key.name)) {
      // The key stays until the new one takes its place, so that the rows are copied once.
      dropReferences(draft, key, command.behavior === "DROP_CASCADE");
      replacesKey = true;
    } else alter(draft, table, command, replacesKey);
    draft.apply(table);
  }
}

/** In PostgreSQL every USING reads the old row. Here the columns are converted one after another. */
function refuseConvertedInputs(commands: readonly Pg.AlterTableCmd[]): void {
  const converted: string[] = [];
  for (const { subtype, name = "", def } of commands) {
    if (subtype !== "AT_AlterColumnType") continue;
    walk(def, (key, value) => {
      if (key !== "ColumnRef") return;
      const read = strings((value as Pg.ColumnRef).fields).at(-1);
      if (converted.some((one) => same(read, one)))
        throw unsupported(
          `reading "${read}" in USING after the same statement has changed its type`,
          `Change "${name}" first, or copy "${read}" to a new column.`,
        );
    });
    converted.push(name);
  }
}

function alter(draft: Draft, table: string, command: Pg.AlterTableCmd, replacesKey: boolean): void {
  const { subtype, name = "", def, missing_ok: isOptional } = command;
  const cascades = command.behavior === "DROP_CASCADE";
  const what = `"${name}" of relation "${table}"`;
  switch (subtype) {
    case "AT_AddColumn":
    case "AT_AddConstraint":
      if (def && claimColumn(draft, table, as(def, "ColumnDef")?.colname ?? "", isOptional))
        addElements(draft, table, [def], replacesKey);
      return;
    case "AT_DropColumn":
      if (draft.columns(table).some((one) => same(one, name)))
        return dropColumn(draft, table, name, cascades);
      return draft.skip(isOptional, "42703", `column ${what} does not exist`);
    case "AT_DropConstraint":
    case "AT_ValidateConstraint": {
      const constraint = constraintNamed(draft, table, name);
      if (!constraint) return draft.skip(isOptional, "42704", `constraint ${what} does not exist`);
      return subtype === "AT_DropConstraint"
        ? dropConstraint(draft, constraint, cascades)
        : validate(draft, constraint);
    }
    case "AT_ColumnDefault":
      return changeDefault(draft, table, name, def);
    case "AT_AlterColumnType":
      return changeType(draft, table, name, as(def, "ColumnDef") ?? {});
    case "AT_SetNotNull":
      return setNotNull(draft, table, name);
    case "AT_DropNotNull":
      if (serialOf(draft, table, name)?.identity)
        throw new PgError("42601", `column ${what} is an identity column`);
      if (primaryKey(draft, table)?.columns.some((one) => same(one, name)))
        throw new PgError("42P16", `column "${name}" is in a primary key`);
      return draft.editColumn(table, name, dropNotNull);
    case "AT_AddIdentity":
      if (!isNotNull(draft.column(table, name)) || serialOf(draft, table, name))
        throw new PgError(
          "55000",
          `column ${what} must be NOT NULL and have no default before identity can be added`,
        );
      return addSequence(draft, table, name, as(def, "Constraint"));
    case "AT_SetIdentity":
    case "AT_DropIdentity": {
      draft.column(table, name);
      const [serial, options = []] = [serialOf(draft, table, name), as(def, "List")?.items];
      if (!serial?.identity)
        return draft.skip(isOptional, "55000", `column ${what} is not an identity column`);
      if (subtype === "AT_DropIdentity") return leaveSequence(draft, table, name, true);
      const when = Number(constantText(optionIn(options, "generated")));
      if (when)
        makeSerial(
          draft,
          table,
          name,
          serial.sequence.name,
          String.fromCharCode(when) === "a" ? "ALWAYS" : "BY DEFAULT",
        );
      return alterSequence(draft, serial.sequence.name, options);
    }
    default:
      throw unsupported(`this form of ALTER TABLE (${subtype?.slice("AT_".length)})`);
  }
}
