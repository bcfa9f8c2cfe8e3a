/** The catalog of a fleet of 800 hosts: its rows, and the live queries that read them. */
import { formatDuration } from "../../../runtime/cli/common/format.ts";
import { transact, valueOf } from "./api.ts";

const hostCount = 800;
const regionCount = 40;
const smallServiceSize = 10;
const watchedServiceCount = 100;
const instancesPerWrite = 1000;

/** With fewer, there would not be a hundred small services. */
export const minInstances = 2000;

/** Live queries whose rows each stand for one healthy instance, and begin with its id. */
export interface Queries {
  readonly sql: readonly string[];
  /** Whether one of the queries lists this instance while it is healthy. */
  covers(instance: number): boolean;
}

const routes = "SELECT id, service, address, port FROM catalog_health WHERE state <> 'critical'";

export const allRoutes: Queries = { sql: [routes], covers: () => true };

/** Corrosion follows neither views nor subqueries in FROM. Every instance has one check, so the rows are the same. */
export const allRoutesByJoins: Queries = {
  sql: [
    `SELECT i.id, i.service, n.address, i.port FROM catalog_instances AS i
     LEFT JOIN catalog_nodes AS n ON n.name = i.node
     LEFT JOIN catalog_checks AS c ON c.node = i.node AND c.instance = i.id
     WHERE c.status IS NOT 'critical'`,
  ],
  covers: () => true,
};

export const idOf = (instance: number): string => `i${instance}`;
const hostOf = (instance: number): string => `h${instance % hostCount}`;
const checkOf = (instance: number): string => `service:${idOf(instance)}`;

export function setHealth(api: string, instance: number, isHealthy: boolean): Promise<void> {
  const sql = "UPDATE catalog_checks SET status = ? WHERE node = ? AND id = ?";
  const status = isHealthy ? "passing" : "critical";
  return transact(api, [[sql, [status, hostOf(instance), checkOf(instance)]]]);
}

/** One service runs on every host, one has a twentieth of all instances, and the others have ten each. */
export class FleetCatalog {
  readonly instances: number;

  constructor(instances: number) {
    this.instances = instances;
  }

  /** The service that is written last. */
  get lastService(): string {
    return this.#serviceOf(this.instances - 1);
  }

  get smallServices(): Queries {
    const services = Array.from({ length: watchedServiceCount }, (_, i) =>
      this.#serviceOf(this.instances - 1 - i * smallServiceSize),
    );
    return {
      sql: services.map((service) => `${routes} AND service = '${service}'`),
      covers: (instance) => services.includes(this.#serviceOf(instance)),
    };
  }

  /** Writes all rows at one node, in place of the hosts that would register them. */
  async write(api: string): Promise<void> {
    const beganMs = performance.now();
    const hosts = range(0, hostCount).map((i) => [
      hostOf(i),
      `127.2.${Math.floor(i / 200)}.${(i % 200) + 1}`,
      `r${i % regionCount}`,
    ]);
    await transact(api, [insert("catalog_nodes", ["name", "address", "region"], hosts)]);
    for (let first = 0; first < this.instances; first += instancesPerWrite) {
      const batch = range(first, Math.min(first + instancesPerWrite, this.instances));
      await transact(api, [this.#insertInstances(batch), insertChecks(batch)]);
    }
    process.stderr.write(`  wrote the rows in ${formatDuration(performance.now() - beganMs)}\n`);
  }

  /** Whether all rows have reached a node. An instance is written together with its check. */
  async isAt(api: string): Promise<boolean> {
    const hosts = await valueOf(
      api,
      "SELECT count(*) FROM catalog_nodes WHERE name GLOB 'h[0-9]*'",
    );
    const checks = await valueOf(api, "SELECT count(*) FROM catalog_checks WHERE type = 'http'");
    return hosts === hostCount && checks === this.instances;
  }

  #insertInstances(batch: readonly number[]): unknown {
    const rows = batch.map((i) => {
      const port = 1000 + Math.floor(i / hostCount);
      return [hostOf(i), idOf(i), this.#serviceOf(i), '["v1"]', port];
    });
    return insert("catalog_instances", ["node", "id", "service", "tags", "port"], rows);
  }

  #serviceOf(instance: number): string {
    if (instance < hostCount) return "exporter";
    if (instance < hostCount + this.instances / 20) return "web";
    return `s${Math.floor((this.instances - 1 - instance) / smallServiceSize)}`;
  }
}

function insertChecks(batch: readonly number[]): unknown {
  const rows = batch.map((i) => [hostOf(i), checkOf(i), idOf(i), "check", "http", "passing"]);
  return insert("catalog_checks", ["node", "id", "instance", "name", "type", "status"], rows);
}

function insert(table: string, columns: readonly string[], rows: readonly unknown[]): unknown {
  const values = columns.map((_, i) => `value ->> ${i}`).join(", ");
  const sql = `INSERT INTO ${table} (${columns.join(", ")}) SELECT ${values} FROM json_each(?)`;
  return [sql, [JSON.stringify(rows)]];
}

function range(first: number, end: number): number[] {
  return Array.from({ length: end - first }, (_, i) => first + i);
}
