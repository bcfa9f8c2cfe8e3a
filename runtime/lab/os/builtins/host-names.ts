/** What a name or an address means on a simulated machine. */
import { isIP } from "node:net";
import { refusal, systemError } from "../kernel/errors.ts";
import { isLocal } from "../kernel/machine.ts";
import { running } from "../kernel/thread.ts";

/** Whether a user's program is running. To a node, the real network is merely silent. */
export function isUsers(): boolean {
  return running().loop !== null;
}

/** As from `/etc/hosts`, which lists all simulated machines. */
export function listedAddress(host: string): string | undefined {
  if (isIP(host) !== 0) return host;
  return isLocal(host) ? "127.0.0.1" : running().machine.resolve(host)?.ip;
}

/** The error for a name or an address that no machine has. A host that has yet to join is no reason for a refusal. */
export function unknownHost(host: string, syscall: string): NodeJS.ErrnoException {
  if (host.startsWith("10.0.")) return systemError("EHOSTUNREACH", syscall, host);
  if (!/[.:]/.test(host))
    return Object.assign(systemError("ENOTFOUND", "getaddrinfo", host), { hostname: host });
  return refusal(`the real network (${host})`, "run that service as a program on one of the hosts");
}
