/** Finds the CA under which a node issues certificates. When the CA is replaced, each issuer renames its key to `*.former`. */
import { existsSync } from "node:fs";
import type { NodeConfig } from "../config/node-config.ts";
import { readAuthority } from "../config/tls-files.ts";
import type { Authority } from "../security/authority.ts";

export function formerKeyFileOf(keyFile: string): string {
  return `${keyFile}.former`;
}

/** An issuer that has only a former key is an ordinary member until it gets the new one. */
export function isIssuing({ issuer }: NodeConfig): boolean {
  if (!issuer) return false;
  return existsSync(issuer.keyFile) || !existsSync(formerKeyFileOf(issuer.keyFile));
}

/** Null if the node is no issuer. @throws ConfigError */
export function ownAuthority(config: NodeConfig): Authority | null {
  const { issuer, gossip } = config;
  return issuer && gossip.tls && isIssuing(config)
    ? readAuthority(gossip.tls, issuer.keyFile)
    : null;
}
