/** Parses the lines of a subscription. A row is kept as raw text: it is compared as text, and parsed only when shown. */
import type { Value } from "../../core/crdt/value.ts";
import { JsonText } from "./wire/json-text.ts";
import { readList } from "./answer-lines.ts";
import type { ErrorFields } from "./patina-error.ts";
import type { ValueOptions } from "./values.ts";

export interface ChangeLine {
  readonly type: "insert" | "update" | "delete";
  readonly row: number;
  readonly cells: string;
  readonly change: number;
  /** The row's position in the result; null if the node does not send it. */
  readonly place: number | null;
}

export type LiveLine =
  | { readonly type: "columns"; readonly columns: readonly string[] }
  | { readonly type: "row"; readonly row: number; readonly cells: string }
  | { readonly type: "ready"; readonly change: number }
  | ChangeLine
  /** Marks the end of a batch of changes. */
  | { readonly type: "applied" }
  | ({ readonly type: "error" } & ErrorFields)
  /** A heartbeat, or a line type from a later release. */
  | { readonly type: "other" };

// Text may contain U+2028, which a dot matches only with the `s` flag.
const rowForm = /^\{"row":\[(\d+),(\[.*\])\]\}$/s;
const changeForm = /^\{"change":\["(insert|update|delete)",(\d+),(\[.*\]),(\d+)(?:,(\d+))?\]\}$/s;

/** @throws SyntaxError */
export function readLiveLine(line: string): LiveLine {
  const row = rowForm.exec(line);
  if (row !== null) return { type: "row", row: Number(row[1]), cells: row[2] as string };
  const change = changeForm.exec(line);
  if (change !== null) {
    const [, type, id, cells, number, place] = change;
    return {
      type: type as ChangeLine["type"],
      row: Number(id),
      cells: cells as string,
      change: Number(number),
      place: place === undefined ? null : Number(place),
    };
  }
  const parsed = JSON.parse(line) as {
    readonly columns?: readonly string[];
    readonly eoq?: { readonly change_id?: number };
    readonly applied?: unknown;
  } & ErrorFields;
  if (parsed.columns !== undefined) return { type: "columns", columns: parsed.columns };
  if (parsed.eoq !== undefined) return { type: "ready", change: parsed.eoq.change_id ?? 0 };
  if (parsed.error !== undefined) return { ...parsed, type: "error" };
  return { type: parsed.applied === undefined ? "other" : "applied" };
}

/** Returns a function that parses the cells of a row. */
export function cellsReader(
  { exact, integers }: ValueOptions,
  read: (value: Value) => Value,
): (cells: string) => Value[] {
  const exactly = (cells: string): Value[] => readList(new JsonText(cells)).map(read);
  if (exact === true || integers === "bigint") return exactly;
  // Without a number of 16 or more digits, JSON.parse gives the same result and is faster.
  return (cells) =>
    /\d{16}/.test(cells) ? exactly(cells) : (JSON.parse(cells) as unknown[]).map(plainCell);
}

function plainCell(cell: unknown): Value {
  return Array.isArray(cell) ? Uint8Array.from(cell as number[]) : (cell as Value);
}
