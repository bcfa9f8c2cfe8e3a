/**
 * Encodes the messages by which nodes ask for purges and report their progress (`schedule.ts`), on the channel `host`. Release
 * 0.6.0 ignores them.
 */
import { Reader } from "../wire/reader.ts";
import { Writer } from "../wire/writer.ts";

/** How far a node has got with the writes that it held at some moment. */
export interface PurgeProgress {
  /** Whether a purge has covered them all. */
  readonly isCovered: boolean;
  /** The node's era (its last purge round), and whether that round erases old values. */
  readonly era: number;
  readonly erases: boolean;
  readonly erasedEra: number;
  /** What holds up the round or, once they are covered, the erasure; null if nothing is known to. */
  readonly why: string | null;
  /** The copies of old values that the node keeps on purpose, in words. */
  readonly kept: string | null;
}

export type PurgeMessage =
  /** To the leader of rounds. `era` is the sender's. */
  | { readonly kind: "askRound"; readonly era: number }
  /** The answer, if the leader's last attempt has failed. */
  | { readonly kind: "noRound"; readonly why: string }
  /** Asks the receiver to purge everything that it held `ageMs` ago. The answer repeats `id`. */
  | { readonly kind: "askProgress"; readonly id: number; readonly ageMs: number }
  | ({ readonly kind: "progress"; readonly id: number } & PurgeProgress);

const channelVersion = 1;
const kinds = { askRound: 80, noRound: 81, askProgress: 82, progress: 83 };
const flags = { isCovered: 1, erases: 2 };
const maxWhyChars = 1000;
/** A UTF-16 code unit takes at most three bytes in UTF-8. */
const maxWhyBytes = 3 * maxWhyChars;

export function encodePurgeMessage(message: PurgeMessage): Uint8Array {
  const w = new Writer();
  w.u8(channelVersion);
  w.u8(kinds[message.kind]);
  if ("id" in message) w.varint(message.id);
  if ("era" in message) w.varint(message.era);
  if (message.kind === "askProgress") w.varint(Math.floor(message.ageMs));
  if (message.kind === "progress") {
    w.varint(message.erasedEra);
    w.u8((message.isCovered ? flags.isCovered : 0) | (message.erases ? flags.erases : 0));
  }
  if ("why" in message) w.string((message.why ?? "").slice(0, maxWhyChars));
  if ("kept" in message) w.string((message.kept ?? "").slice(0, maxWhyChars));
  return w.finish();
}

/** Null for the channel's other messages. @throws WireError */
export function decodePurgeMessage(bytes: Uint8Array): PurgeMessage | null {
  const r = new Reader(bytes);
  if (r.u8() !== channelVersion) return null;
  switch (r.u8()) {
    case kinds.askRound:
      return { kind: "askRound", era: r.varint() };
    case kinds.noRound:
      return { kind: "noRound", why: r.string(maxWhyBytes) };
    case kinds.askProgress:
      return { kind: "askProgress", id: r.varint(), ageMs: r.varint() };
    case kinds.progress: {
      const [id, era, erasedEra, bits] = [r.varint(), r.varint(), r.varint(), r.u8()];
      const isCovered = (bits & flags.isCovered) !== 0;
      const erases = (bits & flags.erases) !== 0;
      const [why, kept] = [r.string(maxWhyBytes) || null, r.string(maxWhyBytes) || null];
      return { kind: "progress", id, era, erasedEra, isCovered, erases, why, kept };
    }
    default:
      return null;
  }
}
