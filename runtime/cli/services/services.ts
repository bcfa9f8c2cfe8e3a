/** `patina services list`: queries or follows the view `catalog_health`. */
import type { Sql, Value } from "../../client/client.ts";
import { catalogOff } from "../../engine/service/catalog-service.ts";
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { followQuery } from "../query/subscribe.ts";

export interface ServicesFlags extends NodeFlags {
  readonly tag?: readonly string[];
  readonly node?: string;
  readonly state?: string;
  readonly follow?: true;
}

const counts = (names: readonly string[]): string =>
  names.map((name) => `sum(state = '${name.toLowerCase()}') AS ${name}`).join(", ");

const columns = {
  services: {
    json: `service, ${counts(["passing", "warning", "critical"])}`,
    table: `service AS SERVICE, ${counts(["PASSING", "WARNING", "CRITICAL"])}`,
  },
  instances: {
    json: "service, node, id, region, address, port, tags, meta, state, reason",
    table: `node AS NODE, id AS ID, coalesce(nullif(region, ''), '-') AS REGION,
      coalesce(iif(port = 0, address, iif(instr(address, ':'), '[' || address || ']', address) || ':' || port), '-') AS ADDRESS,
      coalesce((SELECT group_concat(value, ',') FROM json_each(tags)), '-') AS TAGS, state AS STATE,
      iif(length(reason) > 200, substr(reason, 1, 199) || '…', reason) AS REASON`,
  },
};

/** @throws CliError */
export async function servicesCommand(
  name: string | undefined,
  flags: ServicesFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const kind = name === undefined ? "services" : "instances";
  const isJson = flags.json === true || (flags.follow === true && terminal.rows() === null);
  const filters = filtersOf(name, flags);
  const where = filters.map(([condition]) => condition).join(" AND ") || "true";
  const order = name === undefined ? "GROUP BY service ORDER BY service" : "ORDER BY node, id";
  const statement: Sql = [
    `SELECT ${columns[kind][isJson ? "json" : "table"]} FROM catalog_health WHERE ${where} ${order}`,
    filters.map(([, value]) => value),
  ];
  await withNode(flags, async (client) => {
    // A node without [catalog] may have the tables, but does not record which members are up.
    const { catalog } = await client.status();
    if (!catalog)
      throw new CliError(exitCodes.failure, `${catalogOff.message} (${catalogOff.hint})`);
    if (flags.follow === true) {
      const rowText = (names: readonly string[]) => (row: readonly Value[]) =>
        JSON.stringify(objectOf(names, row));
      return await followQuery(client, statement, isJson ? rowText : null, terminal);
    }
    const answer = await client.query(statement);
    const rows = await answer.all();
    if (rows.length === 0 && name !== undefined && filters.length === 1)
      throw new CliError(exitCodes.notFound, `no such service: ${name}`);
    if (isJson)
      terminal.print(JSON.stringify({ [kind]: rows.map((row) => objectOf(answer.columns, row)) }));
    else if (rows.length === 0)
      terminal.talk(filters.length === 0 ? "no service is registered" : "no instance matches");
    else {
      const aligns = answer.columns.map((_, i) => (name === undefined && i > 0 ? "right" : "left"));
      const cells = [answer.columns, ...rows.map((row) => row.map(String))];
      terminal.print(formatTable(cells, aligns).join("\n"));
    }
  });
  return exitCodes.ok;
}

/** Conditions with their parameters. Names match in any letter case, as in DNS. */
function filtersOf(name: string | undefined, flags: ServicesFlags): (readonly [string, string])[] {
  const hasTag = "EXISTS (SELECT 1 FROM json_each(tags) WHERE value = ? COLLATE NOCASE)";
  const all = [
    ["service = ? COLLATE NOCASE", name],
    ["node = ? COLLATE NOCASE", flags.node],
    ["state = ?", flags.state],
    ...(flags.tag ?? []).map((tag) => [hasTag, tag] as const),
  ] as const;
  return all.flatMap(([condition, value]) => (value === undefined ? [] : [[condition, value]]));
}

function objectOf(names: readonly string[], row: readonly Value[]): object {
  return Object.fromEntries(
    names.map((name, i) => {
      const value = row[i];
      if (name !== "tags" && name !== "meta")
        return [name, typeof value === "bigint" ? Number(value) : value];
      try {
        return [name, JSON.parse(value as string)];
      } catch {
        // The tables' constraints also admit JSON5.
        return [name, value];
      }
    }),
  );
}
