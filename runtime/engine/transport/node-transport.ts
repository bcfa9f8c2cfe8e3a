/**
 * Implements the `Transport` interface on top of carriers (QUIC, TCP), and manages peers and their sessions. See `transport.ts`
 * for its guarantees, and `connection-arbitration.ts` for how a connection is established.
 */
import { randomBytes } from "node:crypto";
import { performance } from "node:perf_hooks";
import { assert } from "../../../core/base/assert.ts";
import type { Address } from "../../../core/base/ids.ts";
import { maxFrameBytes } from "../../../core/wire/limits.ts";
import { Alarm } from "../../base/process/alarm.ts";
import { isLoopback } from "./address.ts";
import {
  type Control,
  type Intent,
  type Introduction,
  protocolVersion,
  strangerReason,
} from "./control.ts";
import { describeCertificate } from "../security/certificate-info.ts";
import type { Credentials } from "./credentials.ts";
import { connectionLimitRefusal } from "./handshake-limits.ts";
import { Dial, type DialOwner } from "./dial.ts";
import {
  idleMs,
  lateRttMs,
  maxConnections,
  rttEveryMs,
  rttGapMs,
  tcpRememberedMs,
  tickMs,
} from "./limits.ts";
import { ConnectionArbitration, type ArbitrationOwner } from "./connection-arbitration.ts";
import { ConnectionMigration } from "./connection-migration.ts";
import { failed, Peers, type PeerState } from "./peers.ts";
import {
  type Carrier,
  type CarrierOwner,
  closeCodes,
  laneOf,
  type Pipe,
  type PipeEvents,
} from "./pipe.ts";
import { Resolver } from "./resolver.ts";
import { Session } from "./session.ts";
import { TransportCounters, transportStats } from "./counters.ts";
import type {
  Cause,
  Channel,
  Peer,
  Transport,
  TransportEvents,
  TransportStats,
  TransportTls,
  Visit,
} from "./transport.ts";
import { isPlaceholder } from "../../../core/swim/whereabouts.ts";

/** A carrier whose certificates can be replaced. */
export interface RotatingCarrier extends Carrier {
  rotate(credentials: Credentials): void;
}

export interface NodeTransportOptions {
  readonly listening: Address;
  readonly advertise: Address;
  readonly clusterId: number;
  readonly events: TransportEvents;
  readonly credentials: Credentials | null;
  /** Builds credentials from the argument of `rotate`; throws CertificateError. */
  readonly parse: (tls: TransportTls) => Credentials;
  /** Whether plaintext is allowed beyond loopback. */
  readonly plaintextAnywhere: boolean;
}

/** Below this, the carrier's whole-millisecond round-trip time is too coarse. */
const pingBelowMs = 10;

export class NodeTransport implements Transport, CarrierOwner, DialOwner, ArbitrationOwner {
  readonly listening: Address;
  readonly peers = new Peers();
  readonly resolver = new Resolver();
  readonly self: Introduction;
  readonly #options: NodeTransportOptions;
  readonly #events: TransportEvents;
  readonly #counters: TransportCounters;
  readonly #arbitration = new ConnectionArbitration(this);
  readonly #sessions = new Set<Session>();
  readonly #dials = new Map<Session, Dial>();
  /** The carriers, most preferred first. Set once, at startup. */
  #carriers: readonly RotatingCarrier[] = [];
  #migration: ConnectionMigration;
  #credentials: Credentials | null;
  readonly #alarm = new Alarm(() => this.#tick());
  #lastTickMs = performance.now();
  #nextRttMs = 0;
  #datagramBytes = 0;
  #closing = false;
  #onQuiet: (() => void) | null = null;

  constructor(options: NodeTransportOptions) {
    this.#options = options;
    this.listening = options.listening;
    this.#events = options.events;
    this.#migration = new ConnectionMigration(this, [], options.events);
    this.#counters = new TransportCounters(options.events);
    this.#credentials = options.credentials;
    this.self = {
      version: protocolVersion,
      clusterId: options.clusterId,
      address: options.advertise,
      instance: randomBytes(16).toString("hex"),
      resetToken: new Uint8Array(0),
    };
  }

  start(carriers: readonly RotatingCarrier[]): void {
    assert(this.#carriers.length === 0 && carriers.length > 0, "carriers are set once");
    this.#carriers = carriers;
    this.#migration = new ConnectionMigration(this, carriers, this.#events);
    this.#alarm.setRoughly(tickMs);
  }

  // The `Transport` interface

  send(to: Address, channel: Channel, reliable: boolean, bytes: Uint8Array, bulk = false): void {
    assert(bytes.length > 0 && bytes.length <= maxFrameBytes, "a message fits a frame");
    if (isPlaceholder(to)) return;
    const peer = this.peers.of(to);
    if (!reliable) {
      this.#sendDatagram(peer, channel, bytes);
      return;
    }
    if (this.#closing) {
      this.#reportUnreachable(peer, [channel], "this node is stopping");
      return;
    }
    if (!peer.outbox.push(channel, bytes, bulk)) {
      if (peer.overflowing.has(channel)) return;
      peer.overflowing.add(channel);
      this.#reportUnreachable(peer, [channel], "the send queue for this peer is full");
      return;
    }
    if (peer.session !== null) peer.session.wake();
    else this.connect(peer, "meet");
  }

  queuedBytes(to: Address): number {
    const peer = this.peers.known(to);
    if (peer === undefined) return 0;
    return peer.outbox.bytes + (peer.session?.usable ? peer.session.pipe.bufferedBytes : 0);
  }

  rotate(tls: TransportTls): void {
    assert(this.#credentials !== null, "a node without TLS has no certificates to rotate");
    const credentials = this.#options.parse(tls);
    this.#credentials = credentials;
    for (const carrier of this.#carriers) carrier.rotate(credentials);
    this.closeRefused();
  }

  closeRefused(): void {
    for (const session of this.#sessions)
      if (this.#credentials === null || session.pipe.certificate !== null)
        this.#closeIfRefused(session);
  }

  turnAway(peer: Address, reasonFor: (instance: string) => string): void {
    for (const session of this.#sessions)
      if (session.peer?.address === peer)
        this.#closeAsRefused(session, reasonFor(session.instance));
  }

  greetAgain(): void {
    for (const session of this.#sessions)
      if (session.isProvisional || this.#isUnheard(session)) session.end();
  }

  #isUnheard({ peer }: Session): boolean {
    return peer !== null && this.#events.hears?.(peer.address) === false;
  }

  stats(): TransportStats {
    return transportStats(this.peers.all(), this.#carriers, this.#counters);
  }

  async close(graceMs: number): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    const quiet = new Promise<void>((resolve) => {
      this.#onQuiet = resolve;
    });
    const grace = setTimeout(() => this.#onQuiet?.(), graceMs);
    this.#endQuietSessions();
    await quiet;
    clearTimeout(grace);
    this.#alarm.cancel();
    for (const peer of this.peers.all()) {
      const { dial, move } = peer;
      peer.dial = null;
      peer.move = null;
      dial?.giveUp("this node is stopping");
      move?.giveUp("this node is stopping");
    }
    for (const session of this.#sessions) session.abort(closeCodes.going, "the node is stopping");
    await Promise.all(this.#carriers.map((carrier) => carrier.close()));
  }

  // Sending

  #sendDatagram(peer: PeerState, channel: Channel, bytes: Uint8Array): void {
    const datagram = Buffer.allocUnsafe(bytes.length + 1);
    datagram[0] = laneOf(channel);
    datagram.set(bytes, 1);
    if (peer.session?.usable) {
      this.#counters.datagram(peer.session.datagram(datagram));
    } else if (this.#closing) {
      this.#counters.datagram(false);
    } else {
      for (let dropped = peer.outbox.keepDatagram(datagram); dropped > 0; dropped--) {
        this.#counters.datagram(false);
      }
      if (peer.session === null) this.connect(peer, "meet");
    }
  }

  connect(peer: PeerState, intent: Intent): void {
    if (peer.dial !== null || peer.session !== null || peer.held !== null || this.#closing) return;
    if (peer.move !== null) return;
    const now = performance.now();
    if (peer.address === this.self.address) {
      this.#drop(peer, "it is this very node");
    } else if (now < peer.retryAtMs) {
      this.#drop(peer, peer.why, peer.cause);
    } else if (this.#sessions.size >= maxConnections) {
      this.#drop(peer, "this node has too many connections");
    } else {
      const order = peer.tcpUntilMs > now ? [...this.#carriers].reverse() : this.#carriers;
      peer.dial = new Dial(this, peer.address, order, intent);
    }
  }

  /** Drops the messages queued for a peer, and reports their channels as unreachable. */
  #drop(peer: PeerState, why: string, cause: Cause = "other", more: Iterable<Channel> = []): void {
    this.#reportUnreachable(peer, new Set([...peer.outbox.clear(), ...more]), why, cause);
  }

  /** Deferred, so that no event fires before `send` has returned. */
  #reportUnreachable(
    peer: PeerState,
    about: Iterable<Channel>,
    why: string,
    cause: Cause = "other",
  ): void {
    const affected = [...about];
    if (affected.length === 0) return;
    const names = this.peers.namesOf(peer);
    setImmediate(() => {
      for (const name of names) {
        for (const channel of affected) this.#events.unreachable(name, channel, why, cause);
      }
    });
  }

  // Calls from carriers

  accepted(pipe: Pipe): PipeEvents | null {
    const why = connectionLimitRefusal(this.#sessions, pipe.remote);
    if (why !== null) {
      this.handshakeRefused(pipe.remote, why);
      return null;
    }
    const session = new Session(this, null);
    session.attach(pipe);
    this.#sessions.add(session);
    return session;
  }

  rejected(from: string, why: string): void {
    this.#counters.rejected(from, why, performance.now());
  }

  stray(): void {
    this.#counters.stray();
  }

  handshakeRefused(from: string, why: string): void {
    this.#counters.handshakesRefused++;
    this.rejected(from, why);
  }

  fault(from: string, error: unknown): void {
    this.#counters.fault(from, error);
  }

  get behind(): boolean {
    return this.#events.behind?.() ?? false;
  }

  get pace(): number {
    return this.#events.pace?.() ?? 1;
  }

  // Events from dials and sessions

  forbidden(ip: string): string | null {
    if (this.#credentials !== null) return null;
    if (!this.#options.plaintextAnywhere && !isLoopback(ip))
      return "plaintext is allowed only on loopback addresses";
    return this.#events.refusesPlaintext?.() ?? null;
  }

  introduction({ pipe, dialledAs, peer }: Session): Introduction {
    const greeting = this.#events.greeting?.(dialledAs ?? (peer as Peer).address);
    return { ...this.self, resetToken: pipe.resetToken, greeting };
  }

  whyNotAdmitted(who: Introduction): string | null {
    const tooOld = this.#events.refusesRelease?.(who) ?? null;
    if (tooOld !== null) return tooOld;
    return this.#events.admit?.(who.address, who.greeting ?? null) === false
      ? strangerReason
      : null;
  }

  visited(visit: Visit): Promise<string> | undefined {
    return this.#events.visited?.(visit);
  }

  began(session: Session, dial: Dial): void {
    this.#sessions.add(session);
    this.#dials.set(session, dial);
  }

  opened(session: Session): void {
    this.#counters.handshakes++;
    // For an incoming connection, the owner's check (`refuses`) waits for the hello, because the reply can give the reason.
    if (this.#closeIfRefused(session, session.dialled)) return;
    if (session.dialled) session.sayHello(this.#dials.get(session)?.intent ?? "meet");
  }

  #noteIssuer(session: Session, { address }: Introduction): void {
    const { certificate } = session.pipe;
    const peer = certificate === null ? null : describeCertificate(certificate);
    if (peer === null || this.refuses(session) !== null) return;
    if (peer.role === "issuer") this.#events.metIssuer?.(peer.name, address);
    else if (peer.role === "member") this.#events.metMember?.(peer.name);
  }

  refuses({ pipe: { certificate }, peer }: Session): string | null {
    return certificate === null
      ? null
      : (this.#events.refuses?.(certificate, peer?.address ?? null) ?? null);
  }

  metOtherCluster({ address, clusterId }: Introduction): void {
    this.#events.metOtherCluster?.(address, clusterId);
  }

  #refusalOf(session: Session, byName: boolean): string | null {
    if (this.#credentials === null) return this.#events.refusesPlaintext?.() ?? null;
    const { certificate, intermediates } = session.pipe;
    if (certificate === null) return "it has no certificate";
    // A certificate that expires during a session ends it gracefully (`#checkSession`).
    const atMs = session.peer === null ? Date.now() : Math.min(Date.now(), session.validUntilMs);
    return (
      this.#credentials.refusal(certificate, atMs, intermediates) ??
      (byName ? this.refuses(session) : null)
    );
  }

  #closeIfRefused(session: Session, byName = true): boolean {
    const refusal = this.#refusalOf(session, byName);
    if (refusal !== null) this.#closeAsRefused(session, refusal);
    return refusal !== null;
  }

  #closeAsRefused(session: Session, refusal: string): void {
    this.turnedAway(session, refusal);
    if (session.dialled) this.dialRefused(session, refusal, "refusedHere");
    session.abort(closeCodes.refused, refusal);
  }

  hello(session: Session, who: Introduction, intent: Intent): void {
    this.#noteIssuer(session, who);
    if (this.#closing) session.abort(closeCodes.going, "the node is stopping");
    else this.#arbitration.hello(session, who, intent);
  }

  welcome(session: Session, who: Introduction): void {
    this.#noteIssuer(session, who);
    this.#arbitration.welcome(session, who);
    // If this node has entered a cluster since its hello, reconnect, so that the peer learns of that before it gets any data.
    if (session.isProvisional && this.introduction(session).greeting?.marks.length) session.end();
  }

  refused(session: Session, refusal: Extract<Control, { type: "refused" }>): void {
    this.#arbitration.refused(session, refusal);
  }

  /**
   * Reports a round-trip time. The carrier's estimate is smoothed but in whole milliseconds, so for short round trips
   * the ping's time is used. Otherwise the smaller of the two is more accurate: a ping queues behind other data, and
   * quiche has been seen to report minutes when a ping took a millisecond.
   */
  rtt(session: Session, ms: number): void {
    if (session.peer === null) return;
    const carrierMs = session.pipe.rttMs;
    const smooth = carrierMs !== null && carrierMs >= pingBelowMs;
    this.#events.rtt(session.peer.address, smooth ? Math.min(carrierMs, ms) : ms);
  }

  drained(_session: Session): void {
    if (this.#closing) this.#endQuietSessions();
  }

  message(session: Session, channel: Channel, bytes: Uint8Array): void {
    assert(session.peer !== null, "a message comes from an identified peer");
    this.#events.message(session.peer, channel, bytes);
  }

  backlog(from: Peer, channel: Channel, ended: boolean): void {
    this.#events.backlog?.(from, channel, ended);
  }

  violation(session: Session, why: string): void {
    this.rejected(session.peer?.address ?? session.pipe.remote, why);
  }

  turnedAway(session: Session, why: string): void {
    this.handshakeRefused(session.pipe.remote, why);
  }

  connected(peer: PeerState, session: Session): void {
    this.#dials.delete(session);
    this.#migration.connected(peer, session, performance.now());
    if (session.dialled) {
      const tcp = session.pipe.kind === "tcp" && this.#carriers.length > 1;
      peer.tcpUntilMs = tcp ? performance.now() + tcpRememberedMs : 0;
    }
    for (const datagram of peer.outbox.takeDatagrams()) {
      this.#counters.datagram(session.datagram(datagram));
    }
    this.#measureRtt(session, performance.now());
    this.#reportDatagramBytes();
  }

  dialRefused(session: Session, why: string, cause: Cause): void {
    const dial = this.#dials.get(session);
    if (dial === undefined) return;
    dial.refused(why, cause);
    this.#events.refused?.(dial.to, why, cause);
  }

  dialFailed(dial: Dial, why: string, cause: Cause): void {
    const peer = this.peers.known(dial.to);
    if (peer === undefined) return;
    if (this.#migration.failed(peer, dial, performance.now())) {
      // The old session may have closed in the meantime.
      if (!peer.outbox.empty) this.connect(peer, "meet");
      return;
    }
    if (peer.dial !== dial) return;
    peer.dial = null;
    if (this.#arbitration.admitHeld(peer)) return;
    failed(peer, performance.now(), why, cause);
    this.#drop(peer, why, cause);
  }

  closed(session: Session, clean: boolean, why: string, cause?: Cause): void {
    this.#sessions.delete(session);
    const dial = this.#dials.get(session);
    this.#dials.delete(session);
    dial?.lost(session, why, cause);
    const peer = session.peer === null ? undefined : this.peers.known(session.peer.address);
    if (peer !== undefined && peer.session === session) {
      peer.session = null;
      const cut = peer.outbox.restart();
      if (this.#arbitration.useNext(peer)) {
        if (!clean) this.#reportUnreachable(peer, new Set([...session.used, ...cut]), why);
      } else if (clean) {
        if (!peer.outbox.empty) this.connect(peer, "meet");
      } else {
        this.#drop(peer, why, "other", new Set([...session.used, ...cut]));
      }
      this.#reportDatagramBytes();
    }
    if (peer?.next === session) peer.next = null;
    for (const state of this.peers.all()) if (state.held?.session === session) state.held = null;
    if (this.#closing) this.#endQuietSessions();
  }

  // Periodic checks

  #tick(): void {
    const now = performance.now();
    // If this process was stalled, that time must not count as its peers' silence.
    const slackMs = Math.max(0, now - this.#lastTickMs - 2 * tickMs);
    this.#lastTickMs = now;
    this.#alarm.setRoughly(tickMs);
    for (const carrier of this.#carriers) carrier.poll();
    for (const session of this.#sessions) {
      try {
        this.#checkSession(session, now, slackMs);
      } catch (error) {
        this.fault(session.pipe.remote, error);
        session.abort(closeCodes.broken, "internal error");
      }
    }
    for (const peer of this.peers.all()) {
      if (peer.overflowing.size > 0 && peer.outbox.bytes === 0) peer.overflowing.clear();
    }
    if (!this.#closing && this.pace === 1) {
      this.#migration.poll(this.peers.all(), now);
      this.#measureOldestRtt(now);
    }
    this.peers.prune(now);
    this.#reportDatagramBytes();
    if (this.#closing) this.#endQuietSessions();
  }

  #checkSession(session: Session, now: number, slackMs: number): void {
    session.poll(now, slackMs, this.pace);
    if (!session.usable) return;
    // A QUIC handshake cannot pass either, so the next dial falls back to TCP.
    if (session.pipe.isBlocked === true && this.#carriers.length > 1) {
      session.abort(closeCodes.broken, "the path loses UDP packets that carry data");
    }
    if (now - session.lastUsedMs > idleMs || Date.now() > session.validUntilMs) session.end();
  }

  /** Pings the active connection whose round-trip time was measured longest ago, or one whose estimate looks wrong. */
  #measureOldestRtt(now: number): void {
    if (now < this.#nextRttMs) return;
    let oldest: Session | null = null;
    for (const session of this.#sessions) {
      const { usable, nextRttMs, lastUsedMs } = session;
      if (!usable || now < nextRttMs || lastUsedMs <= nextRttMs - rttEveryMs) continue;
      const isDoubtful = now - lastUsedMs < rttGapMs && (session.pipe.rttMs ?? 0) > lateRttMs;
      if (isDoubtful || nextRttMs < (oldest?.nextRttMs ?? Infinity)) oldest = session;
      if (isDoubtful) break;
    }
    if (oldest === null) return;
    this.#nextRttMs = now + rttGapMs - tickMs / 2;
    this.#measureRtt(oldest, now);
  }

  #measureRtt(session: Session, now: number): void {
    session.nextRttMs = now + rttEveryMs;
    session.ping();
  }

  #reportDatagramBytes(): void {
    let least = Number.POSITIVE_INFINITY;
    for (const session of this.#sessions) {
      if (session.usable) least = Math.min(least, session.pipe.maxDatagramBytes - 1);
    }
    if (least === this.#datagramBytes || least === Number.POSITIVE_INFINITY) return;
    this.#datagramBytes = least;
    this.#events.datagramBytes(least);
  }

  /** During shutdown, ends the sessions that have nothing left to send, and calls `#onQuiet` once none remain. */
  #endQuietSessions(): void {
    for (const peer of this.peers.all()) {
      if (peer.session?.usable && peer.outbox.empty) peer.session.end();
    }
    const busy = [...this.#sessions].some((session) => session.peer !== null);
    const dialling = [...this.peers.all()].some((peer) => peer.dial !== null && !peer.outbox.empty);
    if (!busy && !dialling) this.#onQuiet?.();
  }
}
