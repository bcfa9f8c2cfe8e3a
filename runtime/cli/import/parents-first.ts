/** Orders the imported rows of a table that refers to itself, so that each comes after the row it refers to. */
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { valueText } from "../../client/wire/value-text.ts";
import type { Group, Row } from "./source.ts";
import type { TableShape } from "./table-shape.ts";

export interface Reference {
  readonly from: string[];
  readonly to: string[];
}

/** The foreign keys from a table to itself; none if the token may not read the schema. @throws PatinaError */
export async function ownReferences(
  client: PatinaClient,
  { name }: TableShape,
): Promise<Reference[]> {
  const sql = `SELECT f.id, f."from", coalesce(f."to", (SELECT name FROM pragma_table_info(?1) WHERE pk = f.seq + 1))
    FROM pragma_foreign_key_list(?1) AS f WHERE f."table" = ?1 COLLATE NOCASE ORDER BY f.id, f.seq`;
  const references = new Map<unknown, Reference>();
  try {
    for await (const [id, from, to] of await client.query(sql, [name])) {
      const reference = references.get(id) ?? { from: [], to: [] };
      reference.from.push((from as string).toLowerCase());
      reference.to.push((to as string).toLowerCase());
      references.set(id, reference);
    }
  } catch (error) {
    if (!(error instanceof PatinaError) || error.code !== "forbidden") throw error;
  }
  return [...references.values()];
}

/** Holds the keys of all rows in memory, and the rows that wait. */
export async function* parentsFirst(
  source: AsyncIterable<readonly Row[]>,
  references: readonly Reference[],
): AsyncGenerator<readonly Group[]> {
  const written = new Set<string>();
  const waiting = new Map<string, Row[]>();
  const keysOf = ({ target, values }: Row, side: keyof Reference): string[] =>
    references.flatMap((reference) => {
      const at = (name: string): number =>
        target.columns.findIndex((c) => c.toLowerCase() === name);
      const key = reference[side].map((name) => values[at(name)] ?? null);
      return key.includes(null) ? [] : [`${reference.to.join()}=${key.map(valueText).join()}`];
    });
  const release = (keys: readonly string[]): Row[] =>
    keys.flatMap((key) => {
      const rows = waiting.get(key) ?? [];
      written.add(key);
      waiting.delete(key);
      return rows;
    });
  const ordered = (rows: Row[]): Group[] => {
    const groups: Group[] = [];
    // The list grows by the rows that each one releases.
    for (const row of rows) {
      const own = keysOf(row, "to");
      const parent = keysOf(row, "from").find((key) => !written.has(key) && !own.includes(key));
      if (parent === undefined) {
        groups.push([row]);
        for (const child of release(own)) rows.push(child);
      } else if (waiting.get(parent)?.push(row) === undefined) waiting.set(parent, [row]);
    }
    return groups;
  };
  for await (const rows of source) yield ordered([...rows]);
  // Parents that the file lacks must be in the table already.
  const left = [...waiting.values()].flat();
  const inFile = new Set(left.flatMap((row) => keysOf(row, "to")));
  yield ordered(
    release(left.flatMap((row) => keysOf(row, "from")).filter((key) => !inFile.has(key))),
  );
  // The rest refer to each other in cycles.
  yield [[...waiting.values()].flat()];
}
