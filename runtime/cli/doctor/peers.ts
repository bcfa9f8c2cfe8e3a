/** The `patina doctor` check of the network path to the bootstrap nodes. */
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect } from "node:net";
import { address } from "../../../core/base/ids.ts";
import { resolveBootstrap } from "../../engine/replication/thread/peers/bootstrap-watch.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { parseHostPort } from "../../engine/transport/address.ts";
import { decodeAnswer, encodeProbe } from "../../engine/transport/quic/path-probe.ts";
import { finding } from "./checks.ts";
import type { Finding } from "./doctor.ts";

/** The probe is sent several times, because a packet may be lost. */
const probesAtMs = [0, 150, 400] as const;
const probeBytes = 64;
const waitMs = 1000;
const nobody = "connection refused";
const silence = "no answer";

/** Why a peer is unreachable; null if it is reachable. */
type WhyNot = string | null;

/** Checks that each bootstrap name resolves, and that its node answers on the transport that this node would use. */
export async function checkPeers({ gossip }: NodeConfig): Promise<Finding[]> {
  if (gossip.bootstrap.length === 0) {
    return [
      finding(
        "peers",
        "ok",
        "no gossip.bootstrap: the node starts alone and waits for others to join it",
      ),
    ];
  }
  const self = address(gossip.externalAddr ?? gossip.addr);
  const bootstrapNodes = await resolveBootstrap(gossip.bootstrap, self);
  const failed = bootstrapNodes.failed.map(({ name, why }) =>
    finding("peers", "problem", `could not resolve ${name}: ${why}`),
  );
  const found = [...new Set([...bootstrapNodes.found.values()].flat())];
  return [
    ...failed,
    ...(await Promise.all(found.map((bootstrapNode) => peerFinding(bootstrapNode, gossip)))),
  ];
}

async function peerFinding(
  bootstrapNode: string,
  { tls, transport }: NodeConfig["gossip"],
): Promise<Finding> {
  const place = parseHostPort(bootstrapNode);
  if (place === null) return finding("peers", "warning", `${bootstrapNode}: invalid address`);
  const tcp = (): Promise<WhyNot> => probeTcp(place.host, place.port);
  if (tls === null || transport === "tcp") {
    const why = await tcp();
    return why === null
      ? finding("peers", "ok", `${bootstrapNode}: reachable over TCP`)
      : finding("peers", "warning", `${bootstrapNode}: ${why}`);
  }
  const why = await probeUdp(place.host, place.port);
  if (why === null)
    return finding("peers", "ok", `${bootstrapNode}: reachable over UDP, in both directions`);
  const whyNoTcp = transport === "quic" ? why : await tcp();
  if (whyNoTcp === null) {
    const what = `reachable over TCP but not UDP (${why}): open the port for UDP; TCP is used until then`;
    return finding("peers", "warning", `${bootstrapNode}: ${what}`);
  }
  const both = why === whyNoTcp ? why : `UDP: ${why}; TCP: ${whyNoTcp}`;
  const remedy =
    both === nobody ? "" : "; check that the peer is running and that no firewall blocks the port";
  return finding("peers", "warning", `${bootstrapNode}: ${both}${remedy}`);
}

/** Uses a path probe (`path-probe.ts`), because a node answers those from any sender. */
function probeUdp(host: string, port: number): Promise<WhyNot> {
  return new Promise((resolve) => {
    const nonce = randomBytes(8);
    const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
    const timers: NodeJS.Timeout[] = [];
    const end = (why: WhyNot): void => {
      for (const timer of timers) clearTimeout(timer);
      socket.removeAllListeners();
      socket.on("error", () => {});
      socket.close();
      resolve(why);
    };
    socket.on("error", (error) => end(reasonOf(error)));
    socket.on("message", (packet) => {
      if (decodeAnswer(packet)?.nonce === nonce.toString("hex")) end(null);
    });
    socket.on("connect", () => {
      for (const ms of probesAtMs) {
        timers.push(setTimeout(() => socket.send(encodeProbe(nonce, probeBytes)), ms));
      }
      timers.push(setTimeout(() => end(silence), waitMs));
    });
    // Only a connected UDP socket receives the "port unreachable" error.
    socket.connect(port, host);
  });
}

export function probeTcp(host: string, port: number): Promise<WhyNot> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: waitMs });
    const end = (why: WhyNot): void => {
      socket.removeAllListeners();
      socket.on("error", () => {});
      socket.destroy();
      resolve(why);
    };
    socket.on("connect", () => end(null));
    socket.on("timeout", () => end(silence));
    socket.on("error", (error) => end(reasonOf(error)));
  });
}

function reasonOf(error: Error): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === "ECONNREFUSED") return nobody;
  return code === "ENETUNREACH" || code === "EHOSTUNREACH" ? "no route to host" : error.message;
}
