/** Columns of the view `patina_conflicts`. Users rely on them, so new ones go last. */
export const conflictColumns = 'kind, "table", "key", "constraint", "index", columns, rival';
