/**
 * Creates and alters PostgreSQL's enum types. SQLite has none, so each enum column lists the labels in a CHECK (`types/enums.ts`).
 * An enum that no column uses is stored as a list in the schema (`schema-marks.ts`).
 */
import type * as Pg from "libpg-query";
import { PgError } from "../errors.ts";
import { enumArrayMark, listsIn } from "../schema-marks.ts";
import { strings, unsupported } from "../sql/tree.ts";
import { identifier } from "./column-types.ts";
import type { Draft } from "./draft.ts";
import { enumCheck } from "./table-text.ts";
import { renameLabel } from "./enum-labels.ts";

function labelsOf(draft: Draft, name: string): string[] {
  const labels = draft.enums.get(name);
  if (labels === undefined) throw new PgError("42704", `type "${name}" does not exist`);
  return labels;
}

export function createEnum(draft: Draft, name: string, labels: string[]): void {
  if (draft.enums.has(name) || /table|view/.test(draft.kindOf(name) ?? ""))
    throw new PgError("42710", `type "${name}" already exists`);
  if (labels.length === 0) throw unsupported("an enum without labels");
  if (new Set(labels).size < labels.length)
    throw new PgError("42710", `a label of "${name}" is used more than once`);
  draft.enums.set(name, labels);
}

function redefine(draft: Draft, former: string, labels: string[], name = former): void {
  for (const { table, column } of draft.enumColumns().filter((one) => one.name === former))
    draft.editColumn(table, column, (clauses) =>
      clauses.set("CHECK", enumCheck(column, labels), identifier(name)),
    );
  for (const { table, column } of draft.enumArrays(former))
    draft.editColumn(table, column, (clauses) =>
      clauses.set("COLLATE", "COLLATE BINARY", enumArrayMark(name)),
    );
  draft.enums.delete(former);
  draft.enums.set(name, labels);
}

export function renameEnum(draft: Draft, former: string, name: string): void {
  createEnum(draft, name, labelsOf(draft, former));
  redefine(draft, former, labelsOf(draft, former), name);
}

export function alterEnum(draft: Draft, statement: Pg.AlterEnumStmt): void {
  const { oldVal, newVal = "", newValNeighbor: other = oldVal, newValIsAfter = false } = statement;
  const name = draft.unqualified(strings(statement.typeName));
  const labels = labelsOf(draft, name);
  const at = other === undefined ? labels.length : labels.indexOf(other);
  if (labels.includes(newVal) && (at >= 0 || oldVal === undefined))
    return draft.skip(
      statement.skipIfNewValExists,
      "42710",
      `enum label "${newVal}" already exists`,
    );
  if (at < 0) throw new PgError("22023", `"${other}" is not an existing enum label`);
  if (oldVal === undefined)
    return redefine(draft, name, labels.toSpliced(at + Number(newValIsAfter), 0, newVal));
  renameLabel({ draft, type: name, from: oldVal, to: newVal });
  draft.enums.set(name, labels.with(at, newVal));
}

/** Stores the enums that no column uses as lists in the schema. Call it after each statement. */
export function listUnusedEnums(draft: Draft): void {
  const used = new Set(draft.enumColumns().map(({ name }) => name));
  for (const name of [...listsIn(draft.statements, "enum").keys(), ...draft.enums.keys()])
    draft.putList("enum", name, (!used.has(name) && draft.enums.get(name)) || []);
}
