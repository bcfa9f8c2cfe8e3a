/** `patina consul sync`: mirrors a Consul agent once a second, through a node's API. */
import { setTimeout as sleep } from "node:timers/promises";
import { createSecureContext } from "node:tls";
import { PatinaError } from "../../client/client.ts";
import { readText } from "../../engine/config/read-text.ts";
import {
  CliError,
  type ExitCode,
  exitCodes,
  systemReason,
  usageError,
} from "../common/exit-codes.ts";
import { configOf } from "../common/config-source.ts";
import { cliErrorOf, clientPerNode, type NodeFlags } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";
import { tokenReader } from "../common/token-file.ts";
import { AgentError, type AgentOptions, ConsulAgent } from "./consul-agent.ts";
import { ConsulSync, type Counts, NameInUseError } from "./consul-sync.ts";

export interface SyncFlags extends NodeFlags {
  readonly consulAddr?: string;
  readonly once?: true;
}

const pollEveryMs = 1000;
/** A failure that persists is reported again after this time. */
const repeatAfterMs = 60_000;

/** @throws CliError */
export async function syncCommand(flags: SyncFlags, terminal: Terminal): Promise<ExitCode> {
  const agent = new ConsulAgent(agentOptions(flags));
  const [client, other] = clientPerNode(flags);
  if (client === undefined || other !== undefined)
    throw usageError("--api-addr must name one node: the one on the agent's host");
  const stopped = new AbortController();
  const close = (): void => {
    stopped.abort();
    agent.close();
    client.close();
  };
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, close);
  const sync = new ConsulSync(agent, client);
  if (flags.once !== true) sync.startHeartbeats();
  const report = new Report(terminal, flags.json === true, agent.url);
  try {
    while (!stopped.signal.aborted) {
      try {
        report.succeeded(await sync.round());
      } catch (error) {
        if (stopped.signal.aborted) break;
        const failure = failureOf(error);
        // A wrong setup ends the command at its start. Later, everything is retried.
        const isSetup = error instanceof CliError || isRefusal(error);
        if (flags.once === true || (isSetup && !report.hasSucceeded)) throw failure;
        report.failed(failure.message);
      }
      if (flags.once === true) return exitCodes.ok;
      await sleep(pollEveryMs, null, { signal: stopped.signal }).catch(() => {});
    }
    return flags.once === true ? exitCodes.interrupted : exitCodes.ok;
  } finally {
    sync.close();
    close();
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof PatinaError && [400, 401, 403].includes(error.status);
}

/** Rethrows errors that are bugs. */
function failureOf(error: unknown): CliError {
  if (error instanceof CliError) return error;
  if (error instanceof AgentError) return new CliError(exitCodes.unreachable, error.message);
  if (error instanceof NameInUseError) return new CliError(exitCodes.failure, error.message);
  if (!(error instanceof PatinaError)) throw error;
  return cliErrorOf(error);
}

class Report {
  hasSucceeded = false;
  readonly #terminal: Terminal;
  readonly #isJson: boolean;
  readonly #url: string;
  #failure: { readonly message: string; readonly atMs: number } | null = null;

  constructor(terminal: Terminal, isJson: boolean, url: string) {
    this.#terminal = terminal;
    this.#isJson = isJson;
    this.#url = url;
  }

  succeeded(counts: Counts): void {
    const isFirst = !this.hasSucceeded || this.#failure !== null;
    this.hasSucceeded = true;
    this.#failure = null;
    const parts = Object.entries(counts).map(
      ([table, { written, deleted }]) => `${table}: ${written} written, ${deleted} deleted`,
    );
    if (parts.length === 0 && !isFirst) return;
    if (this.#isJson) return this.#terminal.print(JSON.stringify({ tables: counts, error: null }));
    if (isFirst) this.#terminal.talk(`in sync with Consul's agent at ${this.#url}`);
    if (parts.length > 0) this.#terminal.talk(parts.join("; "));
  }

  failed(message: string): void {
    const [last, atMs] = [this.#failure, performance.now()];
    if (last?.message === message && atMs - last.atMs < repeatAfterMs) return;
    this.#failure = { message, atMs };
    if (this.#isJson) this.#terminal.print(JSON.stringify({ tables: {}, error: message }));
    else this.#terminal.complain(`patina: ${message}; retrying`);
  }
}

/** @throws CliError */
function agentOptions(flags: SyncFlags): AgentOptions {
  const { consulAddr } = flags;
  if (consulAddr !== undefined && !isHostPort(consulAddr))
    throw usageError(`--consul-addr must be HOST:PORT, such as 127.0.0.1:8500, not ${consulAddr}`);
  const { settings } = configOf(flags);
  const setting = (name: string): string | null =>
    settings.find(({ key }) => key === `consul.client.${name}`)?.value as string | null;
  const pems = (["ca", "cert", "key"] as const).flatMap((part) => {
    const path = setting(`tls.${part}_file`);
    return path === null ? [] : [[part, readFile(`consul.client.tls.${part}_file`, path)] as const];
  });
  const tls = pems.length === 0 ? null : Object.fromEntries(pems);
  try {
    if (tls !== null) createSecureContext(tls);
  } catch (error) {
    throw new CliError(
      exitCodes.configuration,
      `consul.client.tls: invalid certificate or key: ${systemReason(error)}`,
    );
  }
  const address = consulAddr ?? setting("address") ?? `127.0.0.1:${tls === null ? 8500 : 8501}`;
  return { address, tls, token: consulToken() };
}

function isHostPort(text: string): boolean {
  return /^[^\s/?#@]+:\d+$/.test(text) && URL.canParse(`http://${text}`);
}

/** The file takes precedence. @throws CliError */
function consulToken(): AgentOptions["token"] {
  const { CONSUL_HTTP_TOKEN: given = "", CONSUL_HTTP_TOKEN_FILE: file = "" } = process.env;
  const token = (file === "" ? given : readFile("CONSUL_HTTP_TOKEN_FILE", file)).trim();
  if (/^[ -~]*$/.test(token))
    return file === "" ? () => token : tokenReader({ path: file, first: token });
  throw new CliError(exitCodes.configuration, "Consul's token must be one line of ASCII text");
}

function readFile(setting: string, path: string): string {
  try {
    return readText(path);
  } catch (error) {
    const why = `${setting}: could not read ${path}: ${systemReason(error)}`;
    throw new CliError(exitCodes.configuration, why);
  }
}
