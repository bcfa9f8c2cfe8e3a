/** Clusters of real nodes on loopback for tests: each node a process, in a folder that goes with the test. */
import Database from "better-sqlite3";
import { expect, onTestFinished } from "vitest";
import { type ClusterOptions, LocalCluster } from "../../runtime/lab/cluster/local-cluster.ts";
import { kvSchema } from "./kv-schema.ts";

export { kvSchema };

/** Waits until a transaction is running: another connection cannot get the database's write lock. */
export async function untilWriting(dbPath: string): Promise<void> {
  const db = new Database(dbPath, { timeout: 0 });
  const tryLock = (): unknown => {
    try {
      db.exec("BEGIN IMMEDIATE; ROLLBACK");
      return "free";
    } catch (error) {
      return (error as { code?: string }).code;
    }
  };
  try {
    await expect.poll(tryLock, { interval: 20 }).toBe("SQLITE_BUSY");
  } finally {
    db.close();
  }
}

/** By default three nodes with `kvSchema`; none is started. The folder, the nodes and the network end with the test. */
export async function plannedCluster(options: Partial<ClusterOptions> = {}): Promise<LocalCluster> {
  const { nodes = 3, schema = kvSchema, network } = options;
  // After the cluster's own end, which is registered later.
  if (network !== undefined) onTestFinished(() => network.close());
  // A node in a network namespace is asked from outside it.
  const settings = { ...(network && { "api.open": true }), ...options.settings };
  const cluster = await LocalCluster.create({ ...options, nodes, schema, settings });
  onTestFinished(() => cluster.dispose());
  return cluster;
}

/** All nodes are running and know each other. */
export async function startedCluster(options: Partial<ClusterOptions> = {}): Promise<LocalCluster> {
  const cluster = await plannedCluster(options);
  await cluster.startAll();
  await cluster.meet();
  return cluster;
}
