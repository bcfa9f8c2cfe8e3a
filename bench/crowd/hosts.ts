/** The hosts of a fleet on loopback: their addresses, regions, certificates and keys. */
import { createPrivateKey, randomBytes, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { address, nodeId } from "../../core/base/ids.ts";
import type { Identity } from "../../core/swim/identity.ts";
import { makeNodeCertificate } from "../../runtime/engine/security/certificates.ts";
import {
  type Credential,
  makeCredential,
  saltBytes,
} from "../../runtime/engine/security/credentials.ts";
import { Signer } from "../../runtime/engine/security/signing.ts";
import type { TransportTls } from "../../runtime/engine/transport/transport.ts";
import { type NodePlan, writeCluster } from "../../runtime/lab/cluster/cluster-files.ts";
import { freePorts } from "../../runtime/lab/cluster/free-ports.ts";

/** The default of `gossip.cluster_id`. */
export const clusterId = 0;
/** 800 hosts make 40 regions. */
export const hostsPerRegion = 20;
/** Beyond 49 regions, writes cross further regions on their way, which the peers do not imitate. */
export const maxFleetSize = 49 * hostsPerRegion;

/** The measured node's place in its region. The gateway is the member with the lowest address. */
export const roles = ["member", "gateway"] as const;
export type Role = (typeof roles)[number];

export interface Host {
  readonly identity: Identity;
  readonly ip: string;
  readonly tls: TransportTls;
  readonly credential: Credential;
  readonly signer: Signer;
}

export interface Hosts {
  /** All but the measured node, which is in the first region. Each region is in order of address. */
  readonly peers: readonly Host[];
  /** The files of the measured node. It has another address in each role. */
  readonly node: Readonly<Record<Role, NodePlan>>;
}

/** Writes the node's files to `dir`. @param size the number of hosts, the node included */
export async function makeHosts(dir: string, size: number): Promise<Hosts> {
  // Peers have the odd places of a region. Place 6 makes the node a leaf, and not the gateway's deputy.
  const nodeIps = [ipOf(0, 6), ipOf(0, 0)];
  const [member, gateway] = (await writeCluster({
    dir,
    names: roles,
    schema: "",
    settings: { "catalog.enabled": true, "gossip.region": regionName(0) },
    place: (i) => ({ gossip: nodeIps[i] as string, api: "127.0.0.1" }),
  })) as [NodePlan, NodePlan];
  const read = (name: string): string => readFileSync(join(dir, name), "utf8");
  const authority = { cert: read("ca.pem"), key: read("ca.key") };
  const [port] = await freePorts(1);
  const peers: Host[] = [];
  for (let i = 1; i < size; i++) {
    const region = Math.floor(i / hostsPerRegion);
    const [name, ip] = [`host${i}`, ipOf(region, 2 * (i % hostsPerRegion) + 1)];
    const own = await makeNodeCertificate({ authority, name, hosts: [ip], nowMs: Date.now() });
    const certificate = new X509Certificate(own.cert);
    const credential = makeCredential(clusterId, certificate, randomBytes(saltBytes));
    const keys = { privateKey: createPrivateKey(own.key), publicKey: certificate.publicKey };
    const identity = {
      address: address(`${ip}:${port}`),
      nodeId: nodeId(randomBytes(16).toString("hex")),
      epoch: 1,
      actor: credential.actor,
      name,
      region: regionName(region),
    };
    const tls = { ca: authority.cert, ...own };
    peers.push({ identity, ip, tls, credential, signer: new Signer(clusterId, keys) });
  }
  return { peers, node: { member, gateway } };
}

/** Each host has an address of its own, since a node limits the handshakes of an address. All have the same length. */
function ipOf(region: number, place: number): string {
  return `127.80.${100 + region}.${100 + place}`;
}

function regionName(region: number): string {
  return `region${100 + region}`;
}
