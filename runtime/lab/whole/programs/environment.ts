/** The working folder and environment variables of a simulated program, by which it finds the node on its host. */
import type { WholeCluster } from "../hosts/cluster.ts";
import { ports, type WholeHost } from "../hosts/host.ts";

export const apiAddress = `127.0.0.1:${ports.api}`;

/** A program's working folder, on the disk of its host. */
export function folderOfProgram(name: string): string {
  return `/srv/${encodeURIComponent(name)}`;
}

/** The variables that Patina's commands, `pg` and Consul's clients read. Nothing comes from the real environment. */
export function environmentOf(
  { name, token }: WholeHost,
  { hosts }: WholeCluster,
): NodeJS.ProcessEnv {
  const password = token ?? "";
  return {
    HOME: "/root",
    HOSTNAME: name,
    PATINA_HOSTS: hosts.map((host) => host.name).join(),
    PATINA_API_ADDR: apiAddress,
    PATINA_TOKEN: password,
    PGHOST: "127.0.0.1",
    PGPORT: String(ports.postgres),
    PGUSER: "app",
    PGPASSWORD: password,
    PGDATABASE: "patina",
    DATABASE_URL: `postgres://app:${password}@127.0.0.1:${ports.postgres}/patina`,
    CONSUL_HTTP_ADDR: `127.0.0.1:${ports.consul}`,
    CONSUL_HTTP_TOKEN: password,
  };
}
