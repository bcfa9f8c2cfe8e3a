/** Compares what a node shows with the model. */
import { isDeepStrictEqual } from "node:util";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import type { Model } from "./model.ts";
import { keyColumns, keyKinds, objectsOf, type Table } from "./tables.ts";

const objectsSql = String.raw`SELECT name FROM sqlite_schema
  WHERE name NOT LIKE 'patina\_%' ESCAPE '\' AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
    AND name NOT LIKE '\_\_corro%' ESCAPE '\' AND name NOT GLOB 'catalog_*' AND name != 'beats'
    AND name NOT GLOB 'order_*'`;

/** The first difference, or null. */
export async function differenceOn(
  model: Model,
  node: number,
  process: NodeProcess,
): Promise<string | null> {
  const { tables } = model.contents;
  const expected = new Set(tables.flatMap(objectsOf));
  const found = new Set((await process.rows(objectsSql)).flat());
  const [lacks, extra] = [expected.difference(found), found.difference(expected)];
  if (lacks.size > 0) return `the schema lacks ${[...lacks].join(", ")}`;
  if (extra.size > 0) return `the schema should not have ${[...extra].join(", ")}`;
  for (const table of tables) {
    const difference = await rowDifference(model, node, process, table);
    if (difference !== null) return `${table.scope} table ${table.name}: ${difference}`;
  }
  return null;
}

async function rowDifference(
  model: Model,
  node: number,
  process: NodeProcess,
  table: Table,
): Promise<string | null> {
  const { name, key, columns } = table;
  const names = [
    "n",
    ...(key === "chosen" ? [] : keyColumns(table)),
    ...columns.map((c) => c.name),
  ];
  const [[width] = []] = await process.rows(`SELECT count(*) FROM pragma_table_info('${name}')`);
  if (width !== 1 + keyColumns(table).length + columns.length) return `${Number(width)} columns`;
  const rows = await process.rows(`SELECT ${names.join(", ")} FROM ${name}`);
  const unseen = new Map(model.rowsOf(table, node).live);
  for (const row of rows) {
    const n = row[0] as number;
    const cells = unseen.get(n);
    if (cells === undefined) return `${shown(row)} was deleted, or is there twice`;
    unseen.delete(n);
    const values = columns.map(({ id, type, initial }) => {
      const value = id in cells ? cells[id] : initial;
      return type === "TEXT" && typeof value === "number" ? `${value}` : value;
    });
    const expected = [n, ...(key === "chosen" ? [] : keyKinds[key].of(n)), ...values];
    if (!isDeepStrictEqual(row, expected)) {
      return `(${names.join(", ")}) is ${shown(row)}, not ${shown(expected)}`;
    }
  }
  const [lost] = unseen.keys();
  return lost === undefined ? null : `${unseen.size} rows are missing, ${lost} among them`;
}

function shown(row: readonly unknown[]): string {
  return JSON.stringify(
    row.map((value) => (typeof value === "string" ? value.slice(0, 20) : value)),
  );
}
