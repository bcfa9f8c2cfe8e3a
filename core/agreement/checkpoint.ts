/**
 * Reserved rows that let a recovery trust the mirror (the copy of the agreed keys in a replicated table). Each write leaves the
 * mirror in a complete state, but other nodes may apply two writes in the wrong order, or merge the writes of two leaders. So the
 * *checkpoint* row names the state, and has a digest by which a reader can verify that the rows match that state.
 */
import { hashText, mix32 } from "../base/hash.ts";
import type { Entry, GroupPosition } from "./state.ts";

/** Consul's API drops a leading slash, so no client's key has this name or lies under it. */
export const groupKey = "/patina/agreement";
export const reservedPrefix = `${groupKey}/`;
export const checkpointKey = `${reservedPrefix}checkpoint`;
/** This row exists while `key` is held by a session that deletes its keys when it ends. */
export const ephemeralKey = (key: string): string => `${reservedPrefix}ephemeral/${key}`;

export type MirrorRow = Pick<Entry, "value" | "flags">;

export interface Checkpoint extends GroupPosition {
  /** In decimal. */
  readonly digest: string;
}

/** A checkpoint's digest is the exclusive or of these row hashes. The function is part of the stored format. */
export function hashRow(key: string, { value, flags }: MirrorRow): bigint {
  let { hi, lo } = hashText(`${flags} ${value.length} ${key}`);
  for (let i = 0; i < value.length; i++) {
    hi = Math.imul(hi ^ (value[i] as number), 0x01000193);
    lo = Math.imul((lo >>> 15) ^ lo ^ hi, 0x5bd1e995);
  }
  return (BigInt(mix32(hi) >>> 0) << 32n) | BigInt(mix32(lo) >>> 0);
}

export function checkpointRow({ group, term, index, digest }: Checkpoint): MirrorRow {
  const text = JSON.stringify({ group, term, index, digest });
  return { value: Uint8Array.from(text, (letter) => letter.charCodeAt(0)), flags: "0" };
}

/** Null if the row is missing or malformed: it may be stored from a release that did not reserve its key. */
export function parseCheckpoint(row: MirrorRow | undefined): Checkpoint | null {
  if (row === undefined) return null;
  try {
    const text = String.fromCharCode(...row.value.subarray(0, 1024));
    const { group, term, index, digest } = JSON.parse(text) as Checkpoint;
    const isValid = [group, term, index].every((n) => Number.isSafeInteger(n) && n >= 0);
    return isValid && typeof digest === "string" ? { group, term, index, digest } : null;
  } catch {
    return null;
  }
}
