/**
 * Formats values for an export to PostgreSQL. SQLite stores any value in any column, so a value is refused unless the column's
 * PostgreSQL type holds it unchanged.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import type { RelationColumn } from "../../../front/postgres/sql/relations.ts";
import {
  fitting,
  numericWithScale,
  type PgType,
  typeNamed,
  types,
} from "../../../front/postgres/types/types.ts";

/** @returns a function that throws for a value that does not fit */
export function textWriterOf({
  type: name,
  modifier,
  notNull,
}: RelationColumn): (value: Value) => string | null {
  const plain = typeNamed(name) as PgType;
  const type = name === "numeric" ? numericWithScale(modifier?.scale ?? 0) : plain;
  const stored = modifier !== null && modifier.size >= 0 ? fitting(plain, modifier) : type;
  const isKept = (value: NonNullable<Value>, text: string, loaded: NonNullable<Value>): boolean => {
    if (name === "bool") return typeof value === "string" || value === loaded;
    if (name === "date") return types.timestamp.toText(value) === `${text} 00:00:00`;
    return stored === type || name === "bpchar" || type.toText(loaded) === text;
  };
  return (value) => {
    if (value === null && notNull) throw new Error("the column cannot be NULL");
    if (value === null) return null;
    if (typeof value === "string" && name !== "bytea" && value.includes("\0"))
      throw new Error("text cannot contain a NUL character");
    const text = type.toText(value);
    const loaded = stored.fromText(text) ?? "";
    if (isKept(value, text, loaded)) return text;
    throw new Error(`type ${type.sqlName} would change the value to ${type.toText(loaded)}`);
  };
}
