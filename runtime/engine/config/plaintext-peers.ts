/**
 * Decides whether a node admits peers without TLS. A peer may read and write all rows, and without certificates any user of the
 * host can start one. So a node whose clients need API tokens has no such peers, unless `gossip.plaintext` allows them.
 */
import type { NodeConfig } from "./node-config.ts";

/** The reason for refusing a connection, which both nodes log. */
export const plaintextRefusal =
  "a node with API tokens needs certificates to have peers, or gossip.plaintext = true";

export function admitsPeers(
  { tls, plaintext }: Pick<NodeConfig["gossip"], "tls" | "plaintext">,
  isApiOpen: boolean,
): boolean {
  return tls !== null || plaintext !== false || isApiOpen;
}
