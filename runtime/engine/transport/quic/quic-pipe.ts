/**
 * Implements `Pipe`, the transport's interface to one connection, for QUIC. It wraps the state machine of the library quiche,
 * which `QuicCarrier` feeds with packets and timeouts, and maps the pipe's lanes (byte streams) to QUIC streams.
 */
import { Buffer } from "node:buffer";
import type { X509Certificate } from "node:crypto";
import { performance } from "node:perf_hooks";
import { assert } from "../../../../core/base/assert.ts";
import { maxChainLength, parseCertificate } from "../../security/certificate-info.ts";
import { formatHostPort, unmapped, withoutZone } from "../address.ts";
import type { Contention } from "../contention.ts";
import { idleMs, lateRttMs, writeBytes } from "../limits.ts";
import { type CloseCode, laneCount, type Pipe, type PipeEvents } from "../pipe.ts";
import { AckDelay } from "./ack-delay.ts";
import { dueMs } from "./deadlines.ts";
import { datagramOverheadBytes } from "./packets.ts";
import { LaneReader, type LaneSink } from "./lane-reader.ts";
import { UnaccountedBytes } from "./unaccounted-bytes.ts";
import { PathLength, suspiciousBytes } from "./path-length.ts";
import type { QuicheConnection } from "./quic-config.ts";
import { describeError, endOf, isUndecryptable } from "./quic-errors.ts";
import { ownLanes } from "./streams.ts";
import type { Cause } from "../transport.ts";

/** What a pipe needs of its carrier. */
export interface QuicPipeOwner {
  /** CPU contention, which sets the acknowledgement delay. */
  readonly contention: Contention;
  /** The pipe has something to read or send. The carrier then calls `process`, once it has read the waiting packets. */
  dirty(pipe: QuicPipe): void;
  /** The handshake is complete. For an accepted pipe, this call sets `events`. */
  established(pipe: QuicPipe): void;
  /** The handshake failed on this side, or the peer that dialled has refused it. */
  handshakeFailed(pipe: QuicPipe, why: string): void;
  /** The packet for which the pipe was accepted does not begin a connection. See `CarrierOwner.stray`. */
  stray(): void;
  /** The pipe has ended, and its connection ids can be released. */
  ended(pipe: QuicPipe): void;
  /** A buffer for the next packet. Fill it, then call `sendPacket` with the length. */
  packetBuffer(bytes: number): Buffer;
  sendPacket(pipe: QuicPipe, bytes: number): void;
  /** Sends a probe of this size, and calls `arrived` if the peer confirms it. */
  probe(pipe: QuicPipe, bytes: number, arrived: () => void): void;
  resetTokenOf(connectionId: Uint8Array): Uint8Array;
}

/**
 * The most sent in one burst, a few milliseconds of encryption. Then other connections and incoming data get a turn.
 */
const maxBurstBytes = 256 * 1024;

/** quiche declares a packet lost once this many later ones are acknowledged (RFC 9002, section 6.1.1). */
const searchPackets = 3;
/** Rounds of loss probes after a write. The probes themselves may be lost. */
const maxSearches = 3;

const emptyFrame = Buffer.alloc(4);

export class QuicPipe implements Pipe {
  readonly kind = "quic";
  readonly remote: string;
  readonly dialled: boolean;
  readonly ip: string;
  readonly port: number;
  readonly startedMs = performance.now();
  readonly bufferedBytes = 0;
  certificate: X509Certificate | null = null;
  intermediates: readonly X509Certificate[] = [];
  heardMs = performance.now();
  /** The next deadline, by `performance.now()`. */
  deadlineMs = Number.POSITIVE_INFINITY;
  events: PipeEvents | null;
  expectedReset: Uint8Array = new Uint8Array(0);
  opened = false;
  over = false;
  readonly #owner: QuicPipeOwner;
  readonly #outStreams: readonly number[];
  /** The peer's stream ids, by lane. */
  readonly #inStreams: readonly number[];
  readonly #reader: LaneReader;
  readonly #path = new PathLength();
  readonly #unaccounted = new UnaccountedBytes();
  #connection: QuicheConnection | null = null;
  /** The connection id that the peer sends to. */
  #id: Uint8Array = new Uint8Array(0);
  #info: Parameters<QuicheConnection["recv"]>[1] | null = null;
  #failed = false;
  readonly #ack: AckDelay;
  /** quiche's next timeout. */
  #quicheMs = Number.POSITIVE_INFINITY;
  /** Whether anything was sent or received since the last `checkPath`. */
  #active = true;
  /** The bytes sent since the path's losses were last looked at. */
  #uncheckedBytes = 0;
  /**
   * What the peer may not have acknowledged yet. A lost datagram is not sent again, so the timeout of a single one is
   * left to `checkPath`, and a heartbeat sets no timer.
   */
  #inFlight: "nothing" | "one datagram" | "more" = "more";
  /** Whether quiche may hold data that has not been read. */
  #hasInput = false;
  /** Set during `process`, which ends by sending. What is written meanwhile needs no further turn. */
  #isProcessing = false;
  /** Rounds of loss probes left for the last write. */
  #lossProbesLeft = 0;
  /** The protocol violation that ended the connection during a read, or null. */
  #violation: string | null = null;

  constructor(owner: QuicPipeOwner, ip: string, port: number, events: PipeEvents | null) {
    this.#owner = owner;
    this.#ack = new AckDelay(owner.contention);
    this.ip = ip;
    this.port = port;
    this.events = events;
    this.dialled = events !== null;
    this.remote = formatHostPort(unmapped(ip), port);
    this.#outStreams = this.dialled ? ownLanes.dialled : ownLanes.accepted;
    this.#inStreams = this.dialled ? ownLanes.accepted : ownLanes.dialled;
    assert(this.#outStreams.length === laneCount, "each lane has a stream");
    this.#reader = new LaneReader(this.#inStreams, this.#unaccounted, this.#sink());
  }

  /** The longest packet that is sent. */
  get packetBytes(): number {
    return this.#path.packetBytes;
  }

  get isBlocked(): boolean {
    return this.#path.isBlocked;
  }

  get resetToken(): Uint8Array {
    return this.#owner.resetTokenOf(this.#id);
  }

  get maxDatagramBytes(): number {
    return this.packetBytes - datagramOverheadBytes;
  }

  get rttMs(): number | null {
    // quiche reports whole milliseconds, so 0 means under 1 ms.
    return this.#connection?.pathStats()[0]?.rtt ?? null;
  }

  /**
   * `local` must be the address that the connection was created with. A packet's real source is ignored, as packets are
   * authenticated. So quiche sees a single path, which must stay so: with several, a peer that retires connection ids
   * could send it into an endless loop (CVE-2025-7054).
   */
  begin(
    connection: QuicheConnection,
    id: Uint8Array,
    local: { readonly host: string; readonly port: number },
  ): void {
    this.#connection = connection;
    this.#id = id;
    this.#info = { from: { host: withoutZone(this.ip), port: this.port }, to: { ...local } };
    this.#owner.dirty(this);
  }

  // The pipe

  capacity(lane: number): number {
    if (!this.opened || this.over) return 0;
    try {
      return (this.#connection as QuicheConnection).streamCapacity(
        this.#outStreams[lane] as number,
      );
    } catch {
      // The peer has not opened this shared lane yet, or has stopped it, so nothing can be written.
      return 0;
    }
  }

  write(lane: number, bytes: Uint8Array): void {
    assert(bytes.length <= writeBytes, "no more is written than capacity allows");
    const taken = (this.#connection as QuicheConnection).streamSend(
      this.#outStreams[lane] as number,
      bytes,
      false,
    );
    assert(taken === bytes.length, "a stream accepts as many bytes as its capacity");
    this.#lossProbesLeft = maxSearches;
    this.#inFlight = "more";
    this.#wrote();
  }

  datagram(bytes: Uint8Array): boolean {
    const connection = this.#connection;
    if (connection === null || !this.opened || this.over) return false;
    if (bytes.length > this.maxDatagramBytes || connection.isDgramSendQueueFull()) return false;
    try {
      connection.dgramSend(bytes);
    } catch {
      return false;
    }
    this.#inFlight = this.#inFlight === "nothing" ? "one datagram" : "more";
    this.#wrote();
    return true;
  }

  #wrote(): void {
    this.#ack.wrote();
    if (!this.#isProcessing) this.#owner.dirty(this);
  }

  wake(): void {
    this.#owner.dirty(this);
  }

  expectReset(token: Uint8Array): void {
    this.expectedReset = token;
  }

  close(code: CloseCode, reason: string): void {
    if (this.over) return;
    this.events = null;
    const connection = this.#connection;
    if (connection !== null) {
      try {
        connection.close(true, code, Buffer.from(reason.slice(0, 200)));
      } catch {
        // The connection is already closed.
      }
      this.#transmit(connection);
    }
    this.#end();
  }

  // Calls from the carrier

  receive(packet: Uint8Array): void {
    const connection = this.#connection;
    if (connection === null || this.over || this.#violation !== null) return;
    const opened = this.opened || connection.isEstablished();
    const excess = this.#unaccounted.packet(packet.length, opened);
    if (excess !== null) {
      this.#exceeded(excess);
      return;
    }
    this.#hasInput = true;
    try {
      connection.recv(packet, this.#info as Parameters<QuicheConnection["recv"]>[1]);
      this.heardMs = performance.now();
      this.#ack.received(packet.length);
      this.#active = true;
      this.#path.heard();
    } catch (error) {
      // A damaged or forged packet changes nothing; a failed handshake does.
      if (!this.opened) this.#handshakeError(connection, error);
    }
    this.#owner.dirty(this);
  }

  #exceeded(why: string): void {
    if (this.opened) {
      this.#closeForViolation(why);
      this.#owner.dirty(this);
      return;
    }
    this.#owner.handshakeFailed(this, why);
    this.drop(why);
  }

  /**
   * Reads, lets the session write, and sends.
   * @param most the most message bytes to read; the rest waits for another turn.
   * @returns the bytes read.
   */
  process(most: number): number {
    const connection = this.#connection;
    if (connection === null || this.over) return 0;
    if (!this.opened && connection.isEstablished()) this.#open(connection);
    let read = false;
    let bytes = 0;
    if (this.opened && !this.over) {
      this.#isProcessing = true;
      this.#hasInput &&= connection.isReadable();
      if (this.#hasInput) {
        read = this.#reader.atOnce(connection);
        bytes = this.#readMessages(connection, most);
        if (read || bytes > 0) this.#ack.readMessage(this.heardMs);
      }
      if (!this.over && !connection.isClosed()) this.events?.writable();
      this.#isProcessing = false;
    }
    if (!this.over) this.#afterReading(connection, read || bytes > 0);
    return bytes;
  }

  #readMessages(connection: QuicheConnection, most: number): number {
    let bytes = this.#reader.messages(connection, most);
    if (bytes < most) this.#hasInput = false;
    // A closing connection is read in full, whatever the budget.
    else if (isEnding(connection)) bytes += this.#reader.messages(connection, Infinity);
    else this.#owner.dirty(this);
    // Reading widens the peer's window, and a frame that says so is sent again if it is lost.
    if (bytes > 0) this.#inFlight = "more";
    return bytes;
  }

  #afterReading(connection: QuicheConnection, read: boolean): void {
    if (this.#violation !== null || !this.#ack.mayWait(read)) this.#transmit(connection);
    const leftMs = connection.timeout();
    // Only the idle timeout is so far away.
    const isAtRest = this.opened && leftMs !== null && leftMs > idleMs;
    if (isAtRest) this.#inFlight = "nothing";
    else if (this.#inFlight === "nothing") this.#inFlight = "more";
    if (this.#violation !== null) this.#finish(null, this.#violation);
    else if (isEnding(connection)) this.#finish(...endOf(connection));
    else this.#schedule(leftMs);
  }

  timeout(): void {
    const connection = this.#connection;
    if (connection === null || this.over) return;
    this.deadlineMs = Number.POSITIVE_INFINITY;
    if (performance.now() >= this.#quicheMs) {
      connection.onTimeout();
      this.#inFlight = "more";
      if (this.opened && this.#path.timedOut()) this.shrink();
    }
    // Also send any delayed acknowledgement.
    this.#ack.wrote();
    this.#owner.dirty(this);
  }

  /** Called when the peer answers with a reset: it has restarted, or has dropped this connection. */
  reset(): void {
    this.#finish(null, "the peer no longer knows the connection");
  }

  /** Ends the connection without notifying the peer, for example when its handshake takes too long. */
  drop(why: string): void {
    this.#finish(null, why);
  }

  /** Called about once a second. */
  checkPath(): void {
    const connection = this.#connection;
    if (connection === null || !this.opened) return;
    if (this.#inFlight !== "more" && performance.now() >= this.#quicheMs) this.timeout();
    if (!this.#active && !this.isBlocked) return;
    this.#active = false;
    this.#checkStreams(connection);
    // The binding's statistics cost as much as several packets.
    const mayLose = this.#inFlight === "more" || this.#uncheckedBytes > suspiciousBytes;
    if (mayLose || this.#path.isLosing) this.#checkLosses(connection);
    this.#probe();
  }

  #checkLosses(connection: QuicheConnection): void {
    this.#uncheckedBytes = 0;
    const stats = connection.pathStats()[0];
    if (stats === undefined) return;
    if (stats.rtt > lateRttMs && this.#lossProbesLeft > 0) this.#sendLossProbes(connection);
    if (this.#path.poll(stats, performance.now())) this.shrink();
  }

  #probe(): void {
    const bytes = this.#path.takeProbe(performance.now());
    if (bytes !== null) this.#owner.probe(this, bytes, () => this.#path.probeArrived());
  }

  /**
   * Speeds up loss detection. quiche notices the loss of the last packet only after its own round-trip estimate, which
   * is far too high here. It notices an earlier loss once three later packets have arrived, so send three.
   */
  #sendLossProbes(connection: QuicheConnection): void {
    this.#lossProbesLeft--;
    for (let packets = 0; packets < searchPackets; packets++) {
      connection.sendAckEliciting();
      this.#transmit(connection);
    }
  }

  /** Detects data on unknown streams. Such data is never read, and the stream's flow control window bounds it. */
  #checkStreams(connection: QuicheConnection): void {
    if (!connection.isReadable()) return;
    for (const stream of connection.readable()) {
      if (this.#inStreams.includes(stream)) continue;
      this.#closeForViolation("the peer opened an unknown stream");
      this.#owner.dirty(this);
      return;
    }
  }

  /** Falls back to the minimum size, because packets are too large for the path. */
  shrink(): void {
    if (!this.#path.shrink()) return;
    const most = this.maxDatagramBytes;
    try {
      this.#connection?.dgramPurgeOutgoing((bytes) => bytes.length > most);
    } catch {
      // Nothing to purge.
    }
    this.#owner.dirty(this);
  }

  #open(connection: QuicheConnection): void {
    const [der, ...above] = connection.peerCertChain()?.slice(0, maxChainLength) ?? [];
    this.opened = true;
    this.certificate = der === undefined ? null : parseCertificate(der);
    this.intermediates = above.map(parseCertificate);
    this.#path.begin(connection.maxSendUdpPayloadSize());
    this.#owner.established(this);
    if (this.over) return;
    this.#probe();
    for (const stream of this.#outStreams) {
      // Shared lanes are opened by the side that dialled.
      const shared = (stream & 2) === 0;
      if (!shared || this.dialled) connection.streamSend(stream, emptyFrame, false);
    }
    this.events?.opened();
  }

  #sink(): LaneSink {
    const ended = (): boolean => this.over || this.#violation !== null;
    return {
      get ended() {
        return ended();
      },
      data: (lane, bytes) => this.events?.data(lane, bytes),
      datagram: (bytes) => this.events?.datagramReceived(bytes),
      broke: (why) => this.#closeForViolation(why),
    };
  }

  #closeForViolation(why: string): void {
    this.#violation = why;
    try {
      this.#connection?.close(true, 1, Buffer.from(why));
    } catch {
      // The connection is already closed.
    }
  }

  /** Sends pending packets, up to `maxBurstBytes`. The rest goes in the next turn. */
  #transmit(connection: QuicheConnection): void {
    this.#active = true;
    this.#ack.sent();
    for (let bytes = 0; bytes < maxBurstBytes; ) {
      const buffer = this.#owner.packetBuffer(this.packetBytes);
      let sent: ReturnType<QuicheConnection["send"]>;
      try {
        sent = connection.send(buffer);
      } catch {
        return;
      }
      if (sent === null) return;
      this.#owner.sendPacket(this, sent[0]);
      bytes += sent[0];
      this.#uncheckedBytes += sent[0];
    }
    this.#ack.wrote();
    this.#owner.dirty(this);
  }

  #schedule(leftMs: number | null): void {
    this.#quicheMs = dueMs(performance.now(), leftMs);
    const timeoutMs = this.#inFlight === "more" ? this.#quicheMs : Infinity;
    this.deadlineMs = Math.min(timeoutMs, this.#ack.dueMs);
  }

  #handshakeError(connection: QuicheConnection, thrown: unknown): void {
    const error = connection.localError();
    if (error === null || this.#failed) return;
    this.#failed = true;
    if (isUndecryptable(thrown)) this.#owner.stray();
    else this.#owner.handshakeFailed(this, describeError(error, "ours"));
  }

  #finish(code: number | null, reason: string, cause?: Cause): void {
    if (this.over) return;
    // Report the refusal: on a host that has founded a second cluster by mistake, it is the only sign of the first cluster.
    if (!this.dialled && !this.opened && cause === "refusedByPeer")
      this.#owner.handshakeFailed(this, reason);
    this.#end();
    const { events } = this;
    this.events = null;
    events?.closed(code, reason, cause);
  }

  #end(): void {
    this.over = true;
    this.deadlineMs = Number.POSITIVE_INFINITY;
    this.#connection = null;
    this.#owner.ended(this);
  }
}

function isEnding(connection: QuicheConnection): boolean {
  return connection.isClosed() || connection.isDraining();
}
