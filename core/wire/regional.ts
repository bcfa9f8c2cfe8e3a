/**
 * A message about regional tables is an ordinary message behind a header. The header's region mark (a short id of the region)
 * stops a node that has left the region from mistaking the message for something else.
 */
import type { RegionMark } from "../node/region.ts";
import { beginMessage, envelopeBytes, regionalHeadBytes, wireVersion } from "./envelope.ts";
import { messageKinds } from "./kinds.ts";
import { Reader } from "./reader.ts";
import { Writer } from "./writer.ts";

/** The sender's purge rounds, which say what regional tombstones it may have purged (`purge/region-admission.ts`); 0 means none. */
export interface RegionStanding {
  readonly era: number;
  /** The round that the sender takes part in, or has agreed to. */
  readonly round: number;
}

export interface RegionalMessage extends RegionStanding {
  readonly message: Uint8Array;
}

const writer = new Writer(4096);
const markBytes = 6;
const word = 2 ** 32;

export function encodeRegional(
  mark: RegionMark,
  { era, round, message }: RegionalMessage,
): Uint8Array {
  beginMessage(writer, "regional");
  for (let i = 0; i < mark.length; i += 2) writer.u8(Number.parseInt(mark.slice(i, i + 2), 16));
  // Fixed-length fields, so that the inner message can be found without parsing them.
  for (const number of [era, round]) {
    writer.u32(Math.floor(number / word));
    writer.u32(number % word);
  }
  writer.raw(message);
  return writer.finish();
}

export function isRegional(bytes: Uint8Array): boolean {
  return bytes[1] === messageKinds.regional && bytes[0] === wireVersion;
}

/** Decodes a regional message. Null if it is empty or for another region. */
export function decodeRegional(mark: RegionMark, bytes: Uint8Array): RegionalMessage | null {
  if (bytes.length <= regionalHeadBytes) return null;
  const r = new Reader(bytes.subarray(envelopeBytes));
  let told = "";
  for (let i = 0; i < markBytes; i++) told += r.u8().toString(16).padStart(2, "0");
  if (told !== mark) return null;
  const era = r.u32() * word + r.u32();
  const round = r.u32() * word + r.u32();
  return { era, round, message: bytes.subarray(regionalHeadBytes) };
}
