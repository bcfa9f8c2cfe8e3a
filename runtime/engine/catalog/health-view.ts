/** The view `catalog_health`. `state/listing.ts` decides the same for DNS and Consul's API. */

/** How the view finds an instance's worst check, `c`, and the member of a node. */
interface Lookups {
  readonly checkJoin: string;
  ofCheck(expression: string): string;
  memberJoin(alias: string, node: string, indent: string): string;
  memberState(alias: string, node: string): string;
}

const failingChecks = `FROM catalog_checks
    WHERE node = i.node AND instance IN (i.id, '') AND status <> 'passing'
    ORDER BY status, type <> 'maintenance', id LIMIT 1`;

const byJoin: Lookups = {
  checkJoin: `
  LEFT JOIN catalog_checks AS c ON c.node = i.node AND c.id = (
    SELECT id ${failingChecks})`,
  ofCheck: (expression) => expression,
  memberJoin: (alias, node, indent) => `
${indent}LEFT JOIN catalog_members AS ${alias} ON ${alias}.addr = ${node}.member AND ${alias}.name = ${node}.name`,
  memberState: (alias) => `${alias}.state`,
};

/** SQLite uses the indexes below a UNION ALL only outside outer joins, and only if it sorts by result columns. */
const bySubquery: Lookups = {
  checkJoin: "",
  ofCheck: (expression) =>
    `(SELECT ${expression} FROM (SELECT status, type <> 'maintenance', id, type, notes, output ${failingChecks}) AS c)`,
  memberJoin: () => "",
  memberState: (_, node) =>
    `(SELECT state FROM catalog_members WHERE addr = ${node}.member AND name = ${node}.name)`,
};

const checkProblem = `CASE WHEN c.type = 'maintenance' THEN 'maintenance: ' || c.notes
      ELSE 'check ' || c.id || ' is ' || c.status || coalesce(': ' || nullif(c.output, ''), '') END`;

const viewWith = (ifSilent: string, by: Lookups): string => `CREATE VIEW catalog_health AS
SELECT service, node, id, address, port, tags, meta, region,
  CASE WHEN node_problem IS NOT NULL THEN 'critical' ELSE coalesce(check_status, 'passing') END AS state,
  coalesce(node_problem, check_problem, '') AS reason
FROM (
  SELECT i.service, i.node, i.id, coalesce(nullif(i.address, ''), n.address) AS address, i.port, i.tags, i.meta,
    n.region, ${by.ofCheck("c.status")} AS check_status,
    CASE
      WHEN n.name IS NULL THEN 'node is not in catalog_nodes'
      WHEN n.member IS NULL OR ${by.memberState("m", "n")} IN ('alive', 'suspect') THEN NULL${ifSilent}
      WHEN ${by.memberState("m", "n")} = 'left' THEN 'node has left'
      ELSE 'node is down'
    END AS node_problem,
    ${by.ofCheck(checkProblem)} AS check_problem
  FROM catalog_instances AS i
  LEFT JOIN catalog_nodes AS n ON n.name = i.node${by.memberJoin("m", "n", "  ")}${by.checkJoin}
)`;

/** An instance on a silent node is critical only if its service has another that can take the requests (CA10). */
const silentCase = (by: Lookups): string => `
      WHEN ${by.memberState("m", "n")} = 'silent' THEN (
        SELECT 'node is silent' FROM catalog_instances AS oi
        JOIN catalog_nodes AS o ON o.name = oi.node${by.memberJoin("om", "o", "        ")}
        WHERE oi.service = i.service AND (o.member IS NULL OR ${by.memberState("om", "o")} IN ('alive', 'suspect')) AND NOT EXISTS (
          SELECT 1 FROM catalog_checks WHERE node = oi.node AND instance IN (oi.id, '') AND status = 'critical')
        LIMIT 1)`;

export const healthView: string = viewWith(silentCase(byJoin), byJoin);

/** The same view, for connections on which an overlay shadows its tables (`readers/shadows.ts`). */
export const overlaidHealthView: string = viewWith(silentCase(bySubquery), bySubquery);

/** As releases up to 0.4.0 have stored it. */
export const formerHealthView: string = viewWith("", byJoin);
