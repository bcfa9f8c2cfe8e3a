/** `patina services register`, `deregister`, `maintenance` and `heartbeat`. */
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { readText } from "../../engine/config/read-text.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import {
  CliError,
  type ExitCode,
  exitCodes,
  orUsageError,
  usageError,
} from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";

const probes = ["http", "tcp", "grpc"] as const;
const textOptions = ["name", "id", "address", "ttl", "interval", "timeout", ...probes] as const;

export interface RegisterFlags
  extends NodeFlags,
    Readonly<Partial<Record<(typeof textOptions)[number], string>>> {
  readonly port?: number;
  readonly tag?: readonly string[];
  readonly meta?: readonly string[];
}

/** @throws CliError */
export async function registerCommand(
  files: readonly string[],
  flags: RegisterFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  if (files.length === 0)
    return await changeCommand("register", { service: serviceOf(flags) }, flags, terminal);
  const option = [...textOptions, "port", "tag", "meta"].find((name) => name in flags);
  if (option !== undefined)
    throw usageError(
      `--${option} cannot be used with definition files; to name a service, use --name`,
    );
  const read = (name: string): object =>
    orUsageError(`cannot read ${name}`, () => ({ name, text: readText(name) }));
  return await changeCommand("register", { files: files.map(read) }, flags, terminal);
}

/** Consul's definition of the service. The node checks the values. */
function serviceOf(flags: RegisterFlags): object {
  const { name, id, address, port, tag: tags, ttl, interval, timeout } = flags;
  if (name === undefined) throw usageError("give definition files, or --name");
  const meta = (flags.meta ?? []).map((pair) => {
    const at = pair.indexOf("=");
    if (at < 1) throw usageError(`--meta ${pair}: write KEY=VALUE`);
    return [pair.slice(0, at), pair.slice(at + 1)];
  });
  const checks: object[] = probes
    .filter((kind) => kind in flags)
    .map((kind) => ({ [kind]: flags[kind], interval: interval ?? "10s", timeout }));
  if (checks.length === 0 && (interval ?? timeout) !== undefined)
    throw usageError("--interval and --timeout need --http, --tcp or --grpc");
  if (ttl === "") throw usageError("--ttl: write a time, such as 30s");
  if (ttl !== undefined) checks.push({ ttl });
  return { name, id, address, port, tags, meta: Object.fromEntries(meta), checks };
}

/** @throws CliError */
export async function changeCommand(
  action: Parameters<PatinaClient["changeServices"]>[0],
  body: object,
  flags: NodeFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const changes = await withNode(flags, (client) =>
    client.changeServices(action, body).catch((error: unknown) => {
      if (!(error instanceof PatinaError) || error.code !== "bad_parameter") throw error;
      throw new CliError(
        "files" in body ? exitCodes.configuration : exitCodes.usage,
        error.message,
      );
    }),
  );
  if (flags.json === true) terminal.print(JSON.stringify({ changes }));
  else for (const change of changes) terminal.print(shownLine(change));
  return exitCodes.ok;
}
