/**
 * Runs all of a node's QUIC connections over one UDP socket: routes packets to connections, creates new connections,
 * limits handshakes from unknown peers, and drives quiche's timers. Packets are handled as they arrive. Sending is
 * batched until the event loop has read all waiting packets.
 */
import { Buffer } from "node:buffer";
import type { RemoteInfo, Socket } from "node:dgram";
import { isIPv4, isIPv6 } from "node:net";
import { performance } from "node:perf_hooks";
// The package's main entry point would load a hundred files besides quiche.
import { quiche } from "@matrixai/quic/native/index.js";
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { formatHostPort, unmapped, withoutZone } from "../address.ts";
import type { Credentials } from "../credentials.ts";
import { HandshakeLimits } from "../handshake-limits.ts";
import { Contention } from "../contention.ts";
import { helloTimeoutMs, maxHandshakes, retryFromHandshakes } from "../limits.ts";
import { type CarrierOwner, closeCodes, type PipeEvents } from "../pipe.ts";
import type { RotatingCarrier } from "../node-transport.ts";
import { dialledId, hintedBytes, keyOf, randomId } from "./connection-id.ts";
import { Deadlines } from "./deadlines.ts";
import { narrowestBytes } from "./interface-bytes.ts";
import {
  basePacketBytes,
  connectionIdBytes,
  formOf,
  maxPacketBytes,
  minInitialBytes,
} from "./packets.ts";
import { PacketBuffers } from "./packet-buffers.ts";
import { PathProbes } from "./path-probe.ts";
import { makeConfig, type QuicheConfig, setPacketBytes } from "./quic-config.ts";
import { QuicPipe, type QuicPipeOwner } from "./quic-pipe.ts";
import { ReadBudget } from "./read-budget.ts";
import { RetryTokens } from "./retry-token.ts";
import { endsInToken, StatelessResets } from "./stateless-reset.ts";
import { openSocket, sendPacket } from "./udp-socket.ts";

/** The limit on bytes queued for the kernel. Beyond it, connections wait too. */
const maxSendQueueBytes = 4 * 1024 * 1024;
/** How many ids of recently ended connections are kept, so that their late packets are not reported as unknown traffic. */
const maxEnded = 4096;

type Header = ReturnType<typeof quiche.Header.fromSlice>;

export class QuicCarrier implements RotatingCarrier, QuicPipeOwner {
  readonly kind = "quic";
  readonly contention = new Contention();
  readonly traffic = { bytesSent: 0, bytesReceived: 0 };
  readonly #socket: Socket;
  readonly #owner: CarrierOwner;
  readonly #local: { readonly host: string; readonly port: number };
  readonly #v6: boolean;
  #config: QuicheConfig;
  #resets: StatelessResets;
  readonly #tokens = new RetryTokens();
  readonly #handshakeLimits = new HandshakeLimits();
  readonly #probes: PathProbes;
  readonly #maxBytes: number;
  /** The pipes (connections), keyed by each of their connection ids. */
  readonly #pipes = new Map<string, QuicPipe>();
  /** The pipes by remote address, for stateless resets. */
  readonly #byRemote = new Map<string, Set<QuicPipe>>();
  readonly #keys = new Map<QuicPipe, string[]>();
  readonly #handshakes = new Set<QuicPipe>();
  readonly #ended = new Set<string>();
  readonly #budget = new ReadBudget();
  #dirty = new Set<QuicPipe>();
  #flushing: NodeJS.Immediate | null = null;
  readonly #deadlines = new Deadlines<QuicPipe>(
    () => this.#keys.keys(),
    this.contention,
    (pipe) => this.#guard(pipe, () => pipe.timeout()),
  );
  readonly #buffers = new PacketBuffers((error) => this.#onSendError(error));
  #closed = false;

  constructor(socket: Socket, owner: CarrierOwner, credentials: Credentials, maxBytes: number) {
    this.#socket = socket;
    this.#owner = owner;
    const { address, port } = socket.address();
    this.#v6 = isIPv6(address);
    this.#local = { host: withoutZone(address), port };
    this.#config = makeConfig(credentials);
    this.#resets = new StatelessResets(credentials.tls.key);
    this.#maxBytes = Math.min(Math.max(maxBytes, minInitialBytes), maxPacketBytes);
    this.#probes = new PathProbes(this.#maxBytes, (packet, ip, to) => this.#send(packet, ip, to));
    socket.on("message", (packet, from) => this.#onMessage(packet, from));
    socket.on("error", (error) =>
      this.#owner.rejected(formatHostPort(address, port), String(error)),
    );
  }

  /** @throws Error (a system error) if the address cannot be used. */
  static async listen(
    host: string,
    port: number,
    owner: CarrierOwner,
    credentials: Credentials,
    maxBytes = maxPacketBytes,
  ): Promise<QuicCarrier> {
    return new QuicCarrier(await openSocket(host, port), owner, credentials, maxBytes);
  }

  get port(): number {
    return this.#local.port;
  }

  rotate(credentials: Credentials): void {
    this.#config = makeConfig(credentials);
    this.#resets = new StatelessResets(credentials.tls.key);
  }

  dial(ip: string, port: number, events: PipeEvents): QuicPipe {
    const pipe = new QuicPipe(this, this.#dialable(ip), port, events);
    this.#keys.set(pipe, []);
    const known = this.#probes.known(pipe.ip, performance.now());
    const begin = (packetBytes: number): void => {
      if (pipe.over || this.#closed) return;
      this.#guard(pipe, () => this.#connect(pipe, packetBytes));
    };
    if (!this.#v6 && !isIPv4(ip)) {
      setImmediate(() => pipe.drop("this node listens on IPv4 and cannot reach an IPv6 address"));
    } else if (known !== null) {
      setImmediate(begin, known);
    } else {
      // Deferred, because `measure` may call back at once, and no event may fire before `dial` returns.
      setImmediate(() => this.#probes.measure(pipe.ip, port, performance.now(), begin));
    }
    return pipe;
  }

  poll(): void {
    const now = performance.now();
    for (const pipe of this.#handshakes) {
      if (now - pipe.startedMs <= helloTimeoutMs * (this.#owner.pace ?? 1)) continue;
      this.#guard(pipe, () => pipe.drop("the handshake timed out"));
    }
    for (const pipe of this.#keys.keys()) this.#guard(pipe, () => pipe.checkPath());
  }

  async close(): Promise<void> {
    this.#closed = true;
    if (this.#flushing !== null) clearImmediate(this.#flushing);
    this.#deadlines.close();
    for (const pipe of this.#keys.keys()) pipe.drop("the node is stopping");
    // Packets handed to the socket in this turn leave it in the next.
    await new Promise<void>((resolve) => {
      setImmediate(resolve);
    });
    await new Promise<void>((resolve) => {
      this.#socket.close(() => resolve());
    });
  }

  // Calls from pipes

  dirty(pipe: QuicPipe): void {
    this.#dirty.add(pipe);
    this.#flushing ??= setImmediate(() => this.#flush());
  }

  established(pipe: QuicPipe): void {
    this.#endHandshake(pipe);
    if (pipe.dialled) return;
    const events = this.#owner.accepted(pipe);
    if (events === null) pipe.close(closeCodes.refused, "too many connections");
    else pipe.events = events;
  }

  /** Stops counting the pipe's handshake, whether it succeeded or failed. */
  #endHandshake(pipe: QuicPipe): void {
    if (this.#handshakes.delete(pipe)) this.#handshakeLimits.end(pipe.ip);
  }

  handshakeFailed(pipe: QuicPipe, why: string): void {
    this.#owner.handshakeRefused(pipe.remote, why);
  }

  stray(): void {
    this.#owner.stray();
  }

  ended(pipe: QuicPipe): void {
    this.#endHandshake(pipe);
    this.#dirty.delete(pipe);
    for (const key of this.#keys.get(pipe) ?? []) {
      this.#pipes.delete(key);
      if (this.#ended.size >= maxEnded) this.#ended.clear();
      this.#ended.add(key);
    }
    this.#keys.delete(pipe);
    const there = this.#byRemote.get(pipe.remote);
    there?.delete(pipe);
    if (there?.size === 0) this.#byRemote.delete(pipe.remote);
  }

  packetBuffer(bytes: number): Buffer {
    const slab = this.#buffers.room(bytes);
    return slab.bytes.subarray(slab.used, slab.used + bytes);
  }

  sendPacket(pipe: QuicPipe, bytes: number): void {
    const slab = this.#buffers.room(bytes);
    const at = slab.used;
    if (bytes <= minInitialBytes) {
      // No path is too narrow for it, and a copy costs less than being told when the kernel has taken it.
      const packet = Buffer.allocUnsafe(bytes);
      slab.bytes.copy(packet, 0, at, at + bytes);
      this.#send(packet, pipe.ip, pipe.port);
      return;
    }
    slab.used += bytes;
    slab.waiting++;
    this.traffic.bytesSent += bytes;
    sendPacket(this.#socket, slab.bytes.subarray(at, at + bytes), pipe.ip, pipe.port, slab.taken);
  }

  /** Most send errors act like packet loss, which QUIC repairs. Only EMSGSIZE matters: packets are too large. */
  #onSendError(
    error: NodeJS.ErrnoException & { readonly address?: string; readonly port?: number },
  ): void {
    if (error.code !== "EMSGSIZE" || error.address === undefined) return;
    const remote = formatHostPort(unmapped(error.address), error.port ?? 0);
    for (const pipe of this.#byRemote.get(remote) ?? []) this.#guard(pipe, () => pipe.shrink());
  }

  probe({ ip, port }: QuicPipe, bytes: number, arrived: () => void): void {
    this.#probes.confirm(ip, port, bytes, arrived);
  }

  resetTokenOf(connectionId: Uint8Array): Uint8Array {
    return this.#resets.tokenOf(connectionId);
  }

  // Packets

  /** Handles an incoming packet. No exception escapes, whatever the packet contains or claims as its source. */
  #onMessage(packet: Buffer, from: RemoteInfo): void {
    if (from.port === 0) {
      this.#reject(from, "invalid source port 0");
      return;
    }
    try {
      this.#routePacket(packet, from);
    } catch (error) {
      this.#owner.fault(remoteOf(from), error);
    }
  }

  /** Runs work for one connection. An exception ends only that connection. */
  #guard(pipe: QuicPipe, work: () => unknown): void {
    try {
      work();
    } catch (error) {
      this.#owner.fault(pipe.remote, error);
      // `drop` frees the ids before it calls any handler, so this recursion ends.
      if (!pipe.over) this.#guard(pipe, () => pipe.drop("internal error"));
    }
  }

  #routePacket(packet: Buffer, from: RemoteInfo): void {
    this.traffic.bytesReceived += packet.length;
    this.#budget.packet();
    switch (formOf(packet)) {
      case "short": {
        const pipe = this.#pipes.get(packet.toString("latin1", 1, 1 + connectionIdBytes));
        if (pipe !== undefined) this.#guard(pipe, () => pipe.receive(packet));
        else this.#onStrayPacket(packet, from);
        return;
      }
      case "long":
        this.#onLongHeader(packet, from);
        return;
      default:
        if (this.#probes.received(packet, from.address, from.port, performance.now())) return;
        this.#rejectGarbage(from);
    }
  }

  #onLongHeader(packet: Buffer, from: RemoteInfo): void {
    let header: Header;
    try {
      header = quiche.Header.fromSlice(packet, connectionIdBytes);
    } catch {
      this.#rejectGarbage(from);
      return;
    }
    const key = keyOf(header.dcid);
    const pipe = this.#pipes.get(key);
    if (pipe !== undefined) {
      this.#guard(pipe, () => pipe.receive(packet));
      return;
    }
    if (this.#ended.has(key)) return;
    if (!quiche.versionIsSupported(header.version) || header.dcid.length < connectionIdBytes) {
      this.#rejectGarbage(from);
    } else if (header.ty === quiche.Type.Initial && packet.length >= minInitialBytes) {
      this.#onInitial(header, packet, from);
    } else {
      this.stray();
    }
  }

  #rejectGarbage(from: RemoteInfo): void {
    this.#reject(from, "not a Patina packet");
  }

  #reject(from: RemoteInfo, why: string): void {
    this.#owner.rejected(remoteOf(from), why);
  }

  /**
   * Handles a short-header packet of no known connection: either the peer's stateless reset, or a packet that needs
   * ours.
   */
  #onStrayPacket(packet: Buffer, from: RemoteInfo): void {
    const remote = remoteOf(from);
    for (const pipe of this.#byRemote.get(remote) ?? []) {
      if (!endsInToken(packet, pipe.expectedReset)) continue;
      pipe.reset();
      return;
    }
    const now = performance.now();
    const reset = this.#resets.answer(packet, now);
    if (reset !== null) this.#send(reset, from.address, from.port);
    if (!this.#ended.has(packet.toString("latin1", 1, 1 + connectionIdBytes))) this.stray();
  }

  /** Handles the Initial packet of a new connection. */
  #onInitial(header: Header, packet: Buffer, from: RemoteInfo): void {
    const source = remoteOf(from);
    const now = performance.now();
    const hasToken = header.token !== undefined && header.token.length > 0;
    let firstId: Uint8Array | null = null;
    if (hasToken) {
      firstId = this.#tokens.check(source, header.token as Uint8Array, now);
      if (firstId === null || header.dcid.length !== connectionIdBytes) {
        // The token may be from this node's last run.
        this.stray();
        return;
      }
    } else if (this.#handshakes.size >= retryFromHandshakes) {
      this.#retry(header, source, from, now);
      return;
    }
    if (this.#handshakes.size >= maxHandshakes) {
      this.#owner.handshakeRefused(source, "too many handshakes at once");
      return;
    }
    const why = this.#handshakeLimits.refusal(from.address, now);
    if (why !== null) {
      this.#owner.handshakeRefused(source, why);
      return;
    }
    this.#accept(header, firstId, packet, from);
  }

  #accept(header: Header, firstId: Uint8Array | null, packet: Buffer, from: RemoteInfo): void {
    const id = firstId === null ? randomId() : Uint8Array.from(header.dcid);
    const pipe = new QuicPipe(this, from.address, from.port, null);
    const hinted = hintedBytes(header.scid);
    // The dialling side has already probed sizes above the base.
    const whole = hinted === basePacketBytes ? narrowestBytes(performance.now()) : hinted;
    const sent = Math.min(hinted, whole, this.#maxBytes);
    setPacketBytes(this.#config, sent, this.#maxBytes);
    const remote = { host: withoutZone(from.address), port: from.port };
    const connection = quiche.Connection.accept(id, firstId, this.#local, remote, this.#config);
    this.#add(pipe, id);
    // Until our reply arrives, the peer sends to the id that it chose.
    if (firstId === null) this.#add(pipe, header.dcid);
    this.#handshakes.add(pipe);
    this.#handshakeLimits.begin(pipe.ip);
    pipe.begin(connection, id, this.#local);
    this.#guard(pipe, () => pipe.receive(packet));
  }

  #retry(header: Header, source: string, from: RemoteInfo, now: number): void {
    const token = this.#tokens.make(source, header.dcid, now);
    const out = Buffer.allocUnsafe(minInitialBytes);
    const id = randomId();
    const bytes = quiche.retry(header.scid, header.dcid, id, token, header.version, out);
    this.#send(out.subarray(0, bytes), from.address, from.port);
  }

  #connect(pipe: QuicPipe, carried: number): void {
    const packetBytes = Math.min(carried, this.#maxBytes);
    setPacketBytes(this.#config, packetBytes, packetBytes);
    const id = dialledId(packetBytes);
    const remote = { host: withoutZone(pipe.ip), port: pipe.port };
    this.#add(pipe, id);
    const connection = quiche.Connection.connect(null, id, this.#local, remote, this.#config);
    pipe.begin(connection, id, this.#local);
  }

  #add(pipe: QuicPipe, id: Uint8Array): void {
    const key = keyOf(id);
    this.#pipes.set(key, pipe);
    getOrAdd(this.#keys, pipe, () => []).push(key);
    getOrAdd(this.#byRemote, pipe.remote, () => new Set()).add(pipe);
  }

  /** The address in the form that the socket's address family needs. */
  #dialable(ip: string): string {
    return this.#v6 && isIPv4(ip) ? `::ffff:${ip}` : ip;
  }

  #send(bytes: Uint8Array, ip: string, port: number): void {
    if (this.#closed) return;
    this.traffic.bytesSent += bytes.length;
    sendPacket(this.#socket, bytes, ip, port);
  }

  // Flushing

  #flush(): void {
    this.#flushing = null;
    if (this.#closed) return;
    if (this.#socket.getSendQueueSize() > maxSendQueueBytes) {
      // The kernel's send queue is full. Retry shortly.
      setTimeout(() => {
        this.#flushing ??= setImmediate(() => this.#flush());
      }, 1);
      return;
    }
    const pipes = this.#dirty;
    this.#dirty = new Set();
    let left = this.#budget.turn(this.#owner.behind);
    const served: QuicPipe[] = [];
    for (const pipe of pipes) {
      let bytes = 0;
      this.#guard(pipe, () => {
        bytes = pipe.process(left);
      });
      left -= bytes;
      if (bytes > 0 && this.#dirty.delete(pipe)) served.push(pipe);
      this.#deadlines.note(pipe);
    }
    // Requeue the pipes that were read behind those that were not.
    for (const pipe of served) this.#dirty.add(pipe);
  }
}

function remoteOf({ address, port }: RemoteInfo): string {
  return formatHostPort(unmapped(address), port);
}
