/**
 * Builds the SQL of the view `catalog_health`, which gives the health of each service instance. `state/listing.ts` decides the
 * same for DNS and Consul's API. A silent host has stopped answering but is not yet declared down. Its instances count as critical
 * only if their service has a substitute, that is, a healthy instance elsewhere.
 */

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

const viewWith = (by: Lookups, ifSilent = "", lastJoin = ""): string =>
  `CREATE VIEW catalog_health AS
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
  LEFT JOIN catalog_nodes AS n ON n.name = i.node${by.memberJoin("m", "n", "  ")}${by.checkJoin}${lastJoin}
)`;

/** The instances `oi` that are not critical, on nodes that are not silent. SQLite keeps the order of a CROSS JOIN. */
const substitutesAmong = (candidates: string, by: Lookups): string => `
      FROM ${candidates} AS oi
      CROSS JOIN catalog_nodes AS o${by.memberJoin("om", "o", "      ")}
      WHERE o.name = oi.node AND CASE WHEN o.member IS NULL OR ${by.memberState("om", "o")} IN ('alive', 'suspect') THEN NOT EXISTS (
        SELECT 1 FROM catalog_checks WHERE node = oi.node AND instance IN (oi.id, '') AND status = 'critical') END`;

/** So many instances from each end of a service nearly always include a substitute, if half of the hosts are silent. */
const fewInstances = 4;
/** Searching a service of this size for each of its instances costs as much as reading 4,000 instances of silent hosts once. */
const smallService = 64;

/** With `=`, SQLite would drop the order as needless. With `IN`, it can read the index backwards. */
const fewOfService = (order: "ASC" | "DESC"): string =>
  `(SELECT service, node, id FROM catalog_instances WHERE service IN (i.service) ORDER BY service ${order} LIMIT ${fewInstances})`;

const servicesOnSilentHosts = `(SELECT DISTINCT service FROM catalog_instances
      WHERE node IN (SELECT name FROM catalog_members WHERE state = 'silent'))`;

/**
 * Whether the service of `i` has another instance that can take its requests. Only then is `i` critical on a silent node (CA10).
 *
 * SQLite repeats a subquery that depends on the row, so each of those reads a bounded number of instances: the service's
 * newest, its oldest, or all of a small one. The last subquery does not depend on the row, so it runs once, if it is reached.
 * It searches only the services that the failure has touched.
 */
const hasSubstitute = (by: Lookups): string => `CASE
    WHEN EXISTS (SELECT 1${substitutesAmong(fewOfService("DESC"), by)}) THEN 1
    WHEN EXISTS (SELECT 1${substitutesAmong(fewOfService("ASC"), by)}) THEN 1
    WHEN NOT EXISTS (SELECT 1 FROM catalog_instances WHERE service = i.service LIMIT 1 OFFSET ${smallService})
    THEN EXISTS (SELECT 1${substitutesAmong("catalog_instances", by)}
      AND oi.service = i.service)
    ELSE EXISTS (SELECT 1 WHERE i.service IN (SELECT s.service FROM ${servicesOnSilentHosts} AS s
      WHERE EXISTS (SELECT 1${substitutesAmong("catalog_instances", by)}
      AND oi.service = s.service)))
  END`;

const silentCase = (by: Lookups, problem: string): string => `
      WHEN ${by.memberState("m", "n")} = 'silent' THEN ${problem}`;

/** SQLite copies a column's expression to each place where a query uses it. The condition of a join is there only once. */
export const healthView: string = viewWith(
  byJoin,
  silentCase(byJoin, "CASE WHEN dropped.addr IS NOT NULL THEN 'node is silent' END"),
  `
  LEFT JOIN catalog_members AS dropped ON dropped.addr = n.member AND CASE WHEN m.state = 'silent' THEN ${hasSubstitute(byJoin)} END`,
);

/** The same view, for connections on which an overlay of rows not yet stored shadows its tables (`readers/shadows.ts`). */
export const overlaidHealthView: string = viewWith(
  bySubquery,
  silentCase(bySubquery, `CASE WHEN ${hasSubstitute(bySubquery)} THEN 'node is silent' END`),
);

const formerSearch = `(
        SELECT 'node is silent' FROM catalog_instances AS oi
        JOIN catalog_nodes AS o ON o.name = oi.node
        LEFT JOIN catalog_members AS om ON om.addr = o.member AND om.name = o.name
        WHERE oi.service = i.service AND (o.member IS NULL OR om.state IN ('alive', 'suspect')) AND NOT EXISTS (
          SELECT 1 FROM catalog_checks WHERE node = oi.node AND instance IN (oi.id, '') AND status = 'critical')
        LIMIT 1)`;

/** The view as releases up to 0.4.0, and up to 0.6.0, stored it. A stored view is upgraded only if its text is one of these. */
export const formerHealthViews: readonly string[] = [
  viewWith(byJoin),
  viewWith(byJoin, silentCase(byJoin, formerSearch)),
];
