/** Implements PostgreSQL's `currval` and `lastval`. The session's values are passed as arguments, so any connection can answer. */
import { OpError } from "../../../core/crdt/op-values.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";

/** What `currval` gives, by the sequence's name in lower case. The key "" holds the name of the sequence for `lastval`. */
export type CurrentValues = ReadonlyMap<string, number | string>;

/** The sequence values that this connection has drawn in the running statement and transaction. */
export interface TakenValues {
  ofStatement?: Map<string, number | string> | undefined;
  ofTransaction?: CurrentValues | undefined;
}

export const sequenceError = (state: string, message: string): OpError =>
  new OpError("SQLITE_ERROR", `${message} (SQLSTATE ${state})`);

export function currentValueFunctions(taken: TakenValues) {
  const current = (name: string, ofSession: unknown): bigint => {
    const before = ofSession === undefined ? taken.ofTransaction?.get(name) : ofSession;
    const value = taken.ofStatement?.get(name) ?? before;
    if (Number.isInteger(value)) return BigInt(value as number);
    const what = name === "" ? "lastval" : `currval of sequence "${name}"`;
    const where = ofSession === undefined ? "transaction" : "session";
    throw sequenceError("55000", `${what} is not yet defined in this ${where}`);
  };
  return Object.entries({
    currval: (name: unknown, ofSession: unknown) =>
      typeof name === "string" ? current(foldCase(name), ofSession) : null,
    lastval: (name: unknown = taken.ofTransaction?.get(""), ofSession?: unknown) =>
      current((taken.ofStatement?.get("") ?? name ?? "") as string, ofSession),
  });
}
