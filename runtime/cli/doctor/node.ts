/** Asks the running node for its list of problems, on behalf of `patina doctor`. */
import { Connection, PatinaError } from "../../client/connection.ts";
import type { Problem, Status } from "../../client/wire/node-status.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { vitalProblems } from "../../node/problems/host.ts";
import { CliError } from "../common/exit-codes.ts";
import { wayToNode } from "../common/find-node.ts";
import { finding, findingOf } from "./checks.ts";
import type { Finding } from "./doctor.ts";

/** The node may wait three seconds for the voters. */
const waitMs = 6000;

/** The answers of `/readyz` and `/livez`. */
interface Health {
  readonly why?: string;
  readonly clock_off_seconds?: number;
  readonly shedding?: boolean;
  readonly schema_differing_peers?: number;
  readonly catalog_failure?: string;
}

export interface NodeReport {
  readonly findings: readonly Finding[];
  /** The node's counters; empty if it did not report them. */
  readonly counters: Status["counters"];
}

export async function checkNode(config: NodeConfig, token?: string): Promise<NodeReport> {
  let connection: Connection | null = null;
  try {
    connection = new Connection({ ...wayToNode(config), ...(token && { token }) });
    const status = await get<Partial<Status>>(connection, "/v1/status");
    const problems = status.problems ?? (await problemsOfHealth(connection));
    const findings = problems.map(findingOf);
    const passed = [...passedChecks(status)].filter(
      ({ check }) => !findings.some((one) => one.check === check),
    );
    const { counters = {} } = status;
    if (status.problems !== undefined) return { findings: [...passed, ...findings], counters };
    const partial =
      "the node does not list all of its problems: set PATINA_TOKEN to one of its API tokens";
    return { findings: [...passed, ...findings, finding("node", "warning", partial)], counters };
  } catch (error) {
    const isExpected = error instanceof PatinaError || error instanceof CliError;
    const why = isExpected ? error.message : "it does not respond; see its log";
    const what = `could not ask the node for its problems: ${why}`;
    return { findings: [finding("ready", "warning", what)], counters: {} };
  } finally {
    connection?.close();
  }
}

/** What to print for the checks under which the node lists nothing. */
function* passedChecks({
  problems,
  sequences = [],
  counters = {},
}: Partial<Status>): Generator<Finding> {
  yield finding("ready", "ok", "the node accepts requests");
  if (problems === undefined) return;
  const [lowest] = sequences.toSorted((a, b) => a.left - b.left);
  if (lowest !== undefined)
    yield finding(
      "sequences",
      "ok",
      `numbers left on this node: ${lowest.left}, for ${lowest.name}`,
    );
  if ("agreement_mirror_backlog" in counters)
    yield finding("agreement", "ok", "all voters follow a leader");
}

async function problemsOfHealth(connection: Connection): Promise<Problem[]> {
  const { why } = await get<Health>(connection, "/readyz");
  const live = await get<Health>(connection, "/livez");
  return vitalProblems({
    unready: why ?? null,
    clockOffSeconds: live.clock_off_seconds ?? null,
    sheds: live.shedding === true,
    schemaDifferingPeers: live.schema_differing_peers ?? 0,
    catalogFailure: live.catalog_failure ?? null,
  }).toArray();
}

/** Reads the body regardless of the status: a node that is not ready answers with 503. */
async function get<Body>(connection: Connection, path: string): Promise<Body> {
  const answer = await connection.send({
    method: "GET",
    path,
    signal: AbortSignal.timeout(waitMs),
  });
  let text = "";
  for await (const part of answer.parts()) text += part;
  return JSON.parse(text) as Body;
}
