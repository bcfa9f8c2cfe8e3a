/**
 * Reads one file (segment) of the history of writes (`format.ts`), in any process, while the writer may be appending to it or
 * deleting it. It keeps no file open, so that an erased segment is gone at once.
 */
import { closeSync, openSync, readSync } from "node:fs";
import { crc32 } from "node:zlib";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Affinity } from "../../../../core/crdt/schema.ts";
import { maxPayloadBytes } from "../../../../core/wire/limits.ts";
import { Reader } from "../../../../core/wire/reader.ts";
import type { HistoryStatement } from "../../../client/wire/history.ts";
import {
  frameHeadBytes,
  headerBytes,
  isMissing,
  pieceBytes,
  readHeader,
  recordKinds,
  type SegmentHeader,
} from "./format.ts";
import {
  type HistoryGap,
  HistoryLostError,
  type RecordedActor,
  type RecordedColumn,
  type RecordedRow,
  type RecordedTable,
  type RecordedTransaction,
} from "./records.ts";
import { readParameters, readRow } from "./row-codec.ts";

/** A record of a segment. `end` is the file offset at which it ends. */
export type SegmentEntry = { readonly end: number } & (
  | { readonly type: "transaction"; readonly transaction: RecordedTransaction }
  | { readonly type: "head"; readonly actor: ActorId; readonly version: number }
  | { readonly type: "gap"; readonly gap: HistoryGap }
);

const noBytes = Buffer.alloc(0);

/** @returns null if the file is gone, or has no header */
export function headerOf(path: string): SegmentHeader | null {
  return readHeader(readPart(path, 0, headerBytes));
}

export class SegmentReader {
  readonly #path: string;
  readonly #end: number;
  readonly #texts: string[] = [];
  readonly #tables: RecordedTable[] = [];
  readonly #actors: RecordedActor[] = [];
  /** The piece of the file that was read last. */
  #piece = { from: -1, bytes: noBytes as Buffer };

  /** @param end how much of the file to read */
  constructor(path: string, end: number) {
    this.#path = path;
    this.#end = end;
  }

  /** Call once. It stops at the first frame that is damaged or missing. */
  *entries(): Generator<SegmentEntry> {
    for (let at = headerBytes; at < this.#end; ) {
      const record = this.#record(at);
      if (record === null) return;
      at += frameHeadBytes + record.length;
      const r = new Reader(record);
      const kind = r.u8();
      if (kind === recordKinds.transaction) {
        const { transaction, pieces } = this.#transaction(r, at);
        // Its rows are checked only when they are read.
        for (let i = 0; i < pieces; i++) {
          const length = this.#lengthAt(at);
          if (length === null) return;
          at += frameHeadBytes + length;
        }
        yield { type: "transaction", transaction, end: at };
      } else if (kind === recordKinds.head) {
        yield { type: "head", actor: r.id() as ActorId, version: r.varint(), end: at };
      } else if (kind === recordKinds.gap) {
        yield { type: "gap", gap: { fromMs: r.varint(), toMs: r.varint() }, end: at };
      } else this.#define(kind, r);
    }
  }

  #define(kind: number, r: Reader): void {
    if (kind === recordKinds.text) this.#texts.push(readText(r));
    else if (kind === recordKinds.table) {
      const [id, name] = [readText(r), readText(r)];
      this.#tables.push({ id, name, keys: readColumns(r), columns: readColumns(r) });
    } else if (kind === recordKinds.actor) {
      const [actor, node] = [r.id() as ActorId, readText(r)];
      this.#actors.push({ actor, node, region: r.remaining > 0 ? readText(r) : null });
    }
  }

  #transaction(r: Reader, rowsAt: number): { transaction: RecordedTransaction; pieces: number } {
    const { actor, node, region } = this.#actors[r.varint()] as RecordedActor;
    const [version, ms] = [r.varint(), r.varint()];
    const hlc = { ms: r.varint(), counter: r.varint() };
    const token = this.#texts[r.varint() - 1] ?? null;
    const reverts = readText(r) || null;
    const tables: (RecordedTransaction["tables"][number] & { pieces: number })[] = [];
    for (let left = r.varint(); left > 0; left--) {
      tables.push({
        table: this.#tables[r.varint()] as RecordedTable,
        inserted: r.varint(),
        updated: r.varint(),
        deleted: r.varint(),
        isRecorded: r.u8() === 1,
        pieces: r.varint(),
      });
    }
    const rest = r.raw(r.remaining);
    const statements = (): HistoryStatement[] => this.#statements(new Reader(rest));
    const rows = (): Iterable<RecordedRow> => this.#rows(rowsAt, tables);
    return {
      transaction: {
        actor,
        node,
        region,
        version,
        ms,
        hlc,
        token,
        reverts,
        tables,
        statements,
        rows,
      },
      pieces: tables.reduce((sum, { pieces }) => sum + pieces, 0),
    };
  }

  #statements(r: Reader): HistoryStatement[] {
    const statements: HistoryStatement[] = [];
    while (r.remaining > 0) {
      const [sql, times] = [this.#texts[r.varint()] as string, r.varint()];
      statements.push({ sql, parameters: readParameters(r), times });
    }
    return statements;
  }

  *#rows(
    from: number,
    tables: readonly { readonly table: RecordedTable; readonly pieces: number }[],
  ): Generator<RecordedRow> {
    let at = from;
    for (const { table, pieces } of tables) {
      for (let i = 0; i < pieces; i++) {
        const record = this.#record(at);
        if (record === null)
          throw new HistoryLostError("the rows of a transaction are erased or damaged");
        at += frameHeadBytes + record.length;
        const r = new Reader(record, 1);
        while (r.remaining > 0) yield readRow(r, table);
      }
    }
  }

  /** @returns null if the frame there is damaged or missing */
  #record(at: number): Uint8Array | null {
    const length = this.#lengthAt(at);
    if (length === null) return null;
    const frame = this.#bytes(at, frameHeadBytes + length);
    // Not a Buffer, whose `slice` would not copy.
    const record = new Uint8Array(frame.buffer, frame.byteOffset, frame.length).subarray(
      frameHeadBytes,
    );
    return record.length === length && crc32(record) === frame.readUInt32BE(4) ? record : null;
  }

  #lengthAt(at: number): number | null {
    const head = this.#bytes(at, frameHeadBytes);
    const length = head.length === frameHeadBytes ? head.readUInt32BE(0) : 0;
    return length > 0 && at + frameHeadBytes + length <= this.#end ? length : null;
  }

  /** Pieces are aligned, so that reading backwards is as quick as reading forwards. */
  #bytes(at: number, length: number): Buffer {
    const from = at - (at % pieceBytes);
    if (at + length > from + pieceBytes) return readPart(this.#path, at, length);
    if (this.#piece.from !== from) {
      const bytes = readPart(this.#path, from, Math.min(pieceBytes, Math.max(0, this.#end - from)));
      this.#piece = { from, bytes };
    }
    return this.#piece.bytes.subarray(at - from, at - from + length);
  }
}

const readText = (r: Reader): string => r.string(maxPayloadBytes);

function readColumns(r: Reader): RecordedColumn[] {
  return Array.from({ length: r.varint() }, () => {
    return { id: readText(r), name: readText(r), affinity: readText(r) as Affinity };
  });
}

/** @returns fewer bytes if the file ends earlier, and none if it is gone */
function readPart(path: string, at: number, length: number): Buffer {
  let file: number;
  try {
    file = openSync(path, "r");
  } catch (error) {
    if (isMissing(error)) return noBytes;
    throw error;
  }
  try {
    const bytes = Buffer.allocUnsafeSlow(length);
    return bytes.subarray(0, readSync(file, bytes, 0, length, at));
  } finally {
    closeSync(file);
  }
}
