/** The delay of a live query in Corrosion, with its default settings, on the catalog's tables and rows. */
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { catalogSchema } from "../../../runtime/engine/catalog/schema.ts";
import { benchSchema } from "../../common/cluster-driver.ts";
import { startCorrosion } from "../../common/corrosion.ts";
import { Churn } from "./churn.ts";
import { type Figures, routesByJoins, settle } from "./live-measures.ts";
import type { Plan } from "./plan.ts";

export async function* measureCorrosion(dir: string, plan: Plan): Figures {
  await using nodes = new AsyncDisposableStack();
  const schema = `${benchSchema}\n${catalogTables()}`;
  const writer = await startCorrosion(join(dir, "writer"), [], undefined, { schema });
  nodes.defer(async () => void (await writer.stop()));
  await plan.catalog.write(writer.api);
  const host = await startCorrosion(join(dir, "measured"), [writer.gossip], undefined, { schema });
  nodes.defer(async () => void (await host.stop()));
  await settle(host, plan);
  yield* routesByJoins(host, new Churn(writer.api, plan.catalog.instances), plan);
}

/** The tables that the query reads, with their indexes. Corrosion requires a default where NULL is not allowed. */
function catalogTables(): string {
  using db = new DatabaseSync(":memory:");
  db.exec(catalogSchema.text);
  const objects = db.prepare(
    `SELECT sql FROM sqlite_schema WHERE type IN ('table', 'index') AND sql IS NOT NULL
     AND tbl_name IN ('catalog_nodes', 'catalog_instances', 'catalog_checks')`,
  );
  const statements = objects.all().map(({ sql }) => `${String(sql)};`);
  return statements.join("\n").replaceAll("TEXT NOT NULL,", "TEXT NOT NULL DEFAULT '',");
}
