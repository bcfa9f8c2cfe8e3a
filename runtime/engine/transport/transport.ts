/**
 * The `Transport` interface: how messages get from node to node. One contract suite (`test/contract/transport-contract.ts`) runs
 * on each implementation: QUIC, TLS over TCP, plaintext on loopback, and the simulated network.
 *
 * A peer is identified by the address that it advertises (`external_addr`), not by a packet's source port. It sends that address
 * when a connection starts, and its certificate must cover it.
 */
import type { Address } from "../../../core/base/ids.ts";
import type { Plane } from "../../../core/node/event.ts";
import type { Greeting } from "../../../core/lineage/greeting.ts";
import type { Introduction } from "./control.ts";
import type { X509Certificate } from "node:crypto";

/** What a message is for: a plane (class of messages) of the protocol, `swim`, `gossip` or `sync`, or other traffic. */
export type Channel = Plane | "host";

/** Who is at the other end, as far as its certificate proves it. */
export interface Peer {
  /** The advertised address, at which the peer can be dialled. */
  readonly address: Address;
  /** The node name in the peer's certificate; null without TLS. */
  readonly name: string | null;
}

/**
 * Why a peer was not reached, for decisions; the `why` beside it is for people. `closed`: no process listens on the
 * port. `refusedByPeer`, `refusedHere`: the peer was reached, and one side rejected the other.
 */
export type Cause = "closed" | "refusedByPeer" | "refusedHere" | "other";

export interface TransportEvents {
  /** This node's cluster history, from which a peer decides in the handshake whether they share a cluster (`core/lineage`). */
  greeting?(to: Address): Greeting | undefined;
  /** Why an authenticated peer's release is refused; null if it is not. Default: null. */
  refusesRelease?(who: Introduction): string | null;
  /** Whether an authenticated peer is of this node's cluster. Default: true. */
  admit?(from: Address, greeting: Greeting | null): boolean;
  /** Whether a peer's admission is still valid. If not, `greetAgain` forces a new handshake. Default: true. */
  hears?(peer: Address): boolean;
  /** Answers a host that wants a certificate. */
  visited?(visit: Visit): Promise<string>;
  /** A peer's certificate marks it as an issuer: a node that can sign certificates for new hosts. */
  metIssuer?(name: string, address: Address): void;
  /** A peer has shown an ordinary member's certificate. It may have been an issuer before. */
  metMember?(name: string): void;
  /** Why the holder of a valid certificate is refused nevertheless; null if it is not. `admittedAs`: its address, if this connection is open already. */
  refuses?(certificate: X509Certificate, admittedAs: Address | null): string | null;
  /** Without TLS: why all peers are refused, and none is dialled; null if they are not. */
  refusesPlaintext?(): string | null;
  /** A dial was refused. Unlike `unreachable`, this is also reported when only datagrams were waiting. */
  refused?(to: Address, why: string, cause: Cause): void;
  /** A peer with a valid certificate has introduced itself with another cluster id, and is refused. */
  metOtherCluster?(from: Address, clusterId: number): void;
  /** Called with a message. The callee may keep `bytes`. */
  message(from: Peer, channel: Channel, bytes: Uint8Array): void;
  /**
   * A reliable message to `to` was not delivered: refused, broken or timed out. Reported once per connection and
   * channel.
   */
  unreachable(to: Address, channel: Channel, why: string, cause: Cause): void;
  /** Reliable messages keep arriving without a pause, because the link is full. Repeated until `ended`. */
  backlog?(from: Peer, channel: Channel, ended: boolean): void;
  rtt(peer: Address, rttMs: number): void;
  /** Reports the largest datagram size known to reach every connected peer. */
  datagramBytes(bytes: number): void;
  /** Input was rejected: an unknown peer, garbage, or a limit exceeded. `from` is the observed "host:port". */
  rejected(from: string, why: string): void;
  /** Data from `from` triggered a bug in this program. That connection was closed; the others continue. */
  fault?(from: string, error: unknown): void;
  /**
   * With `auto`: `passes` is false after repeated QUIC retries to a peer that TCP reaches got no answer, and true once
   * QUIC works after all.
   */
  udp?(to: Address, passes: boolean): void;
  /**
   * Whether the receiver is still processing earlier messages. If so, messages wait but datagrams do not. Default:
   * false.
   */
  behind?(): boolean;
  /**
   * How many times slower than usual this node or its peers are. Connecting may take as much longer: a handshake that
   * is given up is work done twice. Default: 1.
   */
  pace?(): number;
}

/** A request outside any session, from anybody (`tcp/visits.ts`). */
export interface Visit {
  readonly ip: string;
  /** The visitor's certificates, in DER. It has proved that it holds the first one's key. */
  readonly chain: readonly Uint8Array[];
  /** False if TLS found a fault in them other than expiry. Expiry can hide other faults, so true proves nothing. */
  readonly isVerified: boolean;
  readonly request: string;
}

export interface TransportStats {
  readonly kind: "quic" | "tcp" | "plaintext";
  readonly connections: number;
  /** How many connections use TCP. With kind `auto`, these go to peers that UDP does not reach. */
  readonly connectionsOverTcp: number;
  /** The addresses of the peers that answer, but take no data. */
  readonly stalledPeers?: readonly string[];
  readonly handshakes: number;
  readonly handshakesRefused: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  readonly datagramsSent: number;
  readonly datagramsDropped: number;
  /** Bytes that wait to be sent, over all peers. */
  readonly queuedBytes: number;
  readonly rejected: number;
  /** The number of exceptions thrown by handlers. */
  readonly faults: number;
}

export interface Transport {
  /** The listen address, with the actual port: "127.0.0.1:8787". */
  readonly listening: Address;
  /**
   * Sends to the advertised address `to`, and dials if there is no connection. A `reliable` message arrives whole and
   * in order within its channel, or `unreachable` fires. Any other is one datagram that may be lost. Never throws on
   * network errors. If the peer's queue is full, the message is dropped and `unreachable` fires.
   * @param bulk whether later messages that are not bulk may overtake this one
   */
  send(to: Address, channel: Channel, reliable: boolean, bytes: Uint8Array, bulk?: boolean): void;
  /** Bytes queued for this peer. Producers use it for back-pressure. */
  queuedBytes(to: Address): number;
  /** Uses these certificates for new connections, and calls `closeRefused`. */
  rotate(tls: TransportTls): void;
  /** Closes at once every connection whose peer would now be refused. */
  closeRefused?(): void;
  /** Closes the connections to this peer at once. @param reasonFor gets the `Introduction.instance` of each */
  turnAway?(peer: Address, reasonFor: (instance: string) => string): void;
  /** Forces a new handshake with peers that were in no cluster, or for which `hears` is false, by a graceful close. */
  greetAgain?(): void;
  stats(): TransportStats;
  /** Notifies peers, sends queued messages for at most `graceMs`, and frees the port. */
  close(graceMs: number): Promise<void>;
}

/** The node's TLS certificates and key, in PEM format. */
export interface TransportTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** `auto`: QUIC, with TCP as the fallback for peers that UDP does not reach. */
export type TransportKind = "auto" | "quic" | "tcp";

export interface TransportOptions {
  /** The listen address, as "host:port". Port 0 picks a free port. */
  readonly listen: string;
  /** The address that peers dial. Default: `listening`. */
  readonly advertise?: Address;
  /** Peers of another cluster are refused. */
  readonly clusterId: number;
  /** The certificates; null for plaintext. */
  readonly tls: TransportTls | null;
  /** QUIC packets are never longer, whatever the path seems to carry. */
  readonly maxPacketBytes?: number | undefined;
  /** Whether plaintext is allowed beyond loopback. */
  readonly plaintextAnywhere?: boolean;
  /** Without TLS the only kind is plaintext. */
  readonly kind: TransportKind;
  readonly events: TransportEvents;
  /** With `auto`: called once, with the reason, if QUIC is unavailable on this machine and only TCP is used. */
  readonly withoutQuic?: (why: string) => void;
}
