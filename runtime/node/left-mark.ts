/**
 * Keeps a node from starting after `patina leave`, by a file beside its database, because supervisors restart whatever exits. To
 * bring the node back, the operator removes the file. There is no flag for that, since it would stay in the supervisor's command.
 */
import { existsSync } from "node:fs";
import type { Ruling } from "../../core/wire/decree-messages.ts";
import { ConfigError } from "../engine/config/config-error.ts";
import type { NodeConfig } from "../engine/config/node-config.ts";
import { checkedTls } from "../engine/config/tls-files.ts";
import { joinAgainHint } from "../engine/joining/messages.ts";
import { parseCertificate } from "../engine/security/certificate-info.ts";
import { exclusionMessages } from "../engine/security/rulings.ts";
import { hasVoidKey } from "../engine/security/void-keys.ts";
import { replaceFile } from "../engine/store/file/sync.ts";

function leftMarkOf(dbPath: string): string {
  return `${dbPath}-left`;
}

export function markLeft(dbPath: string): void {
  const text = `This node left its cluster at ${new Date().toISOString()}. Remove this file to let it join again.\n`;
  replaceFile(leftMarkOf(dbPath), text);
}

/** Why the node will not start; null unless it has left. */
export function whyLeft(dbPath: string): string | null {
  const mark = leftMarkOf(dbPath);
  if (!existsSync(mark)) return null;
  return `this node has left its cluster with patina leave; remove its service, or, to let it join again, remove ${mark}`;
}

/**
 * Refuses to start with a key that a leave has voided. Peers would refuse the node, so its rows would be stale. @throws
 * ConfigError
 */
export function refuseVoidKey({ name, gossip }: NodeConfig, decrees: readonly Ruling[]): void {
  if (gossip.tls === null || decrees.length === 0) return;
  if (!hasVoidKey(parseCertificate(checkedTls(gossip.tls).cert), decrees)) return;
  const remedy =
    gossip.autoRenew === true
      ? joinAgainHint(name)
      : "give it a new key and certificate with patina tls node";
  throw new ConfigError(`${exclusionMessages.left}; to make it a member again, ${remedy}`);
}

/** @throws ConfigError */
export function refuseIfLeft(dbPath: string): void {
  const why = whyLeft(dbPath);
  if (why !== null) throw new ConfigError(why);
}
