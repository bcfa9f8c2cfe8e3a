/** Parses a trigger from the schema files: when it fires, for which rows, and what each statement writes. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { textOf, type Tokens } from "../../../../core/sql/token-lists.ts";
import { outlineWrite, type WriteOutline } from "../../../../core/sql/outline-write.ts";
import { outlineTrigger } from "../../../../core/sql/outline-create.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";

export interface TriggerStatement {
  /** The statement's text, without the semicolon. */
  readonly sql: string;
  /** The table that the statement writes to, case-folded; null if it writes none. */
  readonly writes: string | null;
}

export interface TriggerText {
  /** The trigger's table, case-folded. */
  readonly table: string;
  readonly onInsert: boolean;
  readonly onDelete: boolean;
  readonly insteadOf: boolean;
  readonly when: string | null;
  /** The text after the trigger's name, up to and including BEGIN. */
  readonly head: string;
  readonly statements: readonly TriggerStatement[];
}

/** Parses a trigger. Null if it is malformed, in which case SQLite rejects it too. */
export function readTrigger({ sql, tokens }: SchemaObject): TriggerText | null {
  const { table, event, timing, when, head, statements } = outlineTrigger(tokens);
  if (statements.length === 0) return null;
  const text = (part: Tokens): string => textOf(sql, part, tokens[0]?.at);
  return {
    table: foldCase(table),
    onInsert: event === "INSERT",
    onDelete: event === "DELETE",
    insteadOf: timing === "INSTEAD",
    when: text(when) || null,
    head: text(head),
    statements: statements.map((one) => ({ sql: text(one), writes: writtenBy(outlineWrite(one)) })),
  };
}

/** The folded name of the table that a statement writes. */
export function writtenBy(write: WriteOutline | null): string | null {
  return write && foldCase(write.table);
}

/** The folded name of the table that a statement inserts into or updates; null if it does neither. */
export function changedBy(write: WriteOutline | null): string | null {
  return write?.verb === "DELETE" ? null : writtenBy(write);
}
