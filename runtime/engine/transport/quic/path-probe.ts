/**
 * Path MTU discovery. Before the first connection to a host, probes of several sizes are sent, and the host confirms
 * each one that arrives with a short answer (compare RFC 8899). Probes are not QUIC packets, and only their length
 * matters. Each end of a connection then confirms the size for its own direction (`path-length.ts`).
 *
 *     probe   1 byte 0x01, "patina" , 8 bytes nonce, padding
 *     answer  1 byte 0x02, "patina" , 8 bytes nonce, 2 bytes the probe's length
 */
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { isLoopback, unmapped } from "../address.ts";
import { bytesTo, carriedBy, ownAddresses } from "./interface-bytes.ts";
import { basePacketBytes, maxPacketBytes, minInitialBytes, wellKnownBytes } from "./packets.ts";

const mark = Buffer.from("patina");
const nonceBytes = 8;
const headBytes = 1 + mark.length + nonceBytes;
const answerBytes = headBytes + 2;

/** How long to wait for answers. Paths that allow large packets are short, so a longer wait is not worth it. */
const waitMs = 50;
/** How long `confirm` waits for its answer. That delays nothing else, so it can allow for the longest round trip. */
const confirmMs = 3000;
const rememberedMs = 600_000;
/** A shorter cache time if no probe was answered: the peer may not have been running. */
const expiryMs = 30_000;
const maxRemembered = 4096;
/** The limit on answers per second, across all senders. */
const maxAnswersPerSecond = 500;

export type SendPacket = (packet: Uint8Array, ip: string, port: number) => void;

interface Measurement {
  readonly target: string;
  readonly largest: number;
  found: number;
  readonly done: (bytes: number) => void;
}

export class PathProbes {
  readonly #maxBytes: number;
  readonly #send: SendPacket;
  readonly #bytesTo: typeof bytesTo;
  readonly #known = new Map<string, { readonly bytes: number; readonly untilMs: number }>();
  readonly #open = new Map<string, Measurement>();
  #second = 0;
  #answers = 0;

  /**
   * @param maxBytes the largest size to probe.
   * @param carried finds the largest packet that the local interface sends unfragmented
   */
  constructor(maxBytes: number, send: SendPacket, carried = bytesTo) {
    this.#maxBytes = maxBytes;
    this.#send = send;
    this.#bytesTo = carried;
  }

  /** The cached packet size for this address, or null. */
  known(ip: string, nowMs: number): number | null {
    const known = this.#known.get(ip);
    return known !== undefined && known.untilMs > nowMs ? known.bytes : null;
  }

  /** Calls `done` once, soon after `waitMs` at the latest. */
  measure(ip: string, port: number, nowMs: number, done: (bytes: number) => void): void {
    const host = unmapped(ip);
    if (isLocal(host) && carriedBy("lo") >= maxPacketBytes + 48) {
      // No need to probe: packets do not leave the machine.
      this.learn(ip, maxPacketBytes, nowMs);
      done(maxPacketBytes);
      return;
    }
    this.#bytesTo(host, port, (carried) => this.#probe(ip, port, carried, nowMs, done));
  }

  /** Probes only sizes that the local interface supports. Larger probes would be fragmented and still arrive. */
  #probe(
    ip: string,
    port: number,
    carried: number,
    nowMs: number,
    done: (bytes: number) => void,
  ): void {
    const base = Math.max(minInitialBytes, Math.min(basePacketBytes, carried));
    const most = Math.min(carried, this.#maxBytes);
    const sizes = wellKnownBytes.filter((size) => size <= most).toReversed();
    const largest = sizes[0];
    if (largest === undefined) {
      this.learn(ip, base, nowMs);
      done(base);
      return;
    }
    const nonce = randomBytes(nonceBytes);
    const key = nonce.toString("hex");
    const finish = (bytes: number): void => {
      clearTimeout(timer);
      this.#open.delete(key);
      this.learn(ip, bytes, nowMs, bytes === base ? expiryMs : rememberedMs);
      done(bytes);
    };
    const measurement: Measurement = { target: ip, largest, found: base, done: finish };
    const expired = (): void => {
      if (this.#open.has(key)) finish(measurement.found);
    };
    // A busy event loop runs timers before I/O, so let it read the answers that have arrived first.
    const timer = setTimeout(() => setImmediate(expired), waitMs);
    this.#open.set(key, measurement);
    for (const size of sizes) this.#send(encodeProbe(nonce, size), ip, port);
  }

  /** Calls `arrived` if a packet of this size reaches the peer. */
  confirm(ip: string, port: number, bytes: number, arrived: () => void): void {
    const nonce = randomBytes(nonceBytes);
    const key = nonce.toString("hex");
    this.#open.set(key, { target: ip, largest: bytes, found: 0, done: arrived });
    setTimeout(() => this.#open.delete(key), confirmMs).unref();
    this.#send(encodeProbe(nonce, bytes), ip, port);
  }

  learn(ip: string, bytes: number, nowMs: number, forMs = rememberedMs): void {
    if (this.#known.size >= maxRemembered) this.#known.clear();
    this.#known.set(ip, { bytes, untilMs: nowMs + forMs });
  }

  /** Handles a packet that is not QUIC. @returns whether it was a probe or an answer. */
  received(packet: Uint8Array, ip: string, port: number, nowMs: number): boolean {
    if (packet.length < answerBytes || !mark.equals(packet.subarray(1, 1 + mark.length))) {
      return false;
    }
    if (packet[0] === 1) {
      this.#answer(packet, ip, port, nowMs);
      return true;
    }
    const answer = decodeAnswer(packet);
    if (answer === null) return false;
    const open = this.#open.get(answer.nonce);
    if (open === undefined) return true;
    const { bytes } = answer;
    if (bytes > open.found && bytes <= open.largest) open.found = bytes;
    if (open.found === open.largest) open.done(open.found);
    return true;
  }

  #answer(probe: Uint8Array, ip: string, port: number, nowMs: number): void {
    // The path allows this size, but this node does not.
    if (probe.length > this.#maxBytes) return;
    const second = Math.floor(nowMs / 1000);
    if (second !== this.#second) {
      this.#second = second;
      this.#answers = 0;
    }
    if (++this.#answers > maxAnswersPerSecond) return;
    const answer = Buffer.alloc(answerBytes);
    answer.set(probe.subarray(0, headBytes));
    answer[0] = 2;
    answer.writeUInt16BE(probe.length, headBytes);
    this.#send(answer, ip, port);
  }
}

/** @param nonce 8 bytes. @param bytes how long the packet is: 17 or more. */
export function encodeProbe(nonce: Uint8Array, bytes: number): Buffer {
  const probe = Buffer.alloc(bytes);
  probe[0] = 1;
  probe.set(mark, 1);
  probe.set(nonce, 1 + mark.length);
  return probe;
}

/** Returns the nonce in hex and the length of the answered probe, or null if the packet is not an answer. */
export function decodeAnswer(
  packet: Uint8Array,
): { readonly nonce: string; readonly bytes: number } | null {
  if (packet[0] !== 2 || packet.length !== answerBytes) return null;
  if (!mark.equals(packet.subarray(1, 1 + mark.length))) return null;
  const view = Buffer.from(packet.buffer, packet.byteOffset, packet.length);
  const nonce = view.toString("hex", 1 + mark.length, headBytes);
  return { nonce, bytes: view.readUInt16BE(headBytes) };
}

/** Whether packets to this address stay on this machine. */
function isLocal(ip: string): boolean {
  return isLoopback(ip) || ownAddresses().some(([, address]) => address === ip);
}
