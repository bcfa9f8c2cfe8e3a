/** Resolves host names and addresses on a simulated machine, and makes the errors for unknown ones. */
import { isIP } from "node:net";
import { refusal, systemError } from "../kernel/errors.ts";
import { isLocal } from "../kernel/machine.ts";
import { running } from "../kernel/thread.ts";

/** Whether the caller is a user's program, which gets an error for a real address. A Patina node just gets no answer. */
export function isUsers(): boolean {
  return running().loop !== null;
}

/** Looks a host up as if in an `/etc/hosts` that lists all simulated machines. */
export function listedAddress(host: string): string | undefined {
  if (isIP(host) !== 0) return host;
  return isLocal(host) ? "127.0.0.1" : running().machine.resolve(host)?.ip;
}

/** The error for an unknown host. One that may be a simulated host that has yet to join gets an ordinary network error. */
export function unknownHost(host: string, syscall: string): NodeJS.ErrnoException {
  if (host.startsWith("10.0.")) return systemError("EHOSTUNREACH", syscall, host);
  if (!/[.:]/.test(host))
    return Object.assign(systemError("ENOTFOUND", "getaddrinfo", host), { hostname: host });
  return refusal(`the real network (${host})`, "run that service as a program on one of the hosts");
}
