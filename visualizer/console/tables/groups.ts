/** Tells the user's tables from those of the service catalog, which `patina dev` adds to every project. */
import type { Session, Table } from "../session.ts";

export function tableGroups({ node }: Session): Record<"tables" | "views" | "catalog", Table[]> {
  const groups = Object.groupBy(node?.tables ?? [], ({ name, kind }) => {
    if (node?.status.catalog && name.startsWith("catalog_")) return "catalog";
    return kind === "view" ? "views" : "tables";
  });
  return { tables: [], views: [], catalog: [], ...groups };
}
