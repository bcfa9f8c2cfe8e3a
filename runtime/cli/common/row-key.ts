/** Reads a row's primary key from the command line, where every value is text. */
import type { Parameter, PatinaClient } from "../../client/client.ts";

const blob = /^x'((?:[\da-f]{2})*)'$/i;
const quoted = /^'((?:[^']|'')*)'$/s;
const integer = /^-?\d{1,18}$/;
const real = /^-?\d+\.\d+$/;

/**
 * A value for a TEXT column is taken as it is. For other columns it may be an SQL literal, since a column without a
 * type converts nothing, and a BLOB has no other spelling.
 */
export async function keyOf(
  client: PatinaClient,
  table: string,
  words: readonly string[],
): Promise<Parameter[]> {
  if (words.every((word) => literalIn(word) === word)) return [...words];
  // Ignore errors here: the request for the row, which follows, reports any problem with the node or the token.
  const { tables } = await client.tables().catch(() => ({ tables: [] }));
  const { columns = [] } =
    tables.find(({ name }) => name.toLowerCase() === table.toLowerCase()) ?? {};
  return words.map((word, i) => {
    const type = columns.find(({ key }) => key === i + 1)?.type ?? "TEXT";
    return /CHAR|CLOB|TEXT/i.test(type) ? word : literalIn(word);
  });
}

function literalIn(word: string): Parameter {
  const hex = blob.exec(word)?.[1];
  if (hex !== undefined) return Uint8Array.from(Buffer.from(hex, "hex"));
  if (integer.test(word)) return BigInt(word);
  if (real.test(word)) return Number(word);
  return quoted.exec(word)?.[1]?.replaceAll("''", "'") ?? word;
}
