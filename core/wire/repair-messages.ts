/**
 * Messages by which two nodes with the same versions but different rows find and repair the difference: digests of tables, digests
 * of key ranges, row states. Each carries a hash of the sender's holdings (its set of versions) as of its store's answer, because
 * rows can be compared only if holdings are equal.
 */
import type { RangeDigest, RowState } from "../node/store.ts";
import { beginMessage, type Decoder } from "./envelope.ts";
import { maxKeyBytes, maxNameBytes, maxRowsPerPayload } from "./limits.ts";
import type { Reader } from "./reader.ts";
import { readRowState, writeRowState } from "./row-state.ts";
import { WireError } from "./wire-error.ts";
import { hashOfHex, hexOfHash, readHash, type WireHash, writeHash } from "./wire-hash.ts";
import { Writer } from "./writer.ts";

export type TableDigest = readonly [table: string, hash: string];

interface Step {
  /** Identifies the repair session, in its answers too. */
  readonly token: number;
  readonly holdings: WireHash;
}

export type RepairMessage =
  | ({ readonly type: "tableDigests"; readonly digests: readonly TableDigest[] } & Step)
  /** The listed tables whose digests differ here. `comparable`: the holdings were equal. */
  | ({
      readonly type: "tablesDiffer";
      readonly comparable: boolean;
      readonly tables: readonly string[];
    } & Step)
  /** Digests of consecutive ranges from `ranges[0].from` to `to`. */
  | ({
      readonly type: "rangeDigests";
      readonly table: string;
      readonly to: Uint8Array;
      readonly ranges: readonly RangeDigest[];
    } & Step)
  /** The indexes of the ranges whose digests differ on the answering node. */
  | ({
      readonly type: "rangesDiffer";
      readonly comparable: boolean;
      readonly ranges: readonly number[];
    } & Step)
  /** The rows of `[from, to)`. The receiver merges them and answers with its own. */
  | ({
      readonly type: "rows";
      readonly answer: boolean;
      readonly table: string;
      readonly from: Uint8Array;
      readonly to: Uint8Array;
      readonly rows: readonly RowState[];
    } & Step);

/** The most tables in one message. The next constant limits the ranges of one step. */
export const maxTables = 4096;
const maxRangesPerStep = 64;

const part = { tableDigests: 0, tablesDiffer: 1, rangeDigests: 2, rangesDiffer: 3 } as const;

const writer = new Writer(4096);

export function encodeRepair(message: RepairMessage): Uint8Array {
  beginMessage(writer, message.type === "rows" ? "rowStates" : "rangeDigest");
  if (message.type !== "rows") writer.u8(part[message.type]);
  writer.varint(message.token);
  writeHash(writer, message.holdings);
  switch (message.type) {
    case "tableDigests":
      writer.list(message.digests, ([table, hash]) => {
        writer.string(table);
        writeHash(writer, hashOfHex(hash));
      });
      break;
    case "tablesDiffer":
      writer.u8(message.comparable ? 1 : 0);
      writer.list(message.tables, (table) => writer.string(table));
      break;
    case "rangeDigests":
      writer.string(message.table);
      writer.bytes(message.to);
      writer.list(message.ranges, ({ from, rows, hash }) => {
        writer.bytes(from);
        writer.varint(rows);
        writeHash(writer, hashOfHex(hash));
      });
      break;
    case "rangesDiffer":
      writer.u8(message.comparable ? 1 : 0);
      writer.list(message.ranges, (range) => writer.varint(range));
      break;
    case "rows":
      writer.u8(message.answer ? 1 : 0);
      writer.string(message.table);
      writer.bytes(message.from);
      writer.bytes(message.to);
      writer.list(message.rows, (row) => writeRowState(writer, row));
      break;
  }
  return writer.finish();
}

function readStep(r: Reader): RepairMessage {
  const which = r.u8();
  const token = r.varint();
  const holdings = readHash(r);
  switch (which) {
    case part.tableDigests: {
      const digests = r.list(
        9,
        maxTables,
        (): TableDigest => [r.string(maxNameBytes), hexOfHash(readHash(r))],
      );
      return { type: "tableDigests", token, holdings, digests };
    }
    case part.tablesDiffer: {
      const comparable = r.u8() !== 0;
      const tables = r.list(1, maxTables, () => r.string(maxNameBytes));
      return { type: "tablesDiffer", token, holdings, comparable, tables };
    }
    case part.rangeDigests: {
      const table = r.string(maxNameBytes);
      const to = r.bytes(maxKeyBytes);
      const ranges = r.list(10, maxRangesPerStep, () => ({
        from: r.bytes(maxKeyBytes),
        rows: r.varint(),
        hash: hexOfHash(readHash(r)),
      }));
      return { type: "rangeDigests", token, holdings, table, to, ranges };
    }
    case part.rangesDiffer: {
      const comparable = r.u8() !== 0;
      const ranges = r.list(1, maxRangesPerStep, () => r.varint());
      return { type: "rangesDiffer", token, holdings, comparable, ranges };
    }
    default:
      throw new WireError("unknown repair step");
  }
}

function readRows(r: Reader): RepairMessage {
  const token = r.varint();
  const holdings = readHash(r);
  const answer = r.u8() !== 0;
  const table = r.string(maxNameBytes);
  const from = r.bytes(maxKeyBytes);
  const to = r.bytes(maxKeyBytes);
  const rows = r.list(4, maxRowsPerPayload, () => readRowState(r));
  return { type: "rows", token, holdings, answer, table, from, to, rows };
}

export const repairDecoders: {
  readonly rangeDigest: Decoder<RepairMessage>;
  readonly rowStates: Decoder<RepairMessage>;
} = { rangeDigest: readStep, rowStates: readRows };
