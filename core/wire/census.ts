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
  /** Present if the node and its snapshot have not had the same generations without a name. */
  readonly unnamed?: UnnamedContent;
}

/** What tells whether one store has had another's generations without a name (CT16). */
export interface StoreOutline {
  readonly applied: readonly VersionRange[];
  readonly baseline: readonly VersionRange[];
  /** The ids of its tables. */
  readonly tables: readonly string[];
}

export interface UnnamedContent {
  readonly node: StoreOutline;
  readonly snapshot: StoreOutline;
  /** The generations that only the node has, and the deletes of those in doubt that only the snapshot has. */
  readonly differences: readonly RowChange[];
}

/**
 * Earlier releases refuse further bytes in a census, but ignore survivors without a name. So `UnnamedContent` is sent as such
 * survivors, and its outlines as rows of this table, whose name no user's table can have.
 */
const outlineTable = "patina_outline";

/** An actor's id and two numbers. */
const minRangeBytes = 18;

export function isCensus(payload: Uint8Array): boolean {
  return payload[0] === payloadFormats.census;
}

export function encodeCensus(
  { versions, survivors, unnamed }: CensusContent,
  targetBytes: number,
): Uint8Array[] {
  const payloads: Uint8Array[] = [];
  for (let at = 0; at < versions.length; at += maxRowsPerPayload)
    payloads.push(payloadOf(versions.slice(at, at + maxRowsPerPayload), emptyPayload));
  const listed = unnamed === undefined ? survivors : [...survivors, ...unnamedToRows(unnamed)];
  for (const rows of encodeChunks(listed, targetBytes)) payloads.push(payloadOf([], rows));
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
  const rows = decodeChanges(r.bytes(payload.length));
  if (r.remaining > 0) throw new WireError("bytes after the end of a census");
  const survivors = rows.filter(({ inserter }) => inserter !== undefined);
  if (survivors.length === rows.length) return { versions, survivors };
  const unnamed = unnamedFromRows(rows.filter(({ inserter }) => inserter === undefined));
  return { versions, survivors, unnamed };
}

function unnamedToRows(content: UnnamedContent): RowChange[] {
  const keys = (["node", "snapshot"] as const).flatMap((side) => [
    ...(["applied", "baseline"] as const).flatMap((part) =>
      content[side][part].map(({ actor, from, to }) => [side, part, actor, from, to]),
    ),
    // In a payload, all keys of a table have the same length.
    ...content[side].tables.map((id) => [side, "tables", id, 0, 0]),
  ]);
  const rows = keys.map((key) => ({ table: outlineTable, key, causalLength: 1, cells: [] }));
  return [...rows, ...content.differences];
}

/** @throws WireError */
function unnamedFromRows(rows: readonly RowChange[]): UnnamedContent {
  const keys = rows.filter(({ table }) => table === outlineTable).map(({ key }) => key);
  const outlineOf = (side: string): StoreOutline => {
    const entries = (part: keyof StoreOutline) =>
      keys.filter((key) => key[0] === side && key[1] === part).map((key) => key.slice(2));
    return {
      applied: entries("applied").map(rangeOf),
      baseline: entries("baseline").map(rangeOf),
      tables: entries("tables").flatMap(([id]) => (typeof id === "string" ? id : [])),
    };
  };
  return {
    node: outlineOf("node"),
    snapshot: outlineOf("snapshot"),
    differences: rows.filter(({ table }) => table !== outlineTable),
  };
}

function rangeOf([actor, first, last]: RowChange["key"]): VersionRange {
  const [from, to] = [Number(first), Number(last)];
  if (typeof actor !== "string" || ![from, to].every(Number.isSafeInteger) || from < 1 || to < from)
    throw new WireError("invalid range of versions");
  return { actor: actor as ActorId, from, to };
}
