/**
 * Started by `strange-sources.test.ts` in a network namespace of its own: two nodes that reach each other by
 * link-local addresses, and packets from port 0, which only a raw socket sends. Prints what came of it.
 */
import { execFileSync } from "node:child_process";
import type { Address } from "../../../core/base/ids.ts";
import { createTransport } from "../../../runtime/engine/transport/create-transport.ts";
import type { Transport, TransportKind } from "../../../runtime/engine/transport/transport.ts";
import { certificates, numbered, until } from "../../contract/transport-nodes.ts";

const tls = await certificates({ hosts: ["fe80::1", "fe80::2"] });

interface Node {
  readonly transport: Transport;
  readonly advertise: Address;
  readonly heard: string[];
  readonly rejected: string[];
}

async function node(kind: TransportKind, ip: string, port: number): Promise<Node> {
  const heard: string[] = [];
  const rejected: string[] = [];
  const advertise = `[${ip}%lo]:${port}` as Address;
  const transport = await createTransport({
    listen: `[::]:${port}`,
    advertise,
    clusterId: 7,
    tls,
    kind,
    events: {
      message: (from) => heard.push(from.address),
      unreachable: (_to, _channel, why) => rejected.push(why),
      rtt() {},
      datagramBytes() {},
      rejected: (_from, why) => rejected.push(why),
      fault: (_from, error) => rejected.push(`fault: ${String(error)}`),
    },
  });
  return { transport, advertise, heard, rejected };
}

/** A UDP packet with source port 0, by IPv4: 8 bytes of header and what a node takes for a handshake or a probe. */
const rawPacket = `
import socket, struct, sys
s = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP)
for body in (b"\\xc0" + b"\\x00" * 1199, b"\\x01patina" + b"\\x07" * 40, b"\\x40" + b"\\x05" * 60):
    s.sendto(struct.pack("!HHHH", 0, int(sys.argv[1]), 8 + len(body), 0) + body, ("127.0.0.1", 0))
`;

for (const [i, kind] of (["quic", "tcp"] as const).entries()) {
  const a = await node(kind, "fe80::1", 7001 + 10 * i);
  const b = await node(kind, "fe80::2", 7002 + 10 * i);
  b.transport.send(a.advertise, "gossip", true, numbered(1));
  await until(`${kind}: ${b.rejected.join()} ${a.rejected.join()}`, () => a.heard.length === 1);
  a.transport.send(b.advertise, "gossip", true, numbered(2));
  await until("an answer comes", () => b.heard.length === 1);
  if (kind === "quic") {
    execFileSync("python3", ["-c", rawPacket, "7001"]);
    await until("it is told", () => a.rejected.some((why) => why.includes("port 0")));
    b.transport.send(a.advertise, "gossip", true, numbered(3));
    await until("its peer is served", () => a.heard.length === 2);
  }
  console.log(JSON.stringify({ kind, heard: [...new Set([...a.heard, ...b.heard])] }));
  await Promise.all([a.transport.close(100), b.transport.close(100)]);
}
