/** The question and the answer of `PatinaClient.history`. */
import { readCell, readList } from "./answer-lines.ts";
import { type Parameter, parameterText } from "./parameter-text.ts";
import { listOf, readObject } from "./transaction-answer.ts";
import { type Value, type ValueOptions, valueReader } from "./values.ts";
import type { HistoryAnswer } from "./wire/history.ts";
import { JsonText } from "./wire/json-text.ts";

/** Which transactions to list. All conditions that are given must hold. */
export interface HistoryOptions extends ValueOptions {
  /** Those that changed this table. */
  readonly table?: string | undefined;
  /** With `table`: those that changed the row with these values of the primary key. */
  readonly key?: readonly Parameter[] | undefined;
  /** Those of the API token with this name. */
  readonly by?: string | undefined;
  /** Those that this node ran. */
  readonly node?: string | undefined;
  /** Only the one with this id, such as `"web-3:1042"`. */
  readonly id?: string | undefined;
  /** A date, a time in ISO 8601, or a time before now such as `"10m"`. */
  readonly since?: Date | string | undefined;
  readonly until?: Date | string | undefined;
  /** Those that are older than the one with this id, for the next page. */
  readonly before?: string | undefined;
  /** The most transactions. Default: 20. */
  readonly limit?: number | undefined;
  /** The most changed rows of each. Default: 10. */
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

/** @throws JsonSyntaxError */
export function readHistory(text: string, options: ValueOptions): HistoryAnswer {
  const json = new JsonText(text);
  const read = valueReader(options);
  const values = (): unknown => (json.takesWord("null") ? null : readValues(json, read));
  const parameters = (): unknown => (json.peek() === "[" ? readList(json).map(read) : values());
  const statements = (): unknown =>
    json.takesWord("null") ? null : listOf(json, () => readObject(json, { parameters }));
  const changes = (): unknown =>
    listOf(json, () => readObject(json, { key: values, old: values, new: values }));
  const transactions = (): unknown => listOf(json, () => readObject(json, { statements, changes }));
  return readObject(json, { transactions }) as HistoryAnswer;
}

function readValues(json: JsonText, read: (value: Value) => Value): Record<string, Value> {
  const entries: [string, Value][] = [];
  json.expect("{");
  if (json.takes("}")) return {};
  do {
    const name = json.string();
    json.expect(":");
    entries.push([name, read(readCell(json))]);
  } while (json.more("}"));
  return Object.fromEntries(entries);
}
