/** The nodes of `patina dev`. Their data and addresses are kept in one folder between runs. */
import { randomInt } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { storedObjects } from "../../../core/schema/schema-source.ts";
import type { PatinaClient } from "../../client/client.ts";
import { catalogIn, catalogNames, withoutCatalog } from "../../engine/catalog/schema.ts";
import { freePorts, isFree } from "../../lab/cluster/free-ports.ts";
import { LocalCluster } from "../../lab/cluster/local-cluster.ts";
import { NodeStartError } from "../../lab/cluster/node-process.ts";
import { runningPid } from "../../node/pid-file.ts";
import { CliError, exitCodes, systemReason, usageError } from "../common/exit-codes.ts";
import { devFolder } from "../common/project-files.ts";
import { storedSchema } from "../schema/stored-schema.ts";
import { listenerKeys, type NodeSettings, nodeSettings } from "./dev-listeners.ts";

interface Saved {
  readonly nodes: number;
  /** For each node, its gossip port and its API port. */
  readonly ports: readonly number[];
  /** For each node, a port for each of `listenerKeys`. Older releases have saved none. */
  readonly listenerPorts?: readonly number[];
  /** A random cluster id, so that another folder's nodes that have taken over a port cannot join this cluster. */
  readonly clusterId: number;
}

const savedFile = join(devFolder, "nodes.json");
const firstDatabase = join(devFolder, "n1.db");

/** A name that the service catalog needs, but that the project already uses in its schema file or its database. */
export function takenName(schema: string): string | undefined {
  // The node creates a missing file, and reports a damaged one.
  const stored = unlessThrown(() => storedObjects(storedSchema(firstDatabase)), []);
  if (catalogIn(stored).length > 0) return undefined;
  const own = [...stored, ...withoutCatalog(storedObjects([schema]))];
  return own.find(({ name }) => catalogNames().has(foldCase(name)))?.name;
}

/** Starts all nodes or none. @throws CliError */
export async function startNodes(wanted: {
  readonly nodes?: number;
  readonly port?: number;
  readonly use?: string;
  readonly set?: readonly string[];
  readonly hasCatalog: boolean;
}): Promise<{ cluster: LocalCluster; settings: NodeSettings[] }> {
  const pid = runningPid(firstDatabase);
  if (pid !== null)
    throw usageError(
      `patina dev is already running in this folder (its first node is process ${pid})`,
    );
  if (wanted.port !== undefined && !(await isFree(wanted.port)))
    throw usageError(`--port: cannot listen on port ${wanted.port}; is it in use?`);
  const saved = readSaved();
  const count = wanted.nodes ?? saved.nodes;
  const ports = [...saved.ports];
  const listenerPorts = [...(saved.listenerPorts ?? [])];
  const perNode = listenerKeys.length;
  for (const [list, length] of [
    [ports, 2 * count],
    [listenerPorts, perNode * count],
  ] as const) {
    for (let i = 0; i < length; i++) {
      const port = list[i];
      if (port === undefined || port === wanted.port || !(await isFree(port)))
        list[i] = await portBesides([...ports, ...listenerPorts, wanted.port]);
    }
  }
  if (wanted.port !== undefined) ports[1] = wanted.port;
  try {
    mkdirSync(devFolder, { recursive: true, mode: 0o700 });
    writeFileSync(join(devFolder, ".gitignore"), "*\n");
    writeFileSync(savedFile, JSON.stringify({ ...saved, nodes: count, ports, listenerPorts }));
  } catch (error) {
    throw usageError(`cannot write to ${devFolder}: ${systemReason(error)}`);
  }
  const cluster = await LocalCluster.create({
    dir: devFolder,
    nodes: Array.from({ length: count }, (_, i) => `n${i + 1}`),
    // The schema is applied to the cluster as a whole, so the nodes' own file stays empty.
    schema: "",
    plaintext: true,
    ports,
    settings: {
      "gossip.cluster_id": saved.clusterId,
      "catalog.enabled": wanted.hasCatalog,
      ...(wanted.use && { "db.merge_modules": [resolve(wanted.use)] }),
    },
  });
  const settings = cluster.plans.map(({ configFile }, i) =>
    nodeSettings(configFile, listenerPorts.slice(perNode * i), wanted.set ?? [], i === 0),
  );
  cluster.argsOf = (i) => settings[i]?.args ?? [];
  try {
    await cluster.startAll();
    return { cluster, settings };
  } catch (error) {
    await cluster.stopAll("SIGTERM");
    if (!(error instanceof NodeStartError)) throw error;
    throw new CliError(exitCodes.failure, `node ${error.node} did not start: ${error.message}`);
  }
}

/** A free port that is not in `taken`. The ports chosen for the other nodes are not bound yet, so they seem free too. */
async function portBesides(taken: readonly (number | undefined)[]): Promise<number> {
  const [port = 0] = await freePorts(1);
  return taken.includes(port) ? await portBesides(taken) : port;
}

function readSaved(): Saved {
  if (!existsSync(savedFile)) return { nodes: 1, ports: [], clusterId: randomInt(1, 2 ** 32) };
  try {
    return JSON.parse(readFileSync(savedFile, "utf8")) as Saved;
  } catch (error) {
    throw usageError(`cannot read ${savedFile}: ${systemReason(error)}; remove it`);
  }
}

/** Starts the voters, which locks need. Only the first node votes, since the next run may have fewer nodes. @throws PatinaError */
export async function startGroup(client: PatinaClient): Promise<void> {
  const { group } = await client.agreement();
  const voters = ["n1"];
  if (group === null || group.id === 0)
    await client.agreement({
      order: "init",
      voters,
      prefixes: ["locks/", "service/"],
      force: true,
    });
  // The folder was copied, or the node has another port.
  else if (group.state === null)
    await client.agreement({ order: "recover", voters, old_voters_are_gone: true, delay_ms: 0 });
}
