/**
 * A pipe is one connection of a carrier (QUIC, TLS or plain TCP): five ordered byte streams in both directions, called
 * lanes, plus datagrams. The session interprets the bytes.
 */
import type { X509Certificate } from "node:crypto";
import type { Cause, Visit, Channel } from "./transport.ts";

/** The control lane carries the sessions' own protocol. Each other lane carries one channel. */
export const controlLane = 0;
export const channels: readonly Channel[] = ["swim", "gossip", "host", "sync"];
export const laneCount = channels.length + 1;

export function laneOf(channel: Channel): number {
  return channels.indexOf(channel) + 1;
}

export type PipeKind = "quic" | "tcp" | "plaintext";

export interface Pipe {
  readonly kind: PipeKind;
  /** The observed "host:port" of the other side. */
  readonly remote: string;
  /** Whether this side opened the connection. */
  readonly dialled: boolean;
  /** The peer's certificate; the handshake proved that it has the key. Null in plaintext. */
  readonly certificate: X509Certificate | null;
  /** The further certificates that the peer sent. */
  readonly intermediates?: readonly X509Certificate[];
  /** The largest datagram that can currently be sent. */
  readonly maxDatagramBytes: number;
  /** Whether the path has been losing the packets with data for `stalledMs`, where the carrier can see that. */
  readonly isBlocked?: boolean;
  /** The round-trip time; null until it is measured, or if the carrier does not measure it. */
  readonly rttMs: number | null;
  /** When something was last received that must have come from the peer, by `performance.now()`. */
  readonly heardMs: number;
  /** Bytes written but not yet sent. */
  readonly bufferedBytes: number;
  /** How many bytes can be written to a lane now. */
  capacity(lane: number): number;
  /** Writes at most `capacity(lane)` bytes to a lane. The bytes are copied. */
  write(lane: number, bytes: Uint8Array): void;
  /** @returns whether the datagram was accepted; it may still be lost. */
  datagram(bytes: Uint8Array): boolean;
  /** Requests a `writable` event soon. */
  wake(): void;
  /** The token that proves this node's restart to the peer; see `stateless-reset.ts`. Empty if not needed. */
  readonly resetToken: Uint8Array;
  expectReset(token: Uint8Array): void;
  /** Closes the pipe and notifies the peer. Data that has not arrived is lost. No event follows. */
  close(code: CloseCode, reason: string): void;
}

export interface PipeEvents {
  /** The handshake is complete: lanes may be written. */
  opened(): void;
  /** Called with data from a lane. `bytes` is valid only during the call. */
  data(lane: number, bytes: Uint8Array): void;
  /** Called with a datagram. The callee may keep `bytes`. */
  datagramReceived(bytes: Uint8Array): void;
  /** More can be written, or `wake` was called. */
  writable(): void;
  /** The last event: the other side closed it (`code`), or it broke (null). */
  closed(code: number | null, reason: string, cause?: Cause): void;
}

/** Why a connection was closed. */
export const closeCodes = {
  /** Everything arrived on both sides. */
  done: 0,
  /** The peer was rejected, or violated the protocol. */
  refused: 1,
  /** The peer stopped answering, or ran out of time. */
  broken: 2,
  /** Another connection between the two is used instead. */
  duplicate: 3,
  /** The node is shutting down. */
  going: 4,
} as const;

export type CloseCode = (typeof closeCodes)[keyof typeof closeCodes];

/** Creates pipes: listens on one address, and dials. */
export interface Carrier {
  readonly kind: PipeKind;
  readonly port: number;
  /** Bytes sent and received, as counted in packets or on the socket. */
  readonly traffic: Traffic;
  /** Begins a connection. Events begin after the call has returned. */
  dial(ip: string, port: number, events: PipeEvents): Pipe;
  /** Called every second, for checks that no event triggers. */
  poll(): void;
  close(): Promise<void>;
}

export interface Traffic {
  bytesSent: number;
  bytesReceived: number;
}

/** A carrier's callbacks to its owner. */
export interface CarrierOwner {
  /** An incoming connection has completed the handshake. Returns the handler for its events, or null if there are too many. */
  accepted(pipe: Pipe): PipeEvents | null;
  /** Answers a host that has no valid certificate and asks for one; see `TransportEvents.visited`. */
  visited?(visit: Visit): Promise<string> | undefined;
  /** Reports input that is not a connection, or that failed to become one. */
  rejected(from: string, why: string): void;
  /**
   * A packet that belongs to no known connection, and begins none. Peers send these whenever a node restarts or a
   * connection ends, also during a handshake. It is counted but not reported, because its sender cannot be identified.
   */
  stray(): void;
  /**
   * A handler threw while processing data from `from`, or its address. That connection is closed, and nothing else in
   * the node may be affected.
   */
  fault(from: string, error: unknown): void;
  /** This node refused a handshake. */
  handshakeRefused(from: string, why: string): void;
  /** Whether the owner is still processing earlier messages. If so, reading more messages can wait. */
  readonly behind: boolean;
  /** The factor by which timeouts are stretched while nodes are slow; see `TransportEvents.pace`. */
  readonly pace?: number;
}
