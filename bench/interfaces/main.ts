/** `npm run bench interfaces`: each feature through each interface, beside a peer, with the worst ratio first. */
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { formatCount } from "../../runtime/cli/common/format.ts";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { noClient, PgCatalog } from "../../runtime/front/postgres/system-catalogs/catalog.ts";
import { has } from "../common/installed.ts";
import { buildProgram } from "../common/programs.ts";
import { discoveryWork } from "./discovery-work.ts";
import { tableWork } from "./table-work.ts";
import type { Comparison } from "./timing.ts";

const usage = `npm run bench interfaces -- [--rows N,N…]
  --rows  the sizes of the table (default 1000,300000)

It needs sqlite3, curl and psql. Service discovery is measured if consul is installed.
`;

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rows: { type: "string", default: "1000,300000" },
      help: { type: "boolean", default: false },
    },
  });
  const isValid = /^[1-9]\d*(,[1-9]\d*)*$/.test(values.rows);
  if (values.help || !isValid || !["sqlite3", "curl", "psql"].every(has)) {
    process.stderr.write(usage);
    process.exitCode = 2;
    return;
  }
  using folder = mkdtempDisposableSync(join(tmpdir(), "patina-bench-"));
  const program = await buildProgram(folder.path);
  await addSystemCatalogs(folder.path);
  const all: Comparison[] = [];
  for (const rows of values.rows.split(",")) all.push(...(await tableWork(program, Number(rows))));
  if (has("consul")) all.push(...(await discoveryWork(program)));
  process.stdout.write(`${tableOf(all).join("\n")}\n`);
}

/** The package comes with their empty database, which the first query creates. */
async function addSystemCatalogs(installed: string): Promise<void> {
  const folder = join(installed, "dist/pg-catalog");
  const catalog = new PgCatalog({ schema: () => ({ statements: [] }), folder });
  await catalog.describe("SELECT 1", [], noClient);
  await catalog.close();
}

function tableOf(all: readonly Comparison[]): string[] {
  const text = (n: number): string => (n < 10 ? n.toFixed(1) : formatCount(Math.round(n)));
  const rows = all
    .toSorted((a, b) => b.ms / b.peerMs - a.ms / a.peerMs)
    .map(({ work, through, input, ms, peer, peerMs }) => [
      work,
      through,
      input,
      peer,
      ...[ms, peerMs, ms / peerMs].map(text),
    ]);
  const head = ["work", "through", "input", "peer", "Patina, ms", "peer, ms", "ratio"];
  return formatTable([head, ...rows], ["left", "left", "left", "left", "right", "right", "right"]);
}
