/** Creates, alters and drops sequences, and ties them to serial and identity columns. */
import type * as Pg from "libpg-query";
import {
  type Sequence,
  sequenceColumns,
  sequenceNameMark,
  sequencesOf,
  usualSequenceName,
} from "../../../../core/schema/sequences.ts";
import { quoteText } from "../../../../core/sql/quoting.ts";
import { PgError } from "../errors.ts";
import { as, constantText, unsupported } from "../sql/tree.ts";
import { identifier } from "./column-types.ts";
import { namesIn } from "./comments.ts";
import { type Draft, same } from "./draft.ts";
import { optionIn, sequenceText, serialType, unusualOptions } from "./sequences.ts";

/** A sequence is declared as a view. This comment in the view means that the sequence is dropped with its column. */
const ownedMark = " /* owned */";

export const serialsOf = (draft: Draft, table: string) =>
  sequenceColumns(sequencesOf([draft.table(table)]), table);

export const serialOf = (draft: Draft, table: string, column: string) =>
  serialsOf(draft, table).find(({ name }) => same(name, column));

function sequenceNamed(draft: Draft, name: string): Sequence {
  const sequence = draft.sequence(name);
  if (sequence === undefined) throw new PgError("42P01", `relation "${name}" does not exist`);
  return sequence;
}

function declare(draft: Draft, name: string, options: readonly Pg.Node[], isOwned: boolean): void {
  const sql = sequenceText(name, unusualOptions(draft, name, options, isOwned) ?? "");
  draft.put(name, isOwned ? sql.replace(" AS SELECT", `${ownedMark}$&`) : sql);
}

function restart(draft: Draft, name: string, at?: Pg.Node): void {
  const value = Number(as(at, "Float")?.fval ?? constantText(at));
  draft.apply();
  const call = at
    ? `setval(${quoteText(name)}, ${value}, false)`
    : `restartval(${quoteText(name)})`;
  draft.steps.push({ sql: `SELECT ${call}`, parameters: [] });
}

export function createSequence(
  draft: Draft,
  { sequence, options = [], if_not_exists }: Pg.CreateSeqStmt,
): void {
  const name = draft.nameOf(sequence);
  if (!draft.claim(name, if_not_exists)) return;
  declare(draft, name, options, namesIn(optionIn(options, "owned_by")).length > 1);
  // A dropped sequence of the same name may have left its counter behind.
  restart(draft, name);
}

export function alterSequence(draft: Draft, name: string, given: readonly Pg.Node[]): void {
  const { start, increment, minvalue, maxvalue } = sequenceNamed(draft, name);
  const sql = draft.find(name)?.sql ?? ownedMark;
  const former = Object.entries({
    start,
    increment,
    minvalue,
    ...(/maxvalue/i.test(sql) && !optionIn(given, "as") && { maxvalue }),
  }).map(([defname, ival]) => ({ DefElem: { defname, arg: { Integer: { ival } } } }));
  const names = given.map((node) => as(node, "DefElem")?.defname ?? "");
  const owner = optionIn(given, "owned_by");
  if (names.some((one) => !/^(?:restart|generated|cache)$/.test(one)))
    declare(
      draft,
      name,
      [...given, ...former],
      owner ? namesIn(owner).length > 1 : sql.includes(ownedMark),
    );
  if (names.includes("restart")) restart(draft, name, optionIn(given, "restart"));
}

/** Gives a column the type that makes it use a sequence. @param identity null for a serial column */
export function makeSerial(
  draft: Draft,
  table: string,
  column: string,
  name: string,
  identity: string | null,
): void {
  const type = serialType(draft.typeOf(table, column), identity);
  if (type === undefined) throw unsupported("a sequence for a column that is not an integer");
  draft.editColumn(table, column, (clauses) => {
    const isImplied = name === usualSequenceName(table, column) || clauses.find("NULL")?.name;
    clauses.type = isImplied ? type : `${type} ${sequenceNameMark(name)}`;
    clauses.set("DEFAULT", null);
  });
}

/** Gives a column a new sequence of its own. */
export function addSequence(
  draft: Draft,
  table: string,
  column: string,
  identity?: Pg.Constraint,
): void {
  const { options = [], generated_when: when } = identity ?? {};
  const name =
    namesIn(optionIn(options, "sequence_name")).at(-1) ?? draft.freeName(table, [column], "seq");
  draft.claim(name);
  if (unusualOptions(draft, name, options, true)) declare(draft, name, options, true);
  makeSerial(
    draft,
    table,
    column,
    name,
    identity ? (when === "a" ? "ALWAYS" : "BY DEFAULT") : null,
  );
}

/** DEFAULT nextval(…). */
export function useSequence(draft: Draft, table: string, column: string, name: string): void {
  if (same(serialOf(draft, table, column)?.sequence.name, sequenceNamed(draft, name).name)) return;
  draft.editColumn(table, column, (clauses) =>
    clauses.set("NULL", clauses.find("NULL")?.sql ?? "NULL", identifier(name)),
  );
  makeSerial(draft, table, column, name, null);
}

/** Detaches a column from its sequence. @param dropsOwned whether a sequence that belongs to it goes too */
export function leaveSequence(
  draft: Draft,
  table: string,
  column: string,
  dropsOwned: boolean,
): void {
  const name = serialOf(draft, table, column)?.sequence.name;
  if (name === undefined) return;
  const view = draft.find(name);
  if (dropsOwned && view?.sql.includes(ownedMark)) draft.put(name, null);
  else if (!dropsOwned && view === undefined) declare(draft, name, [], true);
  draft.editColumn(table, column, (clauses) => {
    clauses.type = draft.typeOf(table, column).declared;
    clauses.set("NULL", clauses.find("NULL")?.sql ?? null);
  });
}

/** Renames a serial column's own sequence. Others are refused: under a new name they would count as different sequences. */
export function renameSequence(draft: Draft, former: string, name: string): void {
  const { columns } = sequenceNamed(draft, former);
  const [owner] = columns;
  if (
    owner === undefined ||
    columns.some((one) => draft.column(one.table, one.name).find("NULL")?.name)
  )
    throw unsupported(
      "renaming a sequence that CREATE SEQUENCE made",
      "Create another, and call setval().",
    );
  makeSerial(draft, owner.table, owner.name, name, owner.identity);
}
