/** A real PostgreSQL in a temporary folder, which lets the user `app` in without a password. */
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chownSync, globSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { vi } from "vitest";
import { findProgram } from "../../../support/needs.ts";

// Debian keeps the server's programs off the PATH.
const initdb = findProgram("initdb") ?? globSync("/usr/lib/postgresql/*/bin/initdb").sort().at(-1);

/** The folder of PostgreSQL's programs, or null if it is not installed. */
export const postgresPrograms = initdb === undefined ? null : dirname(realpathSync(initdb));

/** @returns a function that stops it. */
export async function startPostgres(cwd: string, port: number): Promise<() => Promise<unknown>> {
  const program = (name: string): string => join(postgresPrograms ?? "", name);
  // PostgreSQL refuses to run as root.
  const user = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : null;
  if (user !== null) chownSync(cwd, user.uid, user.gid);
  const setUp = "-N -A trust -U app -E UTF8 --no-locale .";
  await promisify(execFile)(program("initdb"), setUp.split(" "), { cwd, ...user });
  const address = `-h 127.0.0.1 -p ${port}`;
  const args = `-D . ${address} -c fsync=off -c timezone=UTC -c unix_socket_directories=`;
  const server = spawn(program("postgres"), args.split(" "), { cwd, ...user, stdio: "ignore" });
  const exited = once(server, "exit");
  const isReady = () => spawnSync(program("pg_isready"), address.split(" ")).status === 0;
  await vi.waitUntil(isReady, { timeout: 60_000 }).catch((error: unknown) => {
    server.kill("SIGKILL");
    throw error;
  });
  return () => {
    server.kill("SIGINT");
    return exited;
  };
}
