/** A minimal DNS client, with which the simulator's checks query the node on a simulated machine. */
import dnsPacket from "dns-packet";
import { UdpSocket } from "../../os/builtins/dgram.ts";
import { timers } from "../../os/builtins/timers.ts";
import type { Machine } from "../../os/kernel/machine.ts";

export interface DnsAnswer {
  /** Such as "NOERROR" or "NXDOMAIN"; "timeout" if no response came. */
  readonly code: string;
  /** The addresses of the A records, sorted. */
  readonly addresses: readonly string[];
}

const timeoutMs = 2000;

export function dig(machine: Machine, port: number, name: string): Promise<DnsAnswer> {
  return new Promise((resolve) => {
    const socket = new UdpSocket(machine);
    const end = (answer: DnsAnswer): void => {
      limit.close();
      socket.close();
      resolve(answer);
    };
    const limit = timers.setTimeout(() => end({ code: "timeout", addresses: [] }), timeoutMs);
    socket.once("message", (message: Buffer) => {
      const packet = dnsPacket.decode(message);
      const addresses = (packet.answers ?? []).flatMap((one) => (one.type === "A" ? one.data : []));
      end({ code: String(Reflect.get(packet, "rcode")), addresses: addresses.sort() });
    });
    const query = dnsPacket.encode({ type: "query", id: 1, questions: [{ name, type: "A" }] });
    socket.send(query, port, "127.0.0.1");
  });
}
