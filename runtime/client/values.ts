/** Converts result values and rows to the form that the caller asked for. */
import { isReal, type Value } from "../../core/crdt/value.ts";
import { PatinaError } from "./patina-error.ts";

export type { Value } from "../../core/crdt/value.ts";

export interface ValueOptions {
  /** If true, a whole REAL is returned as `{ real: 1 }`, to distinguish it from the INTEGER 1. Otherwise it is a number. */
  readonly exact?: boolean;
  /** `bigint` returns every INTEGER as a bigint. The default, `number`, does so only for those beyond 2^53. */
  readonly integers?: "bigint" | "number";
}

/** A row as an object keyed by column name. */
export type RowObject = Readonly<Record<string, Value>>;

export function valueReader({ exact, integers }: ValueOptions): (value: Value) => Value {
  if (exact === true) return (value) => value;
  const plain = (value: Value): Value => (isReal(value) ? value.real : value);
  if (integers !== "bigint") return plain;
  return (value) => (Number.isInteger(value) ? BigInt(value as number) : plain(value));
}

/** @throws PatinaError if two columns have the same name. */
export function objectMaker(
  columns: readonly string[],
): (row: readonly Value[]) => Record<string, Value> {
  const twice = columns.find((name, i) => columns.indexOf(name) !== i);
  if (twice !== undefined) {
    throw new PatinaError("bad_parameter", `duplicate column name: ${twice}`, 0, {
      hint: "rename one of them with AS, or read rows as lists",
    });
  }
  return (row) => Object.fromEntries(columns.map((name, i) => [name, row[i] as Value]));
}

/** Converts the rows of a result, such as that of a statement with RETURNING, to objects keyed by column name. */
export function objectsOf<Row = RowObject>(answer: {
  readonly columns?: readonly string[];
  readonly rows?: readonly (readonly Value[])[];
}): Row[] {
  return (answer.rows ?? []).map(objectMaker(answer.columns ?? [])) as Row[];
}
