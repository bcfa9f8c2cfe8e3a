/**
 * Implements PostgreSQL's enum types. A value is stored as its label. The type's internal name spells out its definition, so that
 * every process can read its values without the schema.
 */
import { PgError, quoted } from "./pg-error.ts";

export interface Enum {
  readonly name: string;
  /** In their order. */
  readonly labels: readonly string[];
}

export type EnumName = `enum_${string}`;

export const enumName = ({ name, labels }: Enum): EnumName =>
  `enum_${Buffer.from(JSON.stringify([name, ...labels])).toString("hex")}`;

/** False for an array of enums. */
export const isEnum = (type: string): type is EnumName =>
  type.startsWith("enum_") && !type.endsWith("]");

export function enumOf(type: EnumName): Enum {
  const definition = Buffer.from(type.slice("enum_".length), "hex").toString();
  const [name = "", ...labels] = JSON.parse(definition) as string[];
  return { name, labels };
}

export function checkedLabel({ name, labels }: Enum, label: string): string {
  if (labels.includes(label)) return label;
  const shown = /^[a-z_][a-z\d_]*$/.test(name) ? name : `"${name}"`;
  throw new PgError("22P02", `invalid input value for enum ${shown}: ${quoted(label)}`);
}
