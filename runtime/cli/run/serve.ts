/** `patina run --peers`: runs one node of a user's protocol module in this process, until it is stopped. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { address } from "../../../core/base/ids.ts";
import type { SimModule } from "../../../sim/module/api.ts";
import type { ProtocolRun } from "../../../sim/protocol/process.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { escapeForTerminal } from "../../engine/observe/terminal-escape.ts";
import {
  type HostPort,
  isLoopback,
  isUnspecified,
  parseHostPort,
} from "../../engine/transport/address.ts";
import { RealNode, type RealNodeOptions } from "../../lab/real/real-node.ts";
import type { Report } from "../../lab/real/reports.ts";
import {
  CliError,
  type ExitCode,
  exitCodes,
  orUsageError,
  usageError,
} from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import type { RunFlags } from "./command.ts";
import { diskIn } from "./process-link.ts";
import { recordOptionsOf, repeatLine, setupOf } from "./record-options.ts";
import { RequestServer } from "./request-server.ts";

export async function serve(
  module: SimModule,
  scenario: Scenario,
  flags: RunFlags,
  terminal: Terminal,
  stopped: Promise<void>,
): Promise<ExitCode> {
  const http = flags.http === undefined ? null : hostPortOf("--http", flags.http);
  const token = process.env["PATINA_TOKEN"] || null;
  if (http !== null && token === null && !isLoopback(http.host))
    throw usageError("--http beyond loopback needs a token: set PATINA_TOKEN");
  const options = optionsOf(flags, scenario);
  const { n, peers, seed, file } = options;
  const setup = setupOf(flags, module, scenario, seed);
  const record = recordOptionsOf(flags, setup, () => dirname(file));
  const failure = Promise.withResolvers<string>();
  let node: RealNode | undefined;
  const server = new RequestServer({ n, token, needsOp: module.workload !== undefined }, (order) =>
    node?.order(order),
  );
  const take = (report: Report): void => {
    if (report.type === "failed") failure.resolve(report.text);
    else if (report.type === "note") terminal.talk(escapeForTerminal(report.text));
    else server.take(report);
  };
  try {
    node = new RealNode(
      module.protocol as ProtocolRun["make"],
      { ...options, record },
      (_atMs, reports) => reports.forEach(take),
    );
    await node.listen();
    node.order({
      type: "start",
      bootstrap: (scenario.seeds ?? [...peers.keys()]).filter((peer) => peer !== n),
    });
    if (http !== null) await server.listen(http);
    terminal.talk(
      `node ${n} runs at ${peers[n]}${http === null ? "" : `, and takes requests at http://${flags.http}/request`}`,
    );
    const text = await Promise.race([stopped, failure.promise]);
    if (typeof text !== "string") return exitCodes.ok;
    throw new Error(record === null ? text : `${text}; repeat with: ${repeatLine(record.dir)}`);
  } catch (error) {
    throw new CliError(exitCodes.failure, (error as Error).message);
  } finally {
    server.close();
    await node?.close();
  }
}

function optionsOf(
  { peers = [], node: n, dir, listen, tls, seed }: RunFlags,
  scenario: Scenario,
): Omit<RealNodeOptions, "record"> {
  const hosts = peers.map((peer) => hostPortOf("--peers", peer).host);
  if (new Set(peers).size < peers.length || hosts.some(isUnspecified))
    throw usageError("--peers must list each node once, by an address that the others can dial");
  if (listen !== undefined) hosts.push(hostPortOf("--listen", listen).host);
  if (n === undefined || n >= peers.length)
    throw usageError(
      `--peers needs --node with this node's place in the list, from 0 to ${peers.length - 1}`,
    );
  if (dir === undefined) throw usageError("--peers needs --dir, the folder for this node's disk");
  if (tls === undefined && !hosts.every(isLoopback))
    throw usageError("addresses beyond loopback need --tls; make certificates with patina tls");
  const read = (name: string): string =>
    orUsageError(`--tls: cannot read ${name} in ${tls}`, () =>
      readFileSync(join(tls ?? "", name), "utf8"),
    );
  return {
    n,
    peers: peers.map(address),
    listen,
    scenario,
    seed: seed ?? scenario.seed ?? "",
    tls:
      tls === undefined
        ? null
        : { ca: read("ca.pem"), cert: read(`n${n}.pem`), key: read(`n${n}.key`) },
    file: diskIn(dir, n),
  };
}

function hostPortOf(flag: string, text: string): HostPort {
  const parsed = parseHostPort(text);
  if (parsed === null || parsed.port === 0) throw usageError(`${flag}: "${text}" is not HOST:PORT`);
  return parsed;
}
