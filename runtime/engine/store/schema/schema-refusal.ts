/** Refusals of a schema, with the file and line of the object at fault. */
import {
  formatRefusal,
  type SchemaObject,
  type SchemaRefusal,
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
