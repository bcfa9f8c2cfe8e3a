/**
 * The messages with which two nodes open, check and close a session. They travel on the control lane (stream). Each is one frame:
 * a kind, then fields in the encoding of `core/wire`. Newer releases may append fields, which older ones ignore.
 */
import { Buffer } from "node:buffer";
import type { Address } from "../../../core/base/ids.ts";
import { maxAddressBytes } from "../../../core/wire/limits.ts";
import { Reader } from "../../../core/wire/reader.ts";
import { WireError } from "../../../core/wire/wire-error.ts";
import { Writer } from "../../../core/wire/writer.ts";
import { type Greeting, readGreeting, writeGreeting } from "../../../core/lineage/greeting.ts";
import { FrameQueue } from "./frames.ts";

/** Incremented when frames or lanes change in a way that older releases would misread. */
export const protocolVersion = 1;

const kinds = { hello: 1, welcome: 2, refused: 3, bye: 4, done: 5, ping: 6, pong: 7 } as const;

export interface Introduction {
  readonly version: number;
  readonly clusterId: number;
  /** The address that the node advertises. */
  readonly address: Address;
  /** 32 random hex digits chosen at process start, so that peers can detect a restart. */
  readonly instance: string;
  /** The stateless reset token (see `stateless-reset.ts`); empty if the carrier needs none. */
  readonly resetToken: Uint8Array;
  /** Shows which cluster the node belongs to (`core/lineage`). Absent before release 0.4.0, or if there is no replica. */
  readonly greeting?: Greeting | undefined;
}

/** `duplicate`: the two are connected, or about to be, by another connection. */
export type RefusalCode = "turnedAway" | "duplicate" | "self";

/**
 * Why a side dials.
 * - `meet`: to connect.
 * - `replace`: to connect, and it knows of no other connection, whatever the other side believes.
 * - `move`: a connection exists, and this one is to take over from it.
 */
export type Intent = (typeof intents)[number];

export type Control =
  /** The first message, sent by the side that dialled. */
  | { readonly type: "hello"; readonly who: Introduction; readonly intent: Intent }
  | { readonly type: "welcome"; readonly who: Introduction }
  | {
      readonly type: "refused";
      readonly code: RefusalCode;
      readonly address: Address;
      readonly reason: string;
    }
  /** The sender is done. `frames` is how many frames it sent on the channels' lanes. */
  | { readonly type: "bye"; readonly frames: number }
  /** All frames counted in the peer's bye have arrived. */
  | { readonly type: "done" }
  | { readonly type: "ping" }
  | { readonly type: "pong" };

const intents = ["meet", "replace", "move"] as const;
const refusalCodes: readonly RefusalCode[] = ["turnedAway", "duplicate", "self"];
const maxReasonBytes = 1000;
const maxTokenBytes = 64;

/** Part of the wire format: a refusal has no field for cluster ids, so every release reads them from this text. */
export function otherClusterReason(refused: number, refusing: number): string {
  return `it belongs to the cluster with id ${refused}, this node to ${refusing}`;
}

/** The ids in a text that quotes `otherClusterReason`; null for any other text. */
export function clusterIdsIn(text: string): readonly [refused: number, refusing: number] | null {
  const match = /it belongs to the cluster with id (\d+), this node to (\d+)/.exec(text);
  return match === null ? null : [Number(match[1]), Number(match[2])];
}

/** The reason for refusing a peer of another cluster (`core/lineage`). Peers match this text, so it must not change. */
export const strangerReason = "it belongs to a cluster with another history";
export const isStrangerReason = (text: string): boolean => text.includes(strangerReason);
/** Recognizes the TLS alert `unknown_ca`. The QUIC and TCP carriers both use these words, whichever side has sent it. */
export const isOtherAuthorityReason = (text: string): boolean =>
  text.includes("the certificate was not issued by");

export function encodeControl(control: Control): Uint8Array {
  const writer = new Writer();
  writer.u8(kinds[control.type]);
  switch (control.type) {
    case "hello":
      writeIntroduction(writer, control.who);
      writer.u8(intents.indexOf(control.intent));
      break;
    case "welcome":
      writeIntroduction(writer, control.who);
      break;
    case "refused":
      writer.u8(refusalCodes.indexOf(control.code));
      writer.string(control.address);
      writer.string(control.reason.slice(0, 300));
      break;
    case "bye":
      writer.varint(control.frames);
      break;
    case "done":
    case "ping":
    case "pong":
      break;
    default:
      control satisfies never;
  }
  if ("who" in control && control.who.greeting) writeGreeting(writer, control.who.greeting);
  return writer.finish();
}

/** A refusal with its frame header, for a connection on which no session has written. */
export function refusalFrame(reason: string): Uint8Array {
  const frames = new FrameQueue();
  // Only the refusal of a duplicate needs the address.
  frames.push(
    encodeControl({ type: "refused", code: "turnedAway", address: "" as Address, reason }),
  );
  const bytes = Buffer.alloc(frames.bytes);
  frames.fill(bytes);
  return bytes;
}

/** @returns null if the bytes cannot be decoded; such a frame ends the connection. */
export function decodeControl(bytes: Uint8Array): Control | null {
  try {
    return read(new Reader(bytes));
  } catch (error) {
    if (error instanceof WireError) return null;
    throw error;
  }
}

function read(reader: Reader): Control | null {
  switch (reader.u8()) {
    case kinds.hello: {
      const who = readIntroduction(reader);
      const intent = intents[reader.u8()] ?? "meet";
      return { type: "hello", who: withGreeting(who, reader), intent };
    }
    case kinds.welcome:
      return { type: "welcome", who: withGreeting(readIntroduction(reader), reader) };
    case kinds.refused: {
      const code = refusalCodes[reader.u8()] ?? "turnedAway";
      const address = reader.string(maxAddressBytes) as Address;
      return { type: "refused", code, address, reason: reader.string(maxReasonBytes) };
    }
    case kinds.bye:
      return { type: "bye", frames: reader.varint() };
    case kinds.done:
      return { type: "done" };
    case kinds.ping:
      return { type: "ping" };
    case kinds.pong:
      return { type: "pong" };
    default:
      return null;
  }
}

function withGreeting(who: Introduction, reader: Reader): Introduction {
  return reader.remaining === 0 ? who : { ...who, greeting: readGreeting(reader) };
}

function writeIntroduction(writer: Writer, who: Introduction): void {
  writer.varint(who.version);
  writer.varint(who.clusterId);
  writer.string(who.address);
  writer.id(who.instance);
  writer.bytes(who.resetToken);
}

function readIntroduction(reader: Reader): Introduction {
  return {
    version: reader.varint(),
    clusterId: reader.varint(),
    address: reader.string(maxAddressBytes) as Address,
    instance: reader.id(),
    resetToken: Uint8Array.from(reader.bytes(maxTokenBytes)),
  };
}
