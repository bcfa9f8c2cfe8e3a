/**
 * The file format of a node's history, which records the old and new values of its transactions. Each file is a *segment*: a
 * header, and then frames that are only ever appended. A frame has a length, a checksum and one record. Texts, tables and actors
 * are defined once in a segment, and then go by their number, so that a segment can be read and deleted by itself.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";

export const historyFolderOf = (database: string): string => `${database}.history`;

export const formatVersion = 1;
export const frameHeadBytes = 8;
/** Rows are cut into frames of about this size, and files are read in such pieces. */
export const pieceBytes = 256 * 1024;

export const recordKinds = {
  text: 1,
  table: 2,
  actor: 3,
  /** A transaction's `rows` records follow it directly. */
  transaction: 4,
  rows: 5,
  /** Says that none of an actor's versions up to a given one is missing, although only those of clients are recorded. */
  head: 6,
  gap: 7,
} as const;

export const rowTypes = ["insert", "update", "replace", "delete"] as const;

export interface SegmentHeader {
  /** The segment and the later ones have all that was written from this time on, apart from gaps. */
  readonly fromMs: number;
  /** Whether the node had written nothing before. */
  readonly isFirst: boolean;
  /** The earliest and the latest time of its transactions and gaps; 0 if it has none. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** Where the frames of committed transactions end. */
  readonly end: number;
  /** Whether recording has stopped after it because of an error. It matters until another segment begins. */
  readonly hasFailed?: boolean;
}

export const headerBytes = 26;
const numberBytes = 6;
const flags = { isFirst: 1, hasFailed: 2 };

export function writeHeader(bytes: Buffer, header: SegmentHeader): void {
  bytes[0] = formatVersion;
  bytes[1] =
    (header.isFirst ? flags.isFirst : 0) | (header.hasFailed === true ? flags.hasFailed : 0);
  bytes.writeUIntBE(header.fromMs, 2, numberBytes);
  bytes.writeUIntBE(header.firstMs, 8, numberBytes);
  bytes.writeUIntBE(header.lastMs, 14, numberBytes);
  bytes.writeUIntBE(header.end, 20, numberBytes);
}

/** @returns null if the bytes are no header, as after a power loss */
export function readHeader(bytes: Buffer): SegmentHeader | null {
  if (bytes.length < headerBytes || bytes[0] !== formatVersion) return null;
  return {
    isFirst: (bytes.readUInt8(1) & flags.isFirst) !== 0,
    hasFailed: (bytes.readUInt8(1) & flags.hasFailed) !== 0,
    fromMs: bytes.readUIntBE(2, numberBytes),
    firstMs: bytes.readUIntBE(8, numberBytes),
    lastMs: bytes.readUIntBE(14, numberBytes),
    end: bytes.readUIntBE(20, numberBytes),
  };
}

export function segmentPath(folder: string, number: number): string {
  return join(folder, String(number).padStart(8, "0"));
}

/** The numbers of the segments, the oldest first. */
export function segmentsIn(folder: string): number[] {
  try {
    const names = readdirSync(folder).filter((name) => /^\d{8,}$/.test(name));
    return names.map(Number).sort((a, b) => a - b);
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}

export function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === "ENOENT";
}
