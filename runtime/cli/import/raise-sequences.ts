/** Makes the cluster's sequences go on after the positions and keys of an import. It never sets one back, so an import can be repeated. */
import { memoizeWeakly } from "../../../core/base/memoize.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { rightTo, sequenceColumns, sequencesOf } from "../../../core/schema/sequences.ts";
import { quoteText } from "../../../core/sql/quoting.ts";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { objectsOf, sameName } from "../schema/schema-model.ts";
import type { Group, Source, Target } from "./source.ts";

/**
 * Raises sequences to the positions that the source states.
 * @param only the value of `--table`
 * @returns two functions: call `see` with each group of imported rows, and then `raise` to move the sequences past their keys
 * @throws PatinaError
 */
export async function raiseSequences(
  client: PatinaClient,
  { dump, positions: exported = new Map() }: Source,
  only: string | undefined,
  note: (text: string) => void,
): Promise<{ see: (group: Group) => void; raise: () => Promise<void> }> {
  const positions = dump?.positions ?? exported;
  const schema = await client.schema().catch((error: unknown) => {
    // A token may write a table without the right to read the schema.
    if (positions.size === 0 && error instanceof PatinaError && error.code === "forbidden")
      return [];
    throw error;
  });
  const sequences = sequencesOf(objectsOf(schema));
  const tables = only?.split(",").map((name) => foldCase(name.trim()));
  const statements = [...positions].flatMap(([name, { value, isUsed }]) => {
    const sequence = sequences.get(foldCase(name));
    if (sequence === undefined || tables?.includes(rightTo(sequence)) === false) return [];
    if (value >= sequence.minvalue && value <= sequence.maxvalue)
      return `SELECT raiseval(${quoteText(name)}, ${value}, ${isUsed})`;
    note(`left out the position of sequence ${name}: ${value} is out of its bounds`);
    return [];
  });
  if (statements.length > 0) await client.transaction(statements);
  // PostgreSQL's position is exact: keys above it were set by hand.
  const placesIn = memoizeWeakly(({ table, columns }: Target) =>
    sequenceColumns(sequences, table)
      .filter(({ sequence }) => dump?.positions.has(sequence.name) !== true)
      .map(
        ({ sequence, name }) =>
          [sequence, columns.findIndex((one) => sameName(one, name))] as const,
      ),
  );
  const highest = new Map<string, number>();
  return {
    see(group) {
      for (const row of group) {
        if (!("target" in row)) continue;
        for (const [{ name, start, maxvalue }, at] of placesIn(row.target)) {
          const key = Math.floor(Number(row.values[at]));
          if (key >= (highest.get(name) ?? start) && key < maxvalue) highest.set(name, key);
        }
      }
    },
    async raise() {
      const calls = Array.from(
        highest,
        ([name, key]) => `SELECT raiseval(${quoteText(name)}, ${key})`,
      );
      if (calls.length === 0) return;
      await client.transaction(calls).catch((error: Error) => {
        note(`left out the new position of ${[...highest.keys()].join(", ")}: ${error.message}`);
      });
    },
  };
}
