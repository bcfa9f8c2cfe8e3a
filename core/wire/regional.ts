/**
 * A message about regional tables is an ordinary message, prefixed with the mark of the region. The prefix stops a node
 * that has left the region, or whose older release knows no regions, from mistaking it for something else.
 */
import type { RegionMark } from "../node/region.ts";
import { beginMessage, regionalHeadBytes, wireVersion } from "./envelope.ts";
import { messageKinds } from "./kinds.ts";
import { Writer } from "./writer.ts";

const writer = new Writer(4096);
const digitsAt = 2;

export function encodeRegional(mark: RegionMark, message: Uint8Array): Uint8Array {
  beginMessage(writer, "regional");
  for (let i = 0; i < mark.length; i += 2) writer.u8(Number.parseInt(mark.slice(i, i + 2), 16));
  writer.raw(message);
  return writer.finish();
}

export function isRegional(bytes: Uint8Array): boolean {
  return bytes[1] === messageKinds.regional && bytes[0] === wireVersion;
}

/** The message after the mark. Null if it is empty or for another region. */
export function decodeRegional(mark: RegionMark, bytes: Uint8Array): Uint8Array | null {
  if (bytes.length <= regionalHeadBytes || markIn(bytes) !== mark) return null;
  return bytes.subarray(regionalHeadBytes);
}

/** The caller has checked the length. */
function markIn(bytes: Uint8Array): RegionMark {
  let mark = "";
  for (let i = digitsAt; i < regionalHeadBytes; i++)
    mark += (bytes[i] as number).toString(16).padStart(2, "0");
  return mark;
}
