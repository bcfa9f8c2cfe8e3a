/** Makes the extra tables, rows and service instances with which a scenario's `application.sizes` enlarges the test data. */
import type { ApplicationSizes } from "../../../../sim/scenario/scenario.ts";

type Sizes = Partial<ApplicationSizes>;

const numbers = (count: number): string =>
  `(WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT ${count}) SELECT i FROM s)`;

const spareNames = (count: number): string[] =>
  Array.from({ length: count }, (_, n) => `spare_${n}`);

export function spareTables({ tables = 0 }: Sizes = {}): string[] {
  return spareNames(tables).map(
    (name) => `CREATE TABLE ${name} (id INTEGER NOT NULL PRIMARY KEY, note TEXT)`,
  );
}

/**
 * The items cost the same as the first, so that the judge of migrations checks each. Every spare table has a row and a
 * tombstone, so that a purge has work in it. Half of the instances are of one service, and the others of services of five.
 */
export function fillStatements(hosts: readonly string[], sizes: Sizes = {}): string[][] {
  const { rows = 0, tables = 0, instances = 0 } = sizes;
  const names = spareNames(tables);
  const host = `json_extract('${JSON.stringify(hosts)}', '$[' || (i % ${hosts.length}) || ']')`;
  const service = `iif(2 * i > ${instances}, 'pool', 'pool' || (i / 5))`;
  const inserts = [
    `INSERT INTO items (id, price) SELECT 'stock' || i, price FROM ${numbers(rows)}, items WHERE id = 'first'`,
    `INSERT INTO catalog_instances (node, id, service) SELECT ${host}, 'pool' || i, ${service} FROM ${numbers(instances)}`,
    ...names.map((name) => `INSERT INTO ${name} (id) VALUES (1), (2)`),
  ];
  const deletes = names.map((name) => `DELETE FROM ${name} WHERE id = 2`);
  return tables > 0 ? [inserts, deletes] : rows + instances > 0 ? [inserts] : [];
}
