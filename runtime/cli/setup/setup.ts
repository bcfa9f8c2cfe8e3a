/**
 * `patina setup`: runs the node as a systemd service. It founds or joins a cluster before the service starts, so that errors reach
 * the operator's terminal and the join token is stored nowhere. `packaging/host/service.sh` makes the changes to the system.
 */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ConfigErrors } from "../../engine/config/config-error.ts";
import {
  gatherConfig,
  type LoadedConfig,
  loadConfig,
  serviceFolder,
} from "../../engine/config/load-config.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { readTls } from "../../engine/config/tls-files.ts";
import { externalAddress } from "../../engine/joining/own-address.ts";
import { readCertificate } from "../../engine/security/certificate-info.ts";
import { runningPid } from "../../node/pid-file.ts";
import { asCliError, configOf, sourcesOf } from "../common/config-source.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import type { CommonFlags } from "../common/patina-command.ts";
import { orOfRunningNode } from "../common/running-settings.ts";
import { serviceEnvironmentFile as environmentFile } from "../common/service-files.ts";
import type { Terminal } from "../common/terminal.ts";
import { programVersion } from "../common/version.ts";
import { parseEnvironmentFile } from "./environment-file.ts";
import { prepare, type StartFlags } from "../agent/prepare.ts";
import { outputOf, servicePath, startUnit } from "./service-host.ts";
import { checkResolverHost, defaultDnsAddress, delegate } from "./system-resolver.ts";
import { takenFolderRemedies } from "../agent/taken-folder.ts";

const configFile = join(serviceFolder, "patina.toml");
const defaultDatabase = join(serviceFolder, "state.db");

interface SetupFlags extends StartFlags, CommonFlags {
  readonly resolver?: true;
}

/** Returns once the node is ready. A service that is already running is not restarted. @throws CliError */
export async function setupCommand(given: SetupFlags, terminal: Terminal): Promise<ExitCode> {
  const makesMember = given.init === true || given.join !== undefined;
  if (!makesMember) checkNodeExists(given);
  checkHost();
  if (given.resolver === true) checkResolverHost();
  useServiceEnvironment();
  const isMember = existsSync(configFile);
  const flags = makesMember && !isMember ? withDns(given) : given;
  let announce = (): void => {};
  if (makesMember) {
    if (isMember) refuseOtherSettings(flags);
    else checkNewNode(flags);
    mkdirSync(serviceFolder, { recursive: true, mode: 0o750 });
    const { loaded, started } = await prepare({ ...flags, dir: serviceFolder }, "setup", terminal);
    if (isMember) reportMembership(loaded.config, flags, terminal);
    const address = await externalAddress(loaded.config).catch(() => "ADDRESS");
    announce = () => started(address ?? loaded.config.gossip.addr);
  }
  terminal.talk("Waiting until the service is ready; journalctl -u patina shows its log.");
  startService();
  announce();
  if (flags.resolver === true) {
    const domain = await delegate(runningConfig());
    terminal.talk(`Programs on this host can look up NAME.service.${domain}.`);
  }
  terminal.print(
    flags.json === true
      ? JSON.stringify({ unit: "patina.service", folder: serviceFolder })
      : "The service patina is running, and starts at boot.",
  );
  return exitCodes.ok;
}

/** With `--resolver`, a new node serves DNS even if no address is set. */
function withDns(flags: SetupFlags): SetupFlags {
  if (flags.resolver !== true || serviceConfig(flags).catalog?.dns.addrs.length) return flags;
  return { ...flags, set: [...(flags.set ?? []), `catalog.dns_addr=${defaultDnsAddress}`] };
}

function checkNodeExists({ set, name, cluster, token, tokenFile, tokenUses }: StartFlags): void {
  if ((set ?? name ?? cluster ?? token ?? tokenFile ?? tokenUses) !== undefined)
    throw usageError(
      `these options need --init or --join; to change a node's settings, edit ${configFile}`,
    );
  const signs = [configFile, defaultDatabase, "/etc/patina/config.toml", environmentFile];
  // Other users may be unable to look into the folder. They are refused next.
  if (process.getuid?.() === 0 && !signs.some((path) => existsSync(path)))
    throw usageError(
      "this host has no node yet: add --init to found a cluster, or --join ADDRESS to join one",
    );
}

function checkHost(): void {
  if (!existsSync("/run/systemd/system"))
    throw usageError(
      "this host does not run systemd; start the node with patina agent, which takes the same options",
    );
  if (process.getuid?.() !== 0) throw usageError("only root can set up the service; use sudo");
  if (outputOf("patina", "--version") !== programVersion())
    throw usageError(
      `the service would not find a working Patina ${programVersion()} first in ${servicePath}; install the Debian package or the archive`,
    );
  const pid = runningPid(defaultDatabase);
  if (pid !== null && pid !== servicePid())
    throw usageError(
      `a node that was started by hand (process ${pid}) uses ${serviceFolder}; stop it first`,
    );
}

/** The node's files must be written for the settings that the service will have. */
function useServiceEnvironment(): void {
  const text = existsSync(environmentFile) ? readFileSync(environmentFile, "utf8") : "";
  const ofService = parseEnvironmentFile(text, environmentFile);
  for (const [name, value] of Object.entries(process.env)) {
    if (name.startsWith("PATINA__") && value !== ofService.get(name))
      throw usageError(
        `the service would not see ${name}; unset it, and use --set or ${environmentFile}`,
      );
  }
  for (const [name, value] of ofService) {
    if (name.startsWith("PATINA_")) process.env[name] ??= value;
  }
}

/** The same command may be repeated, but only its first run writes the configuration. */
function refuseOtherSettings({ set = [] }: StartFlags): void {
  const stored = new Map(
    configOf({ config: configFile }).settings.map(({ key, value }) => [key, value]),
  );
  for (const { key, value } of configOf({ config: configFile, set }).settings) {
    // Joining adds further bootstrap nodes.
    if (key !== "gossip.bootstrap" && !isDeepStrictEqual(value, stored.get(key)))
      throw usageError(
        `this host already has a node; to change ${key}, edit ${configFile} and restart the service`,
      );
  }
}

/** Says that the host is already a member, so that the operator does not think that this run has founded or joined a cluster. */
function reportMembership({ gossip }: NodeConfig, flags: StartFlags, terminal: Terminal): void {
  if (gossip.tls === null) return;
  const { name, cluster } = readCertificate(readTls(gossip.tls).cert);
  const membership = `already the member ${name} of the cluster ${cluster}`;
  if (cluster !== (flags.cluster ?? cluster))
    throw usageError(`this host is ${membership}; ${takenFolderRemedies.setup}`);
  terminal.talk(`This host is ${membership}. To add a host, use patina join-token create.`);
}

function checkNewNode(flags: StartFlags): void {
  // The readiness of a service that is already running would be mistaken for the new node's.
  if (servicePid() !== null)
    throw usageError(
      `the service is already running, without ${configFile}; ${takenFolderRemedies.setup}`,
    );
  checkDatabasePath(flags);
}

/** The database must be in the service's folder, because the systemd unit lets the node write nowhere else. */
function checkDatabasePath(flags: StartFlags): void {
  if (dirname(serviceConfig(flags).db.path) !== serviceFolder)
    throw usageError(
      `the service keeps its database in ${serviceFolder}; remove db.path, and mount any other disk there`,
    );
}

/** Most errors are reported later, when the settings that founding or joining adds are known. */
function serviceConfig(flags: StartFlags): NodeConfig {
  try {
    return gatherConfig({ ...sourcesOf(flags), cwd: serviceFolder }, new ConfigErrors()).config;
  } catch (error) {
    throw asCliError(error);
  }
}

/** The settings of the running service, with its `PATINA_ARGS`. */
function runningConfig(): LoadedConfig {
  const own = { file: null, set: [], env: {}, cwd: serviceFolder };
  try {
    return loadConfig(orOfRunningNode(own));
  } catch (error) {
    throw asCliError(error);
  }
}

function startService(): void {
  const log = startUnit("patina", ["configure", "start"]);
  if (log !== null)
    throw new CliError(
      exitCodes.failure,
      `the service did not start; correct the cause, and run patina setup${log}`,
    );
}

function servicePid(): number | null {
  return Number(outputOf("systemctl", "show", "--value", "-p", "MainPID", "patina")) || null;
}
