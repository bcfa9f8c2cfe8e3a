/** Refusals of a schema, with the file and line of the object at fault. */
import {
  formatRefusal,
  type SchemaObject,
  type SchemaRefusal,
  type SchemaSource,
  splitSchema,
} from "../../../../core/schema/schema-source.ts";
import { withHint } from "./index-hints.ts";

/** The schema files cannot be applied; nothing changed. */
export class SchemaRefusedError extends RangeError {
  override name = "SchemaRefusedError";
  readonly refusal: SchemaRefusal;

  constructor(refusal: SchemaRefusal) {
    super(formatRefusal(refusal));
    this.refusal = refusal;
  }
}

export function refuseObject(
  { source, line, name }: SchemaObject,
  why: string,
  more: Pick<SchemaRefusal, "needs"> = {},
): never {
  throw new SchemaRefusedError({ source, line, name, why, ...more });
}

/** Runs a change, and refuses the object with SQLite's error if it fails. */
export function attempt(object: SchemaObject, change: () => void): void {
  try {
    change();
  } catch (error) {
    refuseObject(object, withObjectName(object, withHint((error as Error).message)));
  }
}

export function withObjectName({ kind, name }: SchemaObject, why: string): string {
  return `${kind === "virtual" ? "virtual table" : kind} ${name}: ${why}`;
}

/** The existing rows do not fit the node's schema files (SC25). */
export class UnfitRowsError extends SchemaRefusedError {
  constructor(object: SchemaObject, why: string) {
    super({ source: object.source, line: object.line, why: withObjectName(object, why) });
  }
}

/** The files would move rows out of their table. */
export class RowsAsideError extends UnfitRowsError {
  /** @param what the rows, and SQLite's error for the first */
  constructor(object: SchemaObject, what: string) {
    const way =
      "correct the rows and reload, or go ahead with patina schema apply --allow-destructive";
    super(object, `would set aside ${what}; ${way}`);
  }
}

/** The objects that `sources` declare. @throws SchemaRefusedError if they are not a valid schema */
export function declaredIn(sources: readonly SchemaSource[]): readonly SchemaObject[] {
  const split = splitSchema(sources);
  if (!split.ok) throw new SchemaRefusedError(split.refusal);
  return split.objects;
}
