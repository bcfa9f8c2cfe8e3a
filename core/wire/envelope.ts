/**
 * The envelope of every message, and the only place where bytes from outside become messages. Byte 0 is the wire
 * version, byte 1 the kind, then come the fields of that kind. Messages, and records in lists, grow only at their end,
 * so an older program reads what it knows and counts the rest. Unknown kinds are counted and dropped.
 */
import { type MessageKind, messageKinds } from "./kinds.ts";
import { Reader } from "./reader.ts";
import { WireError } from "./wire-error.ts";
import type { Writer } from "./writer.ts";

export const wireVersion = 1;

/** The size of the envelope: one byte each for the wire version and the kind. */
export const envelopeBytes = 2;

/** Empties `w` and begins a message in it. */
export function beginMessage(w: Writer, kind: MessageKind): void {
  w.reset();
  w.u8(wireVersion);
  w.u8(messageKinds[kind]);
}

/** Reads the fields of one kind. Throws WireError, and nothing else, on malformed bytes. */
export type Decoder<Message> = (r: Reader) => Message;

/** Decoders by kind number: what one plane (class of messages, such as `gossip` or `sync`) understands. */
export type DecoderTable<Message> = readonly (Decoder<Message> | undefined)[];

export function decoderTable<Message>(
  decoders: Readonly<Partial<Record<MessageKind, Decoder<Message>>>>,
): DecoderTable<Message> {
  const table: (Decoder<Message> | undefined)[] = Array.from({ length: 256 }, () => undefined);
  for (const [kind, number] of Object.entries(messageKinds)) {
    table[number] = decoders[kind as MessageKind];
  }
  return table;
}

export type Decoded<Message> =
  /** `unknownField`: a newer release added fields, which were skipped. */
  | { readonly type: "message"; readonly message: Message; readonly unknownField: boolean }
  /** A kind that only a newer release knows. */
  | { readonly type: "unknownKind"; readonly kind: number }
  /** The bytes are not a valid message of this plane. */
  | { readonly type: "rejected"; readonly why: string };

/** Shared, since messages are decoded one at a time. */
const reader = new Reader(new Uint8Array(0));

/** @param maxBytes longest message of the plane. Never throws, whatever the bytes. */
export function decodeMessage<Message>(
  bytes: Uint8Array,
  table: DecoderTable<Message>,
  maxBytes: number,
): Decoded<Message> {
  if (bytes.length < envelopeBytes)
    return { type: "rejected", why: "message is shorter than its envelope" };
  if (bytes.length > maxBytes)
    return { type: "rejected", why: `message is longer than ${maxBytes} bytes` };
  if (bytes[0] !== wireVersion) return { type: "rejected", why: `wire version ${bytes[0]}` };
  const kind = bytes[1] as number;
  const decoder = table[kind];
  if (decoder === undefined) {
    const name = kindNames[kind];
    if (name === undefined) return { type: "unknownKind", kind };
    return { type: "rejected", why: `${name} is not allowed on this plane` };
  }
  const r = reader;
  r.restart(bytes, envelopeBytes);
  try {
    const message = decoder(r);
    return { type: "message", message, unknownField: r.remaining > 0 || r.skipped > 0 };
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { type: "rejected", why: `${kindNames[kind] ?? kind}: ${error.message}` };
  }
}

const kindNames: (MessageKind | undefined)[] = [];
for (const [kind, number] of Object.entries(messageKinds)) kindNames[number] = kind as MessageKind;

/** The size of the header of a regional message: the envelope, region mark, era and round (`regional.ts`). */
export const regionalHeadBytes = envelopeBytes + 6 + 16;

/** The name of the message's kind, for traces; undefined when there is none. */
export function kindOf(bytes: Uint8Array): MessageKind | undefined {
  if (bytes.length < envelopeBytes) return undefined;
  const kind = kindNames[bytes[1] as number];
  return kind === "regional" ? kindNames[bytes[regionalHeadBytes + 1] ?? 0] : kind;
}
