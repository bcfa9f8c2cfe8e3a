/** The options of `PatinaClient.history`, and their translation into a query string. */
import { type Parameter, parameterText } from "./parameter-text.ts";
import type { ValueOptions } from "./values.ts";

/** Which transactions to list. All conditions that are given must hold. */
export interface HistoryOptions extends ValueOptions {
  /** Only transactions that changed this table. */
  readonly table?: string | undefined;
  /** With `table`: only transactions that changed the row with these values of the primary key. */
  readonly key?: readonly Parameter[] | undefined;
  /** Only transactions made with the API token of this name. */
  readonly by?: string | undefined;
  /** Only transactions that the node of this name ran. */
  readonly node?: string | undefined;
  /** Only the transaction with this id, such as `"web-3:1042"`. */
  readonly id?: string | undefined;
  /** A date, a time in ISO 8601, or a time before now such as `"10m"`. */
  readonly since?: Date | string | undefined;
  readonly until?: Date | string | undefined;
  /** Only transactions that are older than the one with this id, for the next page. */
  readonly before?: string | undefined;
  /** The maximum number of transactions. Default: 20. */
  readonly limit?: number | undefined;
  /** The maximum number of changed rows to list for each transaction. Default: 10. */
  readonly rows?: number | undefined;
}

export function historyQuery(options: HistoryOptions): Record<string, string | number | undefined> {
  const { table, by, node, id, before, limit, rows } = options;
  const key = options.key && `[${options.key.map((one) => parameterText(one, "the key")).join()}]`;
  const [since, until] = [options.since, options.until].map((time) =>
    // The node says what is wrong with an invalid date.
    time instanceof Date ? (time.toJSON() ?? String(time)) : time,
  );
  return { table, key, by, node, id, since, until, before, limit, rows };
}
