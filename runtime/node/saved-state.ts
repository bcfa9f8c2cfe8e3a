/**
 * Checks that a node can read the state files beside its database. Each file is optional, so a node that could not read one would
 * start without it and then overwrite it. Files become unreadable when the node has once been run as root.
 */
import { closeSync, existsSync, openSync } from "node:fs";
import { ConfigError } from "../engine/config/config-error.ts";
import { pathOf } from "../engine/config/member-files.ts";

export function savedStateFiles(dbPath: string): string[] {
  return [
    ...["-peers", "-registrations"].map((suffix) => dbPath + suffix),
    ...(["contacts", "decrees", "schema", "restored"] as const).map((file) => pathOf(file, dbPath)),
  ];
}

/** Why the node will not start; null if this process can read all the files that exist. */
export function whyStateIsUnreadable(dbPath: string): string | null {
  const closed = savedStateFiles(dbPath).filter((path) => existsSync(path) && isClosed(path));
  if (closed.length === 0) return null;
  return `cannot read ${closed.join(", ")} (permission denied); use chown to give the files beside the database to the node's user`;
}

/** @throws ConfigError */
export function requireReadableState(dbPath: string): void {
  const why = whyStateIsUnreadable(dbPath);
  if (why !== null) throw new ConfigError(why);
}

function isClosed(path: string): boolean {
  try {
    closeSync(openSync(path, "r"));
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}
