/** The jobs of the offload process: work too costly for the main thread. Arguments and results are plain, serializable data. */
import { unlimited } from "../../common/allowance.ts";
import { type ErrorFields, PgError } from "../../../base/sqlite/pg-values/pg-error.ts";
import { scan, statementsOf } from "../sqlite-text.ts";
import { type CopyOptions, CopyReader, CopyWriter, type RawRow } from "../types/copy.ts";
import { decodeRow, encodeRow } from "../types/rows.ts";
import { columnFrom, type PlainColumn, type PlainType, typeFrom } from "../types/types.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type * as statementJobs from "./statement-jobs.ts";

const lightJobs = {
  statementsOf,
  scan,
  decode: (
    types: readonly PlainType[],
    values: readonly (Buffer | null)[],
    formats: readonly number[],
  ) => decodeRow(types.map(typeFrom), values, formats, unlimited),
  encode: (columns: readonly PlainColumn[], row: readonly Value[], formats: readonly number[]) =>
    encodeRow(columns.map(columnFrom), row, formats, unlimited),
  copyIn: (options: CopyOptions, columns: readonly PlainColumn[], row: RawRow) =>
    new CopyReader(options, columns.map(columnFrom)).decode(row),
  copyOut: (options: CopyOptions, columns: readonly PlainColumn[], row: readonly Value[]) =>
    new CopyWriter(options, columns.map(columnFrom)).row(row),
};

export type Jobs = typeof lightJobs & typeof statementJobs;

type Outcome =
  | { readonly result: unknown }
  | { readonly code: string; readonly message: string; readonly fields: ErrorFields };

export const offloadCalls = {
  /** @param maxBytes the limit on the result, which the main process must hold */
  async run(name: keyof Jobs, args: readonly unknown[], maxBytes: number): Promise<Outcome> {
    try {
      // The parser would double the memory of a process that only converts values.
      const jobs = (name in lightJobs ? lightJobs : await import("./statement-jobs.ts")) as Jobs;
      const result: unknown = Reflect.apply(jobs[name], null, args);
      checkSize(bytesIn(result), maxBytes);
      return { result };
    } catch (error) {
      if (error instanceof PgError)
        return { code: error.code, message: error.message, fields: error.fields };
      // V8 refuses a string, an array or a stack that is too large with a RangeError.
      const code = error instanceof RangeError ? "54000" : "XX000";
      return { code, message: (error as Error).message, fields: {} };
    }
  },
};

/** The approximate size of plain data in transit. */
export function bytesIn(data: unknown): number {
  if (typeof data === "string" || data instanceof Uint8Array) return data.length;
  if (typeof data !== "object" || data === null) return 8;
  return Object.values(data).reduce<number>((sum, part) => sum + bytesIn(part), 8);
}

/** @throws PgError */
export function checkSize(bytes: number, maxBytes: number): void {
  if (bytes <= maxBytes) return;
  throw new PgError("54000", `statements and their values expand to more than ${maxBytes} bytes`, {
    hint: "A parameter counts each time it is used. Send less at a time, or raise limits.memory.",
  });
}
