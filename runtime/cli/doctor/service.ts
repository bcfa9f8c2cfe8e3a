/** The checks of `patina doctor` for a node that runs as the systemd service. */
import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { serviceFolder } from "../../engine/config/load-config.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { parseEnvironmentFile } from "../setup/environment-file.ts";
import { delegationOf, resolverLink, resolverSettingsFile } from "../setup/resolver-delegation.ts";
import { CliError } from "../common/exit-codes.ts";
import { serviceEnvironmentFile } from "../common/service-files.ts";
import { finding } from "./checks.ts";
import type { Finding } from "./doctor.ts";

export async function* checkService(config: NodeConfig): AsyncGenerator<Finding> {
  if (dirname(config.db.path) !== serviceFolder) return;
  const ignored = whyEnvironmentIsIgnored();
  if (ignored !== null) yield finding("service", "problem", ignored);
  if (existsSync(resolverLink) && existsSync(resolverSettingsFile))
    yield await checkResolver(config);
}

function whyEnvironmentIsIgnored(): string | null {
  try {
    parseEnvironmentFile(readFileSync(serviceEnvironmentFile, "utf8"), serviceEnvironmentFile);
    return null;
  } catch (error) {
    // The file is optional, and only root may read it.
    return error instanceof CliError ? error.message : null;
  }
}

async function checkResolver(config: NodeConfig): Promise<Finding> {
  const delegation = await delegationOf(config);
  if (delegation?.settings === readFileSync(resolverSettingsFile, "utf8").trim())
    return finding("resolver", "ok", `the host asks the node for service.${delegation.domain}`);
  const what = "the host's resolver has another domain, datacenter or address than [catalog]";
  return finding("resolver", "problem", `${what}; run patina setup --resolver`);
}
