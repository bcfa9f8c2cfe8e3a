import type { Plane } from "../../core/node/event.ts";

/** The planes (classes of messages: membership, broadcast, anti-entropy) by number. The reverse mapping follows. */
export const planes: readonly Plane[] = ["swim", "gossip", "sync"];
export const planeIndex: Readonly<Record<Plane, number>> = { swim: 0, gossip: 1, sync: 2 };

/** A stream's bytes travel in packets of this size, each of which may be lost. */
export const packetBytes = 1200;

/** One message on its way. A duplicate is the same packet arriving twice. */
export class Packet {
  /** The message id, unique in the run. */
  readonly m: number;
  readonly from: number;
  readonly to: number;
  /** Index into `planes`. */
  readonly plane: number;
  readonly reliable: boolean;
  readonly kind: string;
  readonly bytes: Uint8Array;
  readonly sentUs: number;
  /** The sender's boot number. The next field has the receiver's, or −1 if it was down. */
  readonly fromBoot: number;
  readonly toBoot: number;
  /**
   * A reliable message's link (−1: none) and the generation of its connection. A broken connection loses all its
   * messages.
   */
  link = -1;
  generation = 0;
  /** How long it waited for bandwidth, which is no part of a connection's round-trip time. */
  queuedUs = 0;
  /** Whether other messages overtake it while it waits for bandwidth. */
  bulk = false;
  /** Whether the sender had to retransmit it. */
  retransmitted = false;
  /** Whether a retransmission was drawn in advance, and a link fault may yet lose it. */
  isUndecided = false;
  /** Whether bits were flipped in transit. */
  corrupt = false;

  constructor(
    m: number,
    from: number,
    to: number,
    plane: number,
    reliable: boolean,
    kind: string,
    bytes: Uint8Array,
    sentUs: number,
    fromBoot: number,
    toBoot: number,
  ) {
    this.m = m;
    this.from = from;
    this.to = to;
    this.plane = plane;
    this.reliable = reliable;
    this.kind = kind;
    this.bytes = bytes;
    this.sentUs = sentUs;
    this.fromBoot = fromBoot;
    this.toBoot = toBoot;
  }
}

/** Marks a message of a module's protocol as a call, or as the reply to one. */
export interface Envelope {
  readonly id: string;
  readonly isReply: boolean;
  readonly reliable: boolean;
}

/** Shared by payloads, whose bytes nobody reads or writes. */
const zeros = new ArrayBuffer(65_536);

/** The bytes of a message of a module's protocol. Only their number counts; the content travels as text. */
export class Payload extends Uint8Array {
  readonly json: string;
  readonly envelope: Envelope | undefined;

  constructor(size: number, json: string, envelope?: Envelope) {
    super(size <= zeros.byteLength ? zeros : new ArrayBuffer(size), 0, size);
    this.envelope = envelope;
    this.json = json;
  }
}
