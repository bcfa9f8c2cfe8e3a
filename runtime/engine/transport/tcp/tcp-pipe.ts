/** Implements `Pipe`, the transport's interface to one connection, for TCP with or without TLS. */
import type { Buffer } from "node:buffer";
import type { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { TLSSocket } from "node:tls";
import { assert } from "../../../../core/base/assert.ts";
import { peerChainOf } from "../../security/certificate-info.ts";
import { formatHostPort, unmapped } from "../address.ts";
import { refusalFrame } from "../control.ts";
import { writeBytes } from "../limits.ts";
import { closeCodes, controlLane } from "../pipe.ts";
import type { CloseCode, Pipe, PipeEvents, Traffic } from "../pipe.ts";
import { Backlog } from "./backlog.ts";
import type { Reading, ReadingPipe } from "./reading.ts";
import { causeOf, reasonOf } from "./tcp-errors.ts";
import {
  datagramLane,
  maxTcpDatagramBytes,
  recordHeader,
  recordHeaderBytes,
  RecordReader,
} from "./records.ts";
import type { Cause } from "../transport.ts";

/** Bytes that a socket buffers before messages must wait: enough to fill the path, few enough not to delay datagrams. */
const highWaterBytes = 256 * 1024;
/** A datagram is dropped if more than this is buffered. It exceeds `highWaterBytes`, so messages cannot starve datagrams. */
const datagramWaterBytes = 384 * 1024;

/** A pipe's callbacks to its carrier. */
export interface TcpPipeOwner {
  over(pipe: TcpPipe): void;
  /** A handler threw while processing received data, and the connection is closed for it. */
  fault(pipe: TcpPipe, error: unknown): void;
}

export class TcpPipe implements Pipe, ReadingPipe {
  readonly kind: "tcp" | "plaintext";
  readonly remote: string;
  readonly dialled: boolean;
  readonly maxDatagramBytes = maxTcpDatagramBytes;
  readonly rttMs = null;
  readonly resetToken = new Uint8Array(0);
  readonly startedMs = performance.now();
  certificate: X509Certificate | null = null;
  intermediates: readonly X509Certificate[] = [];
  heardMs = performance.now();
  events: PipeEvents | null;
  opened = false;
  over = false;
  readonly #socket: Socket;
  readonly #traffic: Traffic;
  readonly #records = new RecordReader();
  readonly #reading: Reading;
  readonly #backlog = new Backlog();
  readonly #owner: TcpPipeOwner;
  #waking = false;
  #writing = false;
  #hasWritten = false;

  constructor(
    socket: Socket,
    remote: { readonly ip: string; readonly port: number },
    events: PipeEvents | null,
    traffic: Traffic,
    reading: Reading,
    owner: TcpPipeOwner,
  ) {
    this.#socket = socket;
    this.kind = socket instanceof TLSSocket ? "tcp" : "plaintext";
    this.remote = formatHostPort(unmapped(remote.ip), remote.port);
    this.dialled = events !== null;
    this.events = events;
    this.#traffic = traffic;
    this.#reading = reading;
    this.#owner = owner;
    socket.setNoDelay(true);
    socket.on("data", (bytes: Buffer) => this.#guard(() => this.#onData(bytes)));
    socket.on("drain", () => this.#guard(() => this.#writable()));
    socket.on("error", (error) =>
      this.#guard(() => this.#onDisconnect(reasonOf(error), causeOf(error))),
    );
    socket.on("close", () => this.#guard(() => this.#onDisconnect("the connection was closed")));
  }

  get waitingBytes(): number {
    return this.#backlog.bytes;
  }

  handOn(most: number): number {
    let left = most;
    this.#guard(() => {
      left -= this.#backlog.take(most, (lane, part) => this.events?.data(lane, part));
    });
    return most - left;
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  get bufferedBytes(): number {
    return this.over ? 0 : this.#socket.writableLength;
  }

  /** The carrier's handshake is complete. */
  open(): void {
    this.#guard(() => this.#open());
  }

  #open(): void {
    assert(!this.opened, "a pipe opens once");
    if (this.over) return;
    this.opened = true;
    if (this.#socket instanceof TLSSocket) {
      [this.certificate = null, ...this.intermediates] = peerChainOf(this.#socket);
    }
    this.events?.opened();
  }

  capacity(_lane: number): number {
    if (!this.opened || this.over) return 0;
    const room = highWaterBytes - this.#socket.writableLength - recordHeaderBytes;
    return Math.max(0, Math.min(room, writeBytes));
  }

  write(lane: number, bytes: Uint8Array): void {
    this.#hasWritten = true;
    this.#cork();
    this.#socket.write(recordHeader(lane, bytes.length));
    this.#socket.write(Uint8Array.from(bytes));
    this.#traffic.bytesSent += bytes.length + recordHeaderBytes;
  }

  datagram(bytes: Uint8Array): boolean {
    if (!this.opened || this.over || bytes.length > maxTcpDatagramBytes) return false;
    if (this.#socket.writableLength > datagramWaterBytes) return false;
    this.#cork();
    this.#socket.write(recordHeader(datagramLane, bytes.length));
    this.#socket.write(bytes);
    this.#traffic.bytesSent += bytes.length + recordHeaderBytes;
    return true;
  }

  wake(): void {
    if (this.#waking) return;
    this.#waking = true;
    setImmediate(() => {
      this.#waking = false;
      this.#guard(() => this.#writable());
    });
  }

  expectReset(_token: Uint8Array): void {
    // TCP needs no reset token: it reports a peer's restart itself.
  }

  close(code: CloseCode, reason: string): void {
    if (this.over) return;
    // Unlike QUIC, TCP closes without a reason. The peer must learn that it is refused, or it takes this node for down.
    if (code === closeCodes.refused && !this.dialled && !this.#hasWritten)
      this.write(controlLane, refusalFrame(reason));
    this.events = null;
    this.#end();
    // Flush what was written, but cut off a peer that never reads it.
    this.#socket.end();
    this.#socket.removeAllListeners("data");
    this.#socket.resume();
    const cut = setTimeout(() => this.#socket.destroy(), 1000);
    cut.unref();
    this.#socket.once("close", () => clearTimeout(cut));
  }

  /** Ends a dial whose peer is not trusted. The handshake's last message is still sent, but nothing is read. */
  refuse(reason: string): void {
    const { events } = this;
    this.close(closeCodes.refused, reason);
    this.#guard(() => events?.closed(null, reason, "refusedHere"));
  }

  finish(reason: string, cause?: Cause): void {
    if (this.over) return;
    this.#socket.destroy();
    this.#end();
    const { events } = this;
    this.events = null;
    // A graceful close never gets here, because the peer's `done` is read first.
    events?.closed(null, reason, cause);
  }

  #end(): void {
    this.over = true;
    this.#backlog.clear();
    this.#reading.discard(this);
    this.#owner.over(this);
  }

  /** Runs work for this connection. An exception ends only this connection. */
  #guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#owner.fault(this, error);
      try {
        this.finish("internal error");
      } catch (again) {
        // `finish` destroys the socket before it calls any handler, so only the error is left to report.
        this.#owner.fault(this, again);
      }
    }
  }

  /** Delivers everything that was received, then ends the pipe. */
  #onDisconnect(reason: string, cause?: Cause): void {
    if (!this.over) this.handOn(Number.POSITIVE_INFINITY);
    this.finish(reason, cause);
  }

  /** Batches the writes of one event loop turn. */
  #cork(): void {
    if (this.#writing) return;
    this.#writing = true;
    this.#socket.cork();
    setImmediate(() => {
      this.#writing = false;
      this.#socket.uncork();
    });
  }

  #writable(): void {
    if (this.opened && !this.over) this.events?.writable();
  }

  /** @param bytes owned by this pipe, so they need no copy. */
  #onData(bytes: Buffer): void {
    this.#traffic.bytesReceived += bytes.length;
    this.heardMs = performance.now();
    const well = this.#records.push(
      bytes,
      (lane, part) => {
        if (lane === controlLane) this.events?.data(lane, part);
        else this.#backlog.push(lane, part);
      },
      (datagram) => this.events?.datagramReceived(datagram),
    );
    if (this.over) return;
    if (well) this.#reading.arrived(this, bytes.length);
    else this.finish("received data that is not Patina's protocol");
  }
}
