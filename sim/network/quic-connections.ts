/**
 * Simulates what a network cut does to a QUIC connection, with the time-outs of `runtime/engine/transport/limits.ts`. The
 * connection outlives a short cut: stream messages wait for a retransmission. After a longer one it is closed, and every message,
 * datagrams too, waits for a new handshake. Only pairs of nodes that have lost a packet to a cut have any state.
 */
import { backoffMs } from "../../core/base/backoff.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { CutReason } from "./cuts.ts";
import { pairOf } from "./links.ts";
import type { Packet } from "./packet.ts";

export const quicLimits = {
  /** A connection is closed after this long without an acknowledgement. */
  silenceMs: 6000,
  /** How often `silenceMs` is checked. */
  tickMs: 1000,
  dialTimeoutMs: 3000,
  minBackoffMs: 100,
  maxBackoffMs: 2000,
  maxEarlyDatagrams: 16,
  /** How long the peer may hold back an acknowledgement. */
  announcedDelayMs: 60,
} as const;

/** A handshake's first packet is sent again after three times the initial round trip of 333 ms (RFC 9002, 6.2.2). */
const handshakeRetryUs = 1_000_000;

export interface ConnectionPort {
  /** Why nothing gets from `from` to `to`, or null. */
  cut(from: number, to: number): CutReason | null;
  roundTripUs(a: number, b: number): number;
  /** Sends a packet that had to wait. */
  release(packet: Packet, departUs: number): void;
  /** Drops a packet. The sender of a stream message is told at once. */
  fail(packet: Packet, why: CutReason): void;
}

interface End {
  readonly boot: number;
  readonly held: Packet[];
  dialling: boolean;
  failures: number;
  retryAtUs: number;
  probes: number;
  /** The last packet sent, which restarted the probe timer. */
  last: Packet | null;
}

interface Connection {
  readonly a: number;
  readonly b: number;
  readonly why: CutReason;
  state: "silent" | "closed" | "restored";
  /** The state of each end of the connection, by node number. */
  readonly ends: Map<number, End>;
}

export class QuicConnections {
  readonly #kernel: Kernel;
  readonly #port: ConnectionPort;
  readonly #connections = new Map<number, Connection>();

  constructor(kernel: Kernel, port: ConnectionPort) {
    this.#kernel = kernel;
    this.#port = port;
  }

  /** Whether the packet was held or dropped. If not, the network sends it as usual. */
  takes(packet: Packet): boolean {
    const a = Math.min(packet.from, packet.to);
    const b = Math.max(packet.from, packet.to);
    const connection = this.#connections.get(pairOf(a, b)) ?? this.#fallSilent(a, b);
    if (connection === null) return false;
    const end = this.#endOf(connection, packet);
    if (connection.state === "closed") {
      this.#awaitHandshake(connection, end, packet);
      return true;
    }
    if (packet.reliable) end.held.push(packet);
    // The acknowledgement of any packet shows the sender what was lost.
    if (!this.#attempt(connection, 1)) this.#armProbe(connection, end, packet);
    return packet.reliable;
  }

  #fallSilent(a: number, b: number): Connection | null {
    const why = this.#cut(a, b);
    if (why === null) return null;
    const connection: Connection = { a, b, why, state: "silent", ends: new Map() };
    this.#connections.set(pairOf(a, b), connection);
    this.#after((quicLimits.silenceMs + quicLimits.tickMs / 2) * 1000, () => {
      if (connection.state !== "silent") return;
      connection.state = "closed";
      for (const end of connection.ends.values()) this.#dropHeld(connection, end);
    });
    return connection;
  }

  /** A restarted process starts with fresh connection state. */
  #endOf(connection: Connection, { from, fromBoot: boot }: Packet): End {
    const known = connection.ends.get(from);
    if (known?.boot === boot) return known;
    if (known !== undefined) this.#dropHeld(connection, known);
    const end = {
      boot,
      held: [],
      dialling: false,
      failures: 0,
      retryAtUs: 0,
      probes: 0,
      last: null,
    };
    connection.ends.set(from, end);
    return end;
  }

  /** The probe time-out runs from the last packet, and doubles with each probe (RFC 9002, section 6.2.1). */
  #armProbe(connection: Connection, end: End, packet: Packet): void {
    end.last = packet;
    const waitUs =
      this.#port.roundTripUs(connection.a, connection.b) + quicLimits.announcedDelayMs * 1000;
    this.#after(waitUs * (1 << end.probes), () => {
      if (connection.state !== "silent" || end.last !== packet) return;
      end.probes++;
      if (!this.#attempt(connection, 0)) this.#armProbe(connection, end, packet);
    });
  }

  #awaitHandshake(connection: Connection, end: End, packet: Packet): void {
    const full =
      !packet.reliable &&
      end.held.filter(({ reliable }) => !reliable).length >= quicLimits.maxEarlyDatagrams;
    if (full || this.#kernel.nowUs < end.retryAtUs) {
      this.#port.fail(packet, connection.why);
      return;
    }
    end.held.push(packet);
    if (end.dialling) return;
    end.dialling = true;
    // One round trip for TLS, one for hello and welcome.
    if (this.#attempt(connection, 2)) return;
    this.#after(handshakeRetryUs, () => this.#attempt(connection, 2));
    this.#after(quicLimits.dialTimeoutMs * 1000, () => {
      const { minBackoffMs, maxBackoffMs } = quicLimits;
      const waitMs = backoffMs(minBackoffMs, maxBackoffMs, end.failures++);
      end.dialling = false;
      end.retryAtUs = this.#kernel.nowUs + waitMs * 1000;
      this.#dropHeld(connection, end);
    });
  }

  /** If the cut is over, sends the packets that both ends have queued, after `roundTrips` round trips. */
  #attempt(connection: Connection, roundTrips: number): boolean {
    const { a, b } = connection;
    if (connection.state === "restored") return true;
    if (this.#cut(a, b) !== null) return false;
    connection.state = "restored";
    this.#connections.delete(pairOf(a, b));
    const departUs = this.#kernel.nowUs + roundTrips * this.#port.roundTripUs(a, b);
    for (const end of connection.ends.values()) {
      for (const packet of end.held.splice(0)) this.#port.release(packet, departUs);
    }
    return true;
  }

  #dropHeld({ why }: Connection, end: End): void {
    for (const packet of end.held.splice(0)) this.#port.fail(packet, why);
  }

  #cut(a: number, b: number): CutReason | null {
    return this.#port.cut(a, b) ?? this.#port.cut(b, a);
  }

  #after(us: number, action: () => void): void {
    this.#kernel.callAt(this.#kernel.nowUs + us, action);
  }
}
