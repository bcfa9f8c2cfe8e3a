/**
 * A node that has left says so in a file beside its database, because supervisors start whatever exits. It takes no
 * flag to come back, since a flag would stay in the supervisor's command: the operator removes the file.
 */
import { existsSync } from "node:fs";
import { ConfigError } from "../engine/config/config-error.ts";
import { replaceFile } from "../engine/store/file/sync.ts";

function leftMarkOf(dbPath: string): string {
  return `${dbPath}-left`;
}

export function markLeft(dbPath: string): void {
  const text = `This node left its cluster at ${new Date().toISOString()}. Remove this file to let it start again.\n`;
  replaceFile(leftMarkOf(dbPath), text);
}

/** Why the node will not start; null unless it has left. */
export function whyLeft(dbPath: string): string | null {
  const mark = leftMarkOf(dbPath);
  if (!existsSync(mark)) return null;
  return `this node has left its cluster with patina leave; remove its service, or, to make it a member again, remove ${mark}`;
}

/** @throws ConfigError */
export function refuseIfLeft(dbPath: string): void {
  const why = whyLeft(dbPath);
  if (why !== null) throw new ConfigError(why);
}
