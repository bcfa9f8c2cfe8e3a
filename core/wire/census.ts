/**
 * Encodes a census: a version in which a rebuilt node lists the rows that are still alive, so that deleted ones cannot come back
 * (CT25). A payload is a format byte, ranges of versions, and then a payload of `changes.ts` that names surviving generations,
 * without cells. A census may have many chunks, whose ranges and survivors add up.
 */
import type { ActorId } from "../base/ids.ts";
import type { VersionRange } from "../node/store.ts";
import {
  decodeChanges,
  emptyPayload,
  encodeChunks,
  payloadFormats,
  type RowChange,
} from "./changes.ts";
import { maxRowsPerPayload } from "./limits.ts";
import { Reader } from "./reader.ts";
import { WireError } from "./wire-error.ts";
import { Writer } from "./writer.ts";

/** Of the generations (rows) that were inserted in these versions, only the survivors are alive. */
export interface CensusContent {
  readonly versions: readonly VersionRange[];
  readonly survivors: readonly RowChange[];
}

/** An actor's id and two numbers. */
const minRangeBytes = 18;

export function isCensus(payload: Uint8Array): boolean {
  return payload[0] === payloadFormats.census;
}

export function encodeCensus(
  { versions, survivors }: CensusContent,
  targetBytes: number,
): Uint8Array[] {
  const payloads: Uint8Array[] = [];
  for (let at = 0; at < versions.length; at += maxRowsPerPayload)
    payloads.push(payloadOf(versions.slice(at, at + maxRowsPerPayload), emptyPayload));
  for (const rows of encodeChunks(survivors, targetBytes)) payloads.push(payloadOf([], rows));
  return payloads;
}

function payloadOf(versions: readonly VersionRange[], rows: Uint8Array): Uint8Array {
  const w = new Writer();
  w.u8(payloadFormats.census);
  w.list(versions, ({ actor, from, to }) => {
    w.id(actor);
    w.varint(from);
    w.varint(to);
  });
  w.bytes(rows);
  return w.finish();
}

/** Reads one chunk's part of a census. @throws WireError */
export function decodeCensus(payload: Uint8Array): CensusContent {
  const r = new Reader(payload);
  if (r.u8() !== payloadFormats.census) throw new WireError("payload is not part of a census");
  const versions: VersionRange[] = [];
  for (let left = r.count(minRangeBytes, maxRowsPerPayload); left > 0; left--) {
    const range = { actor: r.id() as ActorId, from: r.varint(), to: r.varint() };
    if (range.from < 1 || range.to < range.from) throw new WireError("invalid range of versions");
    versions.push(range);
  }
  const survivors = decodeChanges(r.bytes(payload.length));
  if (r.remaining > 0) throw new WireError("bytes after the end of a census");
  return { versions, survivors };
}
