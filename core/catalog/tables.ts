/** The replicated tables that the nodes themselves write for service discovery. */
export const catalogTables: readonly string[] = [
  "catalog_nodes",
  "catalog_instances",
  "catalog_checks",
  "catalog_removals",
  "catalog_absences",
];
