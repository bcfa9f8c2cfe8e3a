/** Starts the service catalog of a node that has `[catalog]`. Other nodes do not load its code. */
import { catalogTables } from "../../core/catalog/tables.ts";
import type { Catalog } from "../engine/catalog/catalog.ts";
import type { NodeConfig } from "../engine/config/node-config.ts";
import type { Logger } from "../engine/observe/logger.ts";
import type { Started } from "../engine/replication/net-messages.ts";
import type { LocalNode } from "./local-node.ts";

/** @throws ConfigError */
export async function openCatalog(
  config: NodeConfig,
  node: LocalNode,
  started: Started,
  log: Logger,
): Promise<Catalog | null> {
  if (!config.catalog) return null;
  const { Catalog } = await import("../engine/catalog/catalog.ts");
  const { CatalogApi } = await import("../engine/catalog/catalog-api.ts");
  const { address: addr, nodeId, region } = started;
  const self = { name: config.name, addr, nodeId, region };
  const catalog = await Catalog.open({
    config: config.catalog,
    node,
    notes: node.notes,
    overlay: node.overlay,
    path: config.db.path,
    self,
    log,
    limits: { heldBytes: config.memoryBytes / 8 },
  });
  node.catalog = new CatalogApi(catalog, node);
  node.agreement.follow(catalog);
  return catalog;
}

/** Has a node that runs without the catalog delete the rows that it has left there. @returns the function that ends the attempts */
export function leaveCatalog(
  config: NodeConfig,
  node: LocalNode,
  { address: addr }: Started,
  log: Logger,
): () => void {
  if (config.catalog) return () => {};
  const ended = Promise.withResolvers<void>();
  void node.joined.then(async () => {
    // Unless all are there, such names are the user's.
    if (!catalogTables.every((table) => node.schema().tables.includes(table))) return;
    const { withdrawFromCatalog } = await import("../engine/catalog/own/withdrawal.ts");
    const withdrawal = withdrawFromCatalog(node, { name: config.name, addr }, log);
    await ended.promise;
    withdrawal.close();
  });
  return ended.resolve;
}
