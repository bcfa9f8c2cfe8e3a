/** Sends the calls of a module's clients, and the writes of a scenario's workload, to a simulated node's HTTP API. */
import { isStartValue } from "../../../../core/crdt/policies.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Op } from "../../../../core/node/store.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Answer, Call, Failure, SqlParams } from "../../../../sim/module/api.ts";
import { success } from "../../../../sim/module/call-log.ts";
import { objectsOf } from "../../../../sim/module/statements.ts";
import { readLine } from "../../../client/answer-lines.ts";
import type { Transacted } from "../../../client/client.ts";
import { readTransaction } from "../../../client/transaction-answer.ts";
import { exactText } from "../../../client/wire/value-text.ts";
import { Reply } from "../clients/fetch.ts";
import type { WholeHost } from "../hosts/host.ts";

export type ApiCall = Pick<Call, "op" | "statements" | "options">;
type Statement = Call["statements"][number];

export async function execute(host: WholeHost, { statements, options }: ApiCall): Promise<Answer> {
  const { mustChange, wait, waitTimeoutMs } = options;
  const query = new URLSearchParams({
    infinity: "true",
    ...(mustChange === true && { must_change: "true" }),
    ...(wait !== undefined && { wait: String(wait) }),
    ...(waitTimeoutMs !== undefined && { wait_timeout: String(waitTimeoutMs / 1000) }),
  });
  const body = `[${statements.map(statementText).join()}]`;
  const answer = await Reply.of(host.fetch(`/v1/transactions?${query.toString()}`, { body }));
  const { status } = answer;
  if (status !== 200 && status !== 202) return failureOf(answer);
  return committedAnswer(status, answer.text);
}

/** @param text the response to a transaction that has committed */
export function committedAnswer(status: 200 | 202, text: string): Answer {
  const committed = readTransaction(text, (value) => value) as Transacted;
  const { actor_id: actor, version, peers } = committed;
  const results = committed.results.map(({ columns = [], rows = [], rows_affected }) => ({
    rows: objectsOf({ columns, rows: rows as Value[][] }),
    rowsAffected: rows_affected,
  }));
  return { ...success(results, actor, version), status, ...(peers && { peers }) };
}

/** @param actor the node's actor */
export async function query(host: WholeHost, call: ApiCall, actor: string): Promise<Answer> {
  const { minVersion: wanted, waitTimeoutMs } = call.options;
  const headers = {
    "x-patina-errors": "full",
    ...(wanted?.version != null && { "x-patina-min-version": `${wanted.actor}:${wanted.version}` }),
  };
  const limit = waitTimeoutMs === undefined ? "" : `&timeout=${waitTimeoutMs / 1000}`;
  const body = statementText(call.statements[0] as Statement);
  const answer = await Reply.of(host.fetch(`/v1/queries?infinity=true${limit}`, { body, headers }));
  if (answer.status !== 200) return { ...failureOf(answer), mayHaveRun: false };
  const result = { columns: [] as readonly string[], rows: [] as (readonly Value[])[] };
  for (const line of answer.text.trim().split("\n").map(readLine)) {
    if (line.type === "error") return refusalOf(400, line);
    if (line.type === "columns") result.columns = line.columns;
    else if (line.type === "row") result.rows.push(line.row);
  }
  return success([{ rows: objectsOf(result), rowsAffected: 0 }], actor, null);
}

function failureOf(answer: Reply): Failure {
  const { status, text } = answer;
  if (status !== 0) return refusalOf(status, answer.json.results?.[0] ?? answer.json);
  const mayHaveRun = text !== "ECONNREFUSED";
  const error = mayHaveRun ? "the connection was lost" : "the node does not listen";
  return { ok: false, status, code: "unreachable", error, mayHaveRun };
}

function refusalOf(status: number, { code = "", error = "", sqlite }: Partial<Failure>): Failure {
  return { ok: false, status, code, error, ...(sqlite && { sqlite }), mayHaveRun: false };
}

function statementText({ sql, params = [] }: Statement): string {
  const text = (value: unknown): string =>
    exactText(value === Infinity || value === -Infinity ? { real: value } : (value as Value));
  // A module's only lists are bytes.
  const head = `{"query":${JSON.stringify(sql)},"lists":"blob"`;
  if (Array.isArray(params)) return `${head},"params":[${params.map(text).join()}]}`;
  const named = Object.entries(params).map(([name, value]) => {
    // Modules may leave out the prefix, which the API requires.
    const whole = new RegExp(`[:@$]${RegExp.escape(name)}\\b`).exec(sql)?.[0] ?? name;
    return `${JSON.stringify(whole)}:${text(value)}`;
  });
  return `${head},"named_params":{${named.join()}}}`;
}

/** An operation of a workload in SQL. It resets a counter that it sets to 0 or its default, and otherwise adds the difference. */
export function statementOfOp(
  [verb, name, row, set = {}]: Op,
  tables: readonly TableSchema[],
): Statement {
  const table = quoteName(name);
  const columns = Object.keys(row).map(quoteName);
  const params = [...Object.values(set), ...Object.values(row)] as SqlParams;
  const where = `WHERE ${columns.map((column) => `${column} = ?`).join(" AND ")}`;
  const insert = `INSERT INTO ${table} (${columns.join()}) VALUES (${columns.map(() => "?").join()})`;
  const declared = tables.find((one) => one.name === name)?.columns ?? [];
  const assign = (column: string, value: Value, sql: string): string => {
    const counter = declared.find((one) => one.name === column && one.policy === "counter");
    const quoted = quoteName(column);
    if (counter === undefined) return `${quoted} = ${sql}`;
    const isReset = isStartValue(null, value, counter.defaultValue);
    return `${quoted} = ${isReset ? `counter_reset(${sql})` : `${quoted} + (${sql} - ${quoted})`}`;
  };
  const excluded = Object.entries(row).map(([column, value]) =>
    assign(column, value, `excluded.${quoteName(column)}`),
  );
  const assignments = Object.entries(set).map(([column, value]) => assign(column, value, "?"));
  const forms = {
    insert,
    upsert: `${insert} ON CONFLICT DO UPDATE SET ${excluded.join()}`,
    update: `UPDATE ${table} SET ${assignments.join()} ${where}`,
    delete: `DELETE FROM ${table} ${where}`,
  };
  return { sql: forms[verb], params };
}
