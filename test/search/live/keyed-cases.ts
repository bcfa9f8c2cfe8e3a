/** Two schemas for `keyed-world.ts`, with queries that must be followed by key and random writes. */
import type { Value } from "../../../core/crdt/value.ts";
import { overlaidHealthView } from "../../../runtime/engine/catalog/health-view.ts";
import { catalogSchema } from "../../../runtime/engine/catalog/schema.ts";
import type { OverlaidTable, Overlay } from "../../../runtime/engine/readers/overlay.ts";
import type { Draw } from "../../../sim/random-schema/draw.ts";
import type { KeyedWorld } from "./keyed-world.ts";

export interface KeyedCase {
  readonly schema: readonly string[];
  /** Each is re-run only by key. */
  readonly byKey: readonly string[];
  /** Each needs some full runs, for the given part of its SQL. */
  readonly inFull: Readonly<Record<string, string>>;
  /** For each table, its key and the values that its columns take. */
  readonly tables: Readonly<Record<string, DrawnTable>>;
  /** The tables that an overlay may change, and the views that it replaces. */
  readonly overlaid: readonly string[];
  readonly views: Overlay["views"];
}

interface DrawnTable {
  readonly key: readonly string[];
  readonly columns: Readonly<Record<string, readonly Value[]>>;
  readonly isLocal?: boolean;
}

const nodes = ["a", "b", "c"];
const routes = "SELECT service, node, id, address FROM catalog_health WHERE state <> 'critical'";

export const catalogCase: KeyedCase = {
  schema: [catalogSchema.text],
  byKey: [
    "SELECT * FROM catalog_health",
    routes,
    `${routes} AND service = 'web'`,
    `${routes} AND service IN ('db', 'dns')`,
    `${routes} AND node = 'a'`,
    `${routes} AND EXISTS (SELECT 1 FROM json_each(tags) WHERE value = 'v1')`,
    "SELECT node, id FROM catalog_health LEFT JOIN catalog_distances USING (node) WHERE service = 'web' AND state <> 'critical' ORDER BY region_rank NULLS LAST, node, id",
    "SELECT service, count(*), sum(state = 'passing') FROM catalog_health GROUP BY service",
    "SELECT service, state, count(*) FROM catalog_health GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2",
    "SELECT DISTINCT service FROM catalog_health WHERE state = 'passing'",
    "SELECT name, (SELECT count(*) FROM catalog_health h WHERE h.node = n.name AND state = 'critical') FROM catalog_nodes n",
    "SELECT i.id, c.status FROM catalog_instances i JOIN catalog_checks c ON c.node = i.node AND c.instance = i.id WHERE i.service = 'web'",
    "SELECT n.name, i.id, c.status FROM catalog_nodes n LEFT JOIN catalog_instances i ON i.node = n.name LEFT JOIN catalog_checks c ON c.node = i.node AND c.instance IN (i.id, '')",
    "SELECT service, status, count(*) FROM catalog_instances i JOIN catalog_checks c ON c.node = i.node AND c.instance = i.id GROUP BY 1, 2",
    "SELECT status, count(*) FROM catalog_checks GROUP BY status",
    "SELECT * FROM catalog_members WHERE state = 'silent'",
  ],
  inFull: {
    [`${routes} AND service = 'web' ORDER BY node, id LIMIT 1`]: "LIMIT",
    "SELECT count(*) FROM catalog_health WHERE service = 'db' AND state = 'passing'":
      "an aggregate without GROUP BY",
  },
  tables: {
    catalog_nodes: {
      key: ["name"],
      columns: { name: nodes, address: ["x", "y"], region: ["r"], member: [...nodes, null] },
    },
    catalog_instances: {
      key: ["node", "id"],
      columns: {
        node: nodes,
        id: ["1", "2", "3"],
        service: ["web", "web", "db", "dns"],
        tags: ["[]", '["v1"]'],
        address: ["", "z"],
      },
    },
    catalog_checks: {
      key: ["node", "id"],
      columns: {
        node: nodes,
        id: ["c", "d", "e"],
        instance: ["", "1", "2", "3"],
        type: ["http", "maintenance"],
        status: ["passing", "passing", "warning", "critical"],
      },
    },
    catalog_members: {
      key: ["addr"],
      columns: { addr: nodes, name: nodes, state: ["alive", "alive", "silent", "silent", "down"] },
      isLocal: true,
    },
    catalog_distances: {
      key: ["node"],
      columns: { node: nodes, region: ["r"], region_rank: [0, 1, 2] },
      isLocal: true,
    },
  },
  overlaid: ["catalog_nodes", "catalog_instances", "catalog_checks", "catalog_members"],
  views: new Map([["catalog_health", overlaidHealthView]]),
};

const ids = [1, 2, 3, 4];
const references = [...ids, null];

export const shopCase: KeyedCase = {
  schema: [
    "CREATE TABLE users (id INTEGER PRIMARY KEY, boss INT, name TEXT COLLATE NOCASE, kind TEXT)",
    "CREATE TABLE orders (id INTEGER PRIMARY KEY, user INT, code TEXT, name TEXT, total INT)",
    "CREATE INDEX orders_user ON orders (user)",
    "CREATE TABLE items (ord INT NOT NULL, n INT NOT NULL, price, PRIMARY KEY (ord, n))",
    "CREATE TABLE seen /* patina: local */ (name TEXT COLLATE NOCASE PRIMARY KEY, user INT)",
    "CREATE VIEW spent (who, amount) AS SELECT user, sum(total) FROM orders GROUP BY user",
    "CREATE VIEW lines AS SELECT o.*, n, price + 1 FROM orders o LEFT JOIN items ON ord = o.id",
    "CREATE VIEW named AS SELECT lines.*, u.name FROM lines LEFT JOIN users u ON u.id = user",
  ],
  byKey: [
    "SELECT * FROM users u LEFT JOIN orders o ON o.user = u.id",
    "SELECT u.id FROM users u LEFT JOIN orders o ON o.user = u.id AND total > 1 WHERE o.id IS NULL",
    "SELECT u.id, price FROM users u LEFT JOIN orders o ON user = u.id LEFT JOIN items ON ord = o.id WHERE u.id = 2",
    "SELECT u.id, price FROM users u JOIN orders o ON user = u.id JOIN items ON ord = o.id WHERE u.id = 2",
    "SELECT a.id, b.name, c.name FROM users a LEFT JOIN users b ON b.id = a.boss LEFT JOIN users c ON c.id = b.boss",
    "SELECT o.id, u.id FROM orders o LEFT JOIN users u ON u.name = o.name",
    "SELECT u.id, o.id FROM users u LEFT JOIN orders o ON o.code = u.id",
    "SELECT * FROM users LEFT JOIN orders USING (id, name)",
    "SELECT * FROM users NATURAL LEFT JOIN seen",
    "SELECT * FROM seen LEFT JOIN users ON id = user",
    "SELECT * FROM named",
    "SELECT * FROM named JOIN items USING (n) WHERE user = 1",
    "SELECT * FROM spent ORDER BY amount DESC NULLS FIRST, who",
    "SELECT id, amount FROM users LEFT JOIN spent ON who = id",
    "SELECT id, amount FROM users JOIN spent ON who = id WHERE kind = 'x'",
    "SELECT u.id, count(o.id), max(price) FROM users u LEFT JOIN orders o ON user = u.id LEFT JOIN items ON ord = o.id GROUP BY u.id",
    "SELECT kind k, total % 2, count(*) FROM orders JOIN users ON users.id = user GROUP BY k, total % 2 HAVING count(*) < 3",
    "SELECT id FROM users u WHERE NOT EXISTS (SELECT 1 FROM orders o JOIN items ON ord = o.id WHERE user = u.id AND price > 1)",
    "SELECT id FROM users WHERE id IN (SELECT user FROM orders WHERE total > 1)",
    "SELECT id, (SELECT total FROM orders WHERE user = u.id ORDER BY id DESC LIMIT 1) AS last FROM users u ORDER BY last, id",
    "SELECT u.id, o.total FROM users u LEFT JOIN orders o ON o.id = (SELECT id FROM orders WHERE user = u.id ORDER BY total, id LIMIT 1)",
    "SELECT id, CASE WHEN kind = 'x' THEN (SELECT count(*) FROM orders WHERE user = boss) ELSE (SELECT count(*) FROM items WHERE ord = boss) END FROM users",
    "WITH big AS (SELECT * FROM orders WHERE total > 1) SELECT a.id, b.id FROM big a LEFT JOIN big b ON b.user = a.id",
    "SELECT id, (SELECT count(*) FROM (SELECT n FROM items WHERE ord = id UNION SELECT total FROM orders WHERE user = users.id)) FROM users",
  ],
  inFull: {
    "SELECT id FROM users WHERE id NOT IN (SELECT user FROM orders)": "reading orders",
    "SELECT id, (SELECT max(total) FROM orders) FROM users": "reading orders",
    "SELECT u.id, s.id FROM users u LEFT JOIN (SELECT * FROM orders ORDER BY id LIMIT 2) s ON user = u.id":
      "reading orders",
    "SELECT u.id, o.id FROM users u LEFT JOIN orders o ON user = u.id OR total = boss":
      "reading orders",
    "SELECT o.id, u.id FROM orders o LEFT JOIN users u ON u.id = o.code": "reading users",
    "SELECT u.id, o.id FROM users u LEFT JOIN orders o ON u.kind = 'x' AND u.id = u.boss":
      "reading orders",
    "SELECT count(*) FROM users GROUP BY name": "GROUP BY without a plain column",
    "SELECT id, (SELECT max(boss)) FROM users WHERE id = 1": "an aggregate of an outer",
    "SELECT id, count(*) OVER (PARTITION BY user) FROM orders WHERE total = 2": "a window function",
    "SELECT id FROM users ORDER BY name, id": "ORDER BY name",
    "SELECT id FROM users WHERE id = 1 UNION SELECT ord FROM items WHERE ord = 2": "UNION",
    "SELECT u.id, o.id FROM users u RIGHT JOIN orders o ON user = u.id": "RIGHT JOIN",
    "SELECT id FROM users WHERE kind LIKE name": "like() with a computed argument",
  },
  tables: {
    users: {
      key: ["id"],
      columns: { id: ids, boss: references, name: ["ann", "ANN", "bo", null], kind: ["x", "y"] },
    },
    orders: {
      key: ["id"],
      columns: {
        id: ids,
        user: references,
        code: ["1", "01", "2.0", "x"],
        name: ["Ann", "ann", "bo"],
        total: [1, 2, 3],
      },
    },
    items: { key: ["ord", "n"], columns: { ord: ids, n: [1, 2], price: [1, 2, null] } },
    seen: {
      key: ["name"],
      columns: { name: ["ann", "Ann", "bo", null], user: references },
      isLocal: true,
    },
  },
  overlaid: ["orders", "items"],
  views: new Map(),
};

function literal(value: Value): string {
  return typeof value === "string" ? `'${value}'` : JSON.stringify(value);
}

function drawRow(draw: Draw, { columns }: DrawnTable): Record<string, Value> {
  return Object.fromEntries(Object.entries(columns).map(([name, all]) => [name, draw.one(all)]));
}

function drawStatement(draw: Draw, name: string, table: DrawnTable): string {
  const [row, other] = [drawRow(draw, table), drawRow(draw, table)];
  const columns = Object.keys(row);
  const chosen = draw.chance(80) ? table.key : [draw.one(columns)];
  const where = chosen
    .map((column) => `${column} IS ${literal(row[column] ?? null)}`)
    .join(" AND ");
  const set = draw.one(columns);
  const values = Object.values(row).map(literal).join(", ");
  return draw.one([
    `INSERT OR IGNORE INTO ${name} (${columns.join(", ")}) VALUES (${values})`,
    `REPLACE INTO ${name} (${columns.join(", ")}) VALUES (${values})`,
    `UPDATE OR IGNORE ${name} SET ${set} = ${literal(other[set] ?? null)} WHERE ${where}`,
    `UPDATE OR REPLACE ${name} SET ${set} = ${literal(other[set] ?? null)} WHERE ${where}`,
    `DELETE FROM ${name} WHERE ${where}`,
  ]);
}

function drawOverlay(draw: Draw, { tables, overlaid, views }: KeyedCase): Overlay | null {
  const drawn = draw.some(overlaid, 40).map((name): OverlaidTable => {
    const table = tables[name] as DrawnTable;
    const rows = [drawRow(draw, table), drawRow(draw, table)];
    const hidden = rows.map((row) => table.key.map((column) => row[column] ?? null));
    return { name, keyColumns: table.key, hidden, rows: draw.some(rows, 70) };
  });
  return drawn.length === 0 ? null : { tables: drawn, views };
}

/** Follows all queries of the case through random steps. @throws Error if a client's rows are wrong. */
export async function exploreKeys(
  world: KeyedWorld,
  chosen: KeyedCase,
  draw: Draw,
  steps: number,
): Promise<void> {
  const write = (isElsewhere: boolean, count: number): void => {
    const tables = Object.entries(chosen.tables).filter(([, one]) => !isElsewhere || !one.isLocal);
    const statements = Array.from({ length: count }, () =>
      drawStatement(draw, ...draw.one(tables)),
    );
    world.write(statements, isElsewhere);
  };
  write(false, 80);
  for (const sql of chosen.byKey) await world.follow(sql);
  const partly = Object.keys(chosen.inFull);
  // Without readers, a query that is not keyed cannot see an overlay.
  const hasOverlays = draw.chance(50);
  for (const sql of hasOverlays ? [] : partly) await world.follow(sql);
  for (let step = 0; step < steps; step++) {
    const kind = draw.between(0, 9);
    if (step % 40 === 39) world.purge();
    else if (kind < 6) write(false, draw.between(1, 4));
    else if (kind < 8) write(true, draw.between(1, 4));
    else if (kind < 9 || !hasOverlays) world.merge();
    else world.overlay(drawOverlay(draw, chosen));
    if (draw.chance(70)) await world.check();
    else if (draw.chance(50)) await new Promise((resolve) => setImmediate(resolve));
  }
}
