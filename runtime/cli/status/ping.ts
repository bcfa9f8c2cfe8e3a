/** `patina ping`: requests `/livez` from the API of this host's node. The container image uses it as its health check. */
import { once } from "node:events";
import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import { runningConfigOf } from "../common/config-source.ts";
import { CliError, type ExitCode, exitCodes, systemReason } from "../common/exit-codes.ts";
import type { ConfigFlags } from "../common/options.ts";
import type { CommonFlags } from "../common/patina-command.ts";
import { urlOfNodeHere } from "../common/running-settings.ts";
import { localUrl } from "../common/served-url.ts";
import type { Terminal } from "../common/terminal.ts";

const waitMs = 8000;

/** @throws CliError (exit 1) for every failure, since container engines define no other code */
export async function pingCommand(
  flags: ConfigFlags & CommonFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  let url: string | null = null;
  try {
    const here = (flags.config ?? flags.set) === undefined ? urlOfNodeHere() : null;
    url = here ?? configuredUrl(flags);
    await askIfLive(url);
  } catch (error) {
    const what = url === null ? "cannot find the node" : `no node responds at ${url}`;
    throw new CliError(exitCodes.failure, `${what}: ${systemReason(error)}`);
  }
  terminal.print(
    flags.json === true ? JSON.stringify({ live: true, url }) : `the node responds at ${url}`,
  );
  return exitCodes.ok;
}

function configuredUrl(flags: ConfigFlags): string {
  const { api } = runningConfigOf(flags).config;
  return localUrl(api.addrs, api.tls !== null);
}

async function askIfLive(url: string): Promise<void> {
  // The certificate is for clients on other hosts, and seldom covers loopback. The request holds no secret.
  const options = { rejectUnauthorized: false, agent: false, timeout: waitMs };
  const request = (url.startsWith("https:") ? https : http).get(`${url}/livez`, options);
  request.on("timeout", () => request.destroy(new Error(`no answer within ${waitMs / 1000} s`)));
  const [response] = (await once(request, "response")) as [IncomingMessage];
  response.destroy();
  if (response.statusCode !== 200) throw new Error(`/livez has the status ${response.statusCode}`);
}
