/** Takes a node that runs without `[catalog]` out of the catalog. Nobody runs its checks any more, and its peers see it as up (CA15). */
import type { Logger } from "../../observe/logger.ts";
import type { NodeService, Statement } from "../../service/node-service.ts";
import { reapNode } from "../statements.ts";
import { WriteBehind } from "../write-behind.ts";

/** Call once the node is ready. A write that fails is retried until the result is closed. */
export function withdrawFromCatalog(
  node: Pick<NodeService, "transact" | "queryNow">,
  { name, addr }: { readonly name: string; readonly addr: string },
  log: Logger,
): Pick<WriteBehind, "close"> {
  const statements = (): Statement[] => {
    // The name may belong to another machine (CA04).
    const sql = "SELECT 1 FROM catalog_nodes WHERE name = ? AND member = ?";
    const found = node.queryNow({ sql, parameters: [name, addr] });
    if (found === null) throw new Error("catalog_nodes cannot be read at the moment");
    return found.rows.length === 0 ? [] : reapNode(name);
  };
  const writes = new WriteBehind(node, log, { statements });
  writes.mark(name);
  return writes;
}
