/** Encodes bulletins, in which a node announces a stall and the changes that others may lack, without using a disk (`core/stall`). */
import type { Address } from "../base/ids.ts";
import { Reader } from "./reader.ts";
import { Writer } from "./writer.ts";

/** A cause is sent as its index in this list, so only append. */
export const stallCauses = [
  "busy",
  "merging",
  "migrating",
  "failing",
  "hung",
  "overloaded",
] as const;

/** Why work waits for a node's store. */
export interface Stall {
  /**
   * `merging` other nodes' versions and `migrating` are work for the cluster. `busy` is any other. An `overloaded` store
   * finishes one piece of work after the other, but too slowly.
   */
  readonly cause: (typeof stallCauses)[number];
  /** A description for the operator. */
  readonly detail: string;
  /** When the stall began, by the monotonic clock of the node that has this object. */
  readonly sinceMs: number;
}

/** A node's latest value for one of its own rows. The protocol does not read it. */
export interface Note {
  readonly key: string;
  readonly value: string;
  /** A version of that node with which the row has this value; null while the node has not stored it. */
  readonly version: number | null;
}

/** Identifies a bulletin. Within one epoch (run) of its origin, the one with the higher serial replaces the other. */
export interface Edition {
  readonly origin: Address;
  readonly epoch: number;
  readonly serial: number;
}

export interface Bulletin extends Edition {
  readonly stall: Stall | null;
  readonly notes: readonly Note[];
}

export type BulletinMessage =
  | { readonly kind: "bulletins"; readonly bulletins: readonly Bulletin[] }
  /** The bulletins that the sender takes to be in force. */
  | { readonly kind: "editions"; readonly editions: readonly Edition[]; readonly isReply: boolean };

const channelVersion = 1;
const kinds = { bulletins: 50, editions: 51 };
const maxOrigins = 65_536;
const maxAddressBytes = 512;
const maxDetailChars = 300;
/** The limit on `sizeOfNotes` for one bulletin. */
export const maxNotesSize = 512 * 1024;
const sizeOfEmptyNote = 32;
/** A UTF-16 code unit takes at most three bytes in UTF-8. */
const bytesPerChar = 3;

export function sizeOfNotes(notes: readonly Pick<Note, "key" | "value">[]): number {
  return notes.reduce(
    (sum, { key, value }) => sum + sizeOfEmptyNote + key.length + value.length,
    0,
  );
}

/** @param nowMs turns the start of a stall into its age, since monotonic clocks have nothing in common */
export function encodeBulletinMessage(message: BulletinMessage, nowMs: number): Uint8Array {
  const w = new Writer();
  w.u8(channelVersion);
  w.u8(kinds[message.kind]);
  if (message.kind === "editions") {
    w.u8(Number(message.isReply));
    w.list(message.editions, (edition) => writeEdition(w, edition));
  } else {
    w.list(message.bulletins, (bulletin) => writeBulletin(w, bulletin, nowMs));
  }
  return w.finish();
}

/** Null for the channel's other messages. @throws WireError */
export function decodeBulletinMessage(bytes: Uint8Array, nowMs: number): BulletinMessage | null {
  const r = new Reader(bytes);
  if (r.u8() !== channelVersion) return null;
  const listOf = <T>(read: () => T): T[] => r.list(3, maxOrigins, read);
  switch (r.u8()) {
    case kinds.editions:
      return { kind: "editions", isReply: r.u8() === 1, editions: listOf(() => readEdition(r)) };
    case kinds.bulletins:
      return { kind: "bulletins", bulletins: listOf(() => readBulletin(r, nowMs)) };
    default:
      return null;
  }
}

function writeEdition(w: Writer, { origin, epoch, serial }: Edition): void {
  w.string(origin);
  w.varint(epoch);
  w.varint(serial);
}

function readEdition(r: Reader): Edition {
  return { origin: r.string(maxAddressBytes) as Address, epoch: r.varint(), serial: r.varint() };
}

function writeBulletin(w: Writer, bulletin: Bulletin, nowMs: number): void {
  const { stall, notes } = bulletin;
  writeEdition(w, bulletin);
  w.u8(stall === null ? 0 : 1 + stallCauses.indexOf(stall.cause));
  if (stall !== null) {
    w.string(stall.detail.slice(0, maxDetailChars).toWellFormed());
    w.varint(Math.min(Math.max(0, Math.round(nowMs - stall.sinceMs)), Number.MAX_SAFE_INTEGER));
  }
  w.list(notes, ({ key, value, version }) => {
    w.string(key);
    w.string(value);
    w.varint(version === null ? 0 : 1 + version);
  });
}

function readBulletin(r: Reader, nowMs: number): Bulletin {
  const edition = readEdition(r);
  const stall = readStall(r, nowMs);
  const readText = (): string => r.string(maxNotesSize * bytesPerChar);
  const notes = r.list(3, maxNotesSize / sizeOfEmptyNote, (): Note => {
    const [key, value, stored] = [readText(), readText(), r.varint()];
    return { key, value, version: stored === 0 ? null : stored - 1 };
  });
  return { ...edition, stall, notes };
}

function readStall(r: Reader, nowMs: number): Stall | null {
  const code = r.u8();
  if (code === 0) return null;
  // A later release may know further causes.
  const cause = stallCauses[code - 1] ?? "busy";
  return { cause, detail: r.string(maxDetailChars * bytesPerChar), sinceMs: nowMs - r.varint() };
}
