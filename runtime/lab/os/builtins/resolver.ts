/** A simulated machine's DNS resolver. It knows the names of all machines, and asks the local Patina node about any other name. */
import type { LookupAddress } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import dnsPacket, { type Answer, type RecordType } from "dns-packet";
import { requireFunction, systemError } from "../kernel/errors.ts";
import { localDelayUs } from "../kernel/connection.ts";
import { running } from "../kernel/thread.ts";
import { nextTick } from "../kernel/turns.ts";
import { splitCallback, UdpSocket } from "./dgram.ts";
import { listedAddress, unknownHost } from "./host-names.ts";
import { timers } from "./timers.ts";

export const defaultServer = "127.0.0.1:8600";

/** As in resolv.conf(5). */
const defaultTimeoutMs = 5000;
/** Large enough that no answer is truncated and needs TCP. */
const udpPayloadSize = 65_000;

/** Node.js's error code for each response code of DNS. */
const codes: Readonly<Record<string, string>> = {
  NOERROR: "ENODATA",
  NXDOMAIN: "ENOTFOUND",
  SERVFAIL: "ESERVFAIL",
  NOTIMP: "ENOTIMP",
  FORMERR: "EFORMERR",
};

function queryError(code: string, type: RecordType, hostname: string): Error {
  const syscall = `query${type.slice(0, 1)}${type.slice(1).toLowerCase()}`;
  return Object.assign(systemError(code, syscall, hostname), { hostname });
}

/** The records of one type that a server has for a name. Rejects as `dns.resolve` does. */
export function query(
  server: string,
  name: string,
  type: RecordType,
  timeoutMs: number = defaultTimeoutMs,
): Promise<Answer[]> {
  const [host = "", port = "53"] = server.split(":");
  const { machine } = running();
  return new Promise((resolve, reject) => {
    const socket = new UdpSocket();
    const end = (outcome: Answer[] | Error): void => {
      limit.close();
      socket.close();
      if (outcome instanceof Error) reject(outcome);
      else resolve(outcome);
    };
    // A closed port on the same machine answers at once, by ICMP.
    const isClosed = machine.resolve(host) === machine && !machine.udpPorts.has(Number(port));
    const limit = timers.setTimeout(
      () => end(queryError(isClosed ? "ECONNREFUSED" : "ETIMEOUT", type, name)),
      isClosed ? 1 : timeoutMs,
    );
    socket.on("error", end).once("message", (message: Buffer) => {
      const packet = dnsPacket.decode(message);
      const found = (packet.answers ?? []).filter((record) => record.type === type);
      const code = codes[String(Reflect.get(packet, "rcode"))] ?? "EREFUSED";
      end(found.length > 0 ? found : queryError(code, type, name));
    });
    const flags = dnsPacket.RECURSION_DESIRED;
    const additionals = [{ type: "OPT", name: ".", udpPayloadSize } as Answer];
    const questions = [{ name, type }];
    socket.send(
      dnsPacket.encode({ type: "query", id: 1, flags, questions, additionals }),
      port,
      host,
    );
  });
}

async function addressesOf(hostname: string): Promise<string[]> {
  const thread = running();
  await new Promise<void>((resolve) => thread.post(resolve, localDelayUs(thread.machine)));
  const listed = listedAddress(hostname);
  if (listed !== undefined) return [listed];
  if (!hostname.includes(".")) throw unknownHost(hostname, "getaddrinfo");
  try {
    const records = await query(defaultServer, hostname, "A");
    return records.map((record) => String(Reflect.get(record, "data")));
  } catch (error) {
    const isDenied = /^(ENOTFOUND|ENODATA)$/.test((error as NodeJS.ErrnoException).code ?? "");
    if (!isDenied && !/\.consul\.?$/.test(hostname)) throw unknownHost(hostname, "getaddrinfo");
    const code = isDenied ? "ENOTFOUND" : "EAI_AGAIN";
    throw Object.assign(systemError(code, "getaddrinfo", hostname), { hostname });
  }
}

export async function lookupAsync(
  hostname: string,
  options?: { readonly all?: boolean | undefined },
): Promise<LookupAddress | LookupAddress[]> {
  const all = (await addressesOf(hostname)).map((address) => ({ address, family: isIP(address) }));
  return options?.all === true ? all : (all[0] as LookupAddress);
}

export const lookup: LookupFunction = (hostname: string, ...args: unknown[]): void => {
  const [[options], callback] = splitCallback<(...results: unknown[]) => void>(args);
  requireFunction(callback);
  const answer = (...results: unknown[]): void => nextTick(() => callback?.(...results));
  lookupAsync(hostname, options as object).then(
    (found) =>
      Array.isArray(found) ? answer(null, found) : answer(null, found.address, found.family),
    answer,
  );
};
