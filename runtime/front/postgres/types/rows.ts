/** Decodes the parameters of a Bind message and encodes result rows, counting the work against a cost limit (the allowance). */
import type { Value } from "../../../../core/crdt/value.ts";
import type { Allowance } from "../../common/allowance.ts";
import { notSupported } from "../errors.ts";
import { type Cell, isBinary } from "../wire/outbox.ts";
import { type Column, metered, decodeValue, encodeValue, type PgType, typeOfOid } from "./types.ts";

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
    return isCopied(type, type.style === undefined)
      ? encode()
      : metered(allowance, type.name, value, encode);
  });
}

/** Converts the values of a row that depend on the client's encoding. @throws PgError */
export function transcoded<T extends Cell>(
  cells: readonly T[],
  oids: readonly number[],
  formats: readonly number[],
  convert: (text: NonNullable<T>) => T,
): T[] {
  return cells.map((cell, i) => {
    if (cell === null) return cell;
    if (!isBinary(formats, i)) return convert(cell);
    // An enum's oid is not among those built in.
    const name = typeOfOid(oids[i] ?? 0)?.name ?? "text";
    if (!/^(text|(var|bp)char|name|json)/.test(name)) return cell;
    // A zero byte means a binary array. It contains the lengths of its elements, which a conversion would make wrong.
    if (typeof cell === "string" || !cell.includes(0)) return convert(cell);
    throw notSupported(
      "a binary array of text needs the client encoding UTF8",
      "Use the text format.",
    );
  });
}
