/** The checks of `patina doctor` that ask the running node. */
import { Connection, PatinaError } from "../../client/connection.ts";
import type { Status } from "../../client/wire/node-status.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { runningPid } from "../../node/pid-file.ts";
import { clockOff } from "../../engine/replication/thread/monitoring/clock-reports.ts";
import { sheddingMessage } from "../../engine/replication/thread/monitoring/load-reports.ts";
import { CliError } from "../common/exit-codes.ts";
import { finding } from "./checks.ts";
import type { Finding } from "./doctor.ts";
import { wayToNode } from "../common/find-node.ts";
import { strangerRemedy } from "../../engine/replication/thread/peers/other-cluster.ts";
import { transientStates } from "../../../core/life/readiness.ts";

const waitMs = 3000;
/** The last entry is the wording of release 0.2.0, which the node may still be running. */
const transient = [...Object.values(transientStates), "the node catches up"];

interface Health extends Pick<Status, "sequences" | "stalled_peers"> {
  readonly ready?: boolean;
  readonly why?: string;
  readonly clock_off_seconds?: number;
  readonly shedding?: boolean;
  readonly schema_differing_peers?: number;
  readonly counters?: Readonly<Record<string, number>>;
  readonly catalog_failure?: string;
  /** Why the request to a running node failed. */
  readonly unasked?: string;
}

/** Whether the running node is ready, and if not, why. */
export async function checkReady(config: NodeConfig): Promise<Finding[]> {
  if (runningPid(config.db.path) === null) return [];
  const { ready, why = "", unasked = "try patina status" } = await askNode(config, "/readyz");
  if (ready === undefined) return [finding("ready", "warning", `cannot read /readyz: ${unasked}`)];
  if (ready) return [finding("ready", "ok", "the node accepts requests")];
  const isTransient = transient.some((state) => why.startsWith(state));
  return [finding("ready", isTransient ? "warning" : "problem", why)];
}

/** Checks the clock. A running node compares it with its peers' stamps. */
export async function checkClock(config: NodeConfig): Promise<Finding[]> {
  const year = new Date().getUTCFullYear();
  if (year < 2024)
    return [finding("clock", "problem", `the system clock shows the year ${year}: set the clock`)];
  const { clock_off_seconds: off, unasked } = await askNode(config, "/livez");
  if (unasked !== undefined) return [notCompared("clock", unasked)];
  if (off !== undefined) return [finding("clock", "problem", clockOff(off))];
  return [
    finding("clock", "ok", `${new Date().toISOString()}; keep it synchronized with NTP or chrony`),
  ];
}

/** Returns no findings if no node is running, or all nodes have the same schema. */
export async function checkSchemas(config: NodeConfig): Promise<Finding[]> {
  const { schema_differing_peers: peers = 0, unasked } = await askNode(config, "/livez");
  if (unasked !== undefined) return [notCompared("schema", unasked)];
  if (peers === 0) return [];
  const who = peers === 1 ? "1 peer has" : `${peers} peers have`;
  const what =
    `${who} different tables or UNIQUE indexes from this node: see patina status for the ` +
    "differences";
  return [finding("schema", "warning", what)];
}

export async function checkCluster(config: NodeConfig): Promise<Finding[]> {
  const { other_cluster_refused: refused } = (await askNode(config, "/v1/status")).counters ?? {};
  const what = `this node and one of another cluster have refused each other (see the log); ${strangerRemedy}`;
  return refused === 1 ? [finding("cluster", "warning", what)] : [];
}

export async function checkLoad(config: NodeConfig): Promise<Finding[]> {
  const { shedding } = await askNode(config, "/livez");
  return shedding === true ? [finding("load", "warning", sheddingMessage)] : [];
}

export async function checkPaths(config: NodeConfig): Promise<Finding[]> {
  const { stalled_peers: peers = [] } = await askNode(config, "/v1/status");
  const advice = "check its load, and that the path to it carries UDP payloads of 1,200 bytes";
  return peers.map((peer) =>
    finding("peers", "problem", `${peer} answers pings but takes no data: ${advice}`),
  );
}

/** Returns no findings if no node is running, or its schema has no sequence. */
export async function checkSequences(config: NodeConfig): Promise<Finding[]> {
  const { counters = {}, sequences = [] } = await askNode(config, "/v1/status");
  const {
    sequence_reserve: left,
    sequence_reserve_low: low,
    sequence_voters_away: away,
  } = counters;
  if (left === undefined) return [];
  const name = sequences.find((one) => one.left === left)?.name;
  const what = `numbers left on this node: ${left}${name === undefined ? "" : `, for ${name}`}`;
  if (left > 0 && low === 0 && away === 0) return [finding("sequences", "ok", what)];
  const why =
    away === 0
      ? "the node has not joined its cluster, or the sequence needs a wider type"
      : `new ones may wait for members that are away: ${away}; start them, or run patina members forget`;
  return [finding("sequences", left === 0 ? "problem" : "warning", `${what}; ${why}`)];
}

function notCompared(check: string, why: string): Finding {
  return finding(check, "warning", `not compared with peers: ${why}`);
}

/** Returns an empty result if no node is running. */
export async function askNode(config: NodeConfig, path: string): Promise<Health> {
  let connection: Connection | null = null;
  try {
    connection = new Connection(wayToNode(config));
    const answer = await connection.send({
      method: "GET",
      path,
      signal: AbortSignal.timeout(waitMs),
    });
    let text = "";
    // Read the body regardless of the status: a node that is not ready answers with 503.
    for await (const part of answer.parts()) text += part;
    return (JSON.parse(text) as Health | null) ?? {};
  } catch (error) {
    if (runningPid(config.db.path) === null) return {};
    const isExpected = error instanceof PatinaError || error instanceof CliError;
    return { unasked: isExpected ? error.message : "the node does not respond; try patina status" };
  } finally {
    connection?.close();
  }
}
