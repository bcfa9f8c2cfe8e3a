/** `node:dns` for a user's program on a simulated machine. By default, queries go to the Patina node on that machine. */
import { promisify } from "node:util";
import type { RecordType } from "dns-packet";
import { defaultServer, lookup, lookupAsync, query } from "../builtins/resolver.ts";
import { refusal } from "../kernel/errors.ts";
import { type Call, type Members, refusedFunction, refuseOthers, withCallback } from "./surface.ts";

const real = process.getBuiltinModule("node:dns");

/** For each record type that a Patina node serves, converts a record's data to the form that Node.js returns. */
const readers: Readonly<Record<string, Call>> = {
  A: (address: string) => address,
  AAAA: (address: string) => address,
  CNAME: (name: string) => name,
  NS: (name: string) => name,
  PTR: (name: string) => name,
  SRV: ({ target, port, priority, weight }: Members) => ({
    name: target,
    port,
    priority,
    weight,
    type: "SRV",
  }),
  TXT: (parts: Buffer[]) => parts.map(String),
};

const typesByMethod = {
  resolve4: "A",
  resolve6: "AAAA",
  resolveCname: "CNAME",
  resolveNs: "NS",
  resolvePtr: "PTR",
  resolveSrv: "SRV",
  resolveTxt: "TXT",
};

interface ResolverOptions {
  readonly timeout?: number;
}

/** The functions of one resolver of `node:dns/promises`. */
function resolverOf({ timeout = -1 }: ResolverOptions = {}): Record<string, Call> {
  let servers = [defaultServer];
  async function resolve(name: string, type = "A", { ttl = false } = {}): Promise<unknown[]> {
    const read = readers[type];
    if (read === undefined) throw refusal(`a DNS query of type ${type}`);
    let failure: unknown = new Error("no DNS server is set");
    for (const server of servers) {
      try {
        const records: Members[] = await query(
          server,
          name,
          type as RecordType,
          timeout > 0 ? timeout : undefined,
        );
        return records.map(({ data, ttl: seconds }) =>
          ttl ? { address: data, ttl: seconds } : read(data),
        );
      } catch (error) {
        failure = error;
        if (/^(ENOTFOUND|ENODATA)$/.test((error as Members)["code"])) break;
      }
    }
    throw failure;
  }
  const resolver: Record<string, Call> = {
    resolve,
    getServers: () => [...servers],
    setServers: (given: string[]) => void (servers = [...given]),
  };
  for (const [method, type] of Object.entries(typesByMethod))
    resolver[method] = (name: string, options?: object) => resolve(name, type, options);
  return resolver;
}

function withCallbacks(resolver: Record<string, Call>): Record<string, Call> {
  return Object.fromEntries(
    Object.entries(resolver).map(([name, call]) => [
      name,
      name.startsWith("resolve") ? withCallback(call) : call,
    ]),
  );
}

function resolverClass(adapt: (resolver: Record<string, Call>) => object): unknown {
  return function Resolver(this: Members, options?: ResolverOptions): void {
    Object.assign(this, adapt(resolverOf(options)));
    for (const name of ["cancel", "setLocalAddress", ...Object.keys(real.Resolver.prototype)])
      this[name] ??= refusedFunction(`dns.Resolver.${name}`);
  };
}

Object.assign(lookup, { [promisify.custom]: lookupAsync });

export function dnsModule(): Members {
  const resolver = resolverOf();
  // Machines have only IPv4 addresses, so there is nothing to order.
  const order = { getDefaultResultOrder: () => "verbatim", setDefaultResultOrder() {} };
  const promises = {
    ...resolver,
    ...order,
    lookup: lookupAsync,
    Resolver: resolverClass((own) => own),
  };
  return {
    ...withCallbacks(resolver),
    ...order,
    lookup,
    Resolver: resolverClass(withCallbacks),
    promises: refuseOthers(promises, real.promises, "dns/promises"),
  };
}
