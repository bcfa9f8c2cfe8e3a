/** Converts the parameters of a Bind and the rows of a result, within an allowance. */
import type { Value } from "../../../../core/crdt/value.ts";
import type { Allowance } from "../../common/allowance.ts";
import { type Cell, isBinary } from "../wire/outbox.ts";
import { type Column, metered, decodeValue, encodeValue, type PgType } from "./types.ts";

/** Such values are only copied, which costs no more than receiving them. */
const isCopied = ({ name }: PgType, copiesBytes: boolean): boolean =>
  name === "text" || name === "varchar" || (name === "bytea" && copiesBytes);

/** @throws PgError, OverAllowance */
export function decodeRow(
  types: readonly PgType[],
  values: readonly (Buffer | null)[],
  formats: readonly number[],
  allowance: Allowance,
): Value[] {
  return types.map((type, i) => {
    const [bytes, binary] = [values[i] ?? null, isBinary(formats, i)];
    const decode = (): Value => decodeValue(type, bytes, binary);
    return isCopied(type, binary) ? decode() : metered(allowance, type.name, bytes, decode);
  });
}

/** @throws PgError, OverAllowance */
export function encodeRow(
  columns: readonly Column[],
  row: readonly Value[],
  formats: readonly number[],
  allowance: Allowance,
): Cell[] {
  return columns.map(({ name, type }, i) => {
    const value = row[i] ?? null;
    const encode = (): Cell => encodeValue(type, value, isBinary(formats, i), name);
    return isCopied(type, true) ? encode() : metered(allowance, type.name, value, encode);
  });
}
