/** Lists the tables and views that an API token may read, with their columns. It shows nothing of the others. */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type { TableList } from "../../client/wire/node-status.ts";
import { holds, type Principal } from "../rights/authenticator.ts";
import type { Inspections } from "../rights/inspections.ts";
import { registrationsTable } from "../rights/own-tables.ts";
import { whyDenied } from "../rights/rights.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import { ownPrefix, storedObjects } from "../../../core/schema/schema-source.ts";
import { replicatedIn } from "../store/schema/rebuilt.ts";
import type { NodeService } from "./node-service.ts";

export type ListedTable = Required<TableList["tables"][number]>;

const asidePrefix = `${ownPrefix}aside_`;
const tablesSql = `SELECT name, type, wr FROM pragma_table_list
  WHERE schema = 'main' AND type <> 'shadow' AND name NOT GLOB 'sqlite_*' ORDER BY name COLLATE NOCASE`;
/** `hidden` is 1 for the hidden columns of a virtual table, and above that for generated ones. */
const columnsSql = `SELECT t.value, c.name, c.type, c."notnull", c.dflt_value, c.pk, c.hidden
  FROM json_each(?) AS t, pragma_table_xinfo(t.value) AS c WHERE c.hidden <> 1 ORDER BY t.key, c.cid`;
/** The parent's columns are spelt as it declares them, and are NULL if it lacks them. */
const referencesSql = `SELECT t.value, f.id, f."table", f.on_delete, f."from",
    (SELECT name FROM pragma_table_xinfo(f."table") WHERE coalesce(name = f."to" COLLATE NOCASE, pk = f.seq + 1))
  FROM json_each(?) AS t, pragma_foreign_key_list(t.value) AS f ORDER BY t.key, f.id DESC, f.seq`;

export async function listTables(
  node: NodeService,
  inspections: Inspections,
  principal: Principal,
): Promise<ListedTable[]> {
  const all = await rowsOf(node, tablesSql);
  const names = new Set(all.map(([name]) => name));
  const visible = [];
  for (const [value, type, withoutRowid] of all) {
    const name = value as string;
    if (foldCase(name).startsWith(ownPrefix)) continue;
    if (type !== "table") {
      // A view needs the rights to its tables. One that SQLite cannot prepare has no columns to list.
      const sql = `SELECT * FROM ${quoteName(name)}`;
      const { inspection } = await inspections.inspect(sql, principal.name);
      if (inspection.type === "error" || inspection.type === "refused") continue;
      if (whyDenied(principal, inspection) !== null) continue;
    } else if (!principal.admin && (!holds(principal.read, name) || name === registrationsTable))
      continue;
    visible.push({ name, type, withoutRowid });
  }
  const listed = visible.map(({ name }) => name);
  const found = await rowsOf(node, columnsSql, [JSON.stringify(listed)]);
  const columns = Map.groupBy(found, ([table]) => table);
  const aside = await countAside(
    node,
    listed.filter((name) => names.has(asidePrefix + name)),
  );
  const references = await referencesAmong(node, listed);
  const replicated = new Set(node.schema().tables);
  const counters = countersIn(node);
  return visible.map(({ name, type, withoutRowid }) => ({
    name,
    kind:
      type === "view" || type === "virtual" ? type : replicated.has(name) ? "replicated" : "local",
    writable: type === "table" && (principal.admin || holds(principal.write, name)),
    without_rowid: withoutRowid === 1,
    aside: aside.get(name) ?? 0,
    columns: (columns.get(name) ?? []).map(([, column, declared, notNull, usual, key, hidden]) => ({
      name: column as string,
      type: declared as string,
      not_null: notNull === 1,
      default: usual as string | null,
      key: key as number,
      generated: hidden !== 0,
      ...(counters.get(name)?.includes(column as string) ? { counter: true as const } : {}),
    })),
    references: references(name),
  }));
}

/** The names of the counter columns, by table. */
function countersIn(node: NodeService): ReadonlyMap<string, readonly string[]> {
  const tables = replicatedIn(storedObjects(node.schema().statements));
  return new Map(
    tables.map(({ name, columns }) => [
      name,
      columns.filter(({ policy }) => policy === "counter").map((column) => column.name),
    ]),
  );
}

async function referencesAmong(
  node: NodeService,
  tables: readonly string[],
): Promise<(child: string) => ListedTable["references"]> {
  type Part = [
    child: string,
    id: number,
    parent: string,
    onDelete: string,
    from: string,
    to: string | null,
  ];
  const rows = (await rowsOf(node, referencesSql, [JSON.stringify(tables)])) as Part[];
  const byChild = Map.groupBy(rows, ([child]) => child);
  const spelt = new Map(tables.map((name) => [foldCase(name), name]));
  return (child) =>
    [...Map.groupBy(byChild.get(child) ?? [], ([, id]) => id).values()].flatMap((parts) => {
      const [, , parent, on_delete] = parts[0] as Part;
      const table = spelt.get(foldCase(parent));
      const [columns, to] = [parts.map((part) => part[4]), parts.flatMap((part) => part[5] ?? [])];
      return table === undefined || to.length < columns.length
        ? []
        : { columns, table, to, on_delete };
    });
}

async function countAside(
  node: NodeService,
  tables: readonly string[],
): Promise<ReadonlyMap<string, number>> {
  if (tables.length === 0) return new Map();
  const counts = tables.map((name) => `((SELECT count(*) FROM ${quoteName(asidePrefix + name)}))`);
  const rows = await rowsOf(node, `VALUES ${counts.join(", ")}`);
  return new Map(tables.map((name, i) => [name, Number(rows[i]?.[0])]));
}

async function rowsOf(
  node: NodeService,
  sql: string,
  parameters: readonly Value[] = [],
): Promise<(readonly Value[])[]> {
  // The request as a whole has already waited for the node to have all data, or is an operator's.
  const { batches } = await node.query({
    sql,
    parameters,
    timeoutMs: 60_000,
    allowIncomplete: true,
  });
  return (await Array.fromAsync(batches)).flat();
}
