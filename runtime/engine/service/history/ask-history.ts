/** Answers a client's request for the history of recent writes: checks its rights, asks the members, and merges their answers. */
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { foldCase, parseTable } from "../../../../core/schema/parse-schema.ts";
import type { HistoryAnswer } from "../../../client/wire/history.ts";
import { type TransactionId, transactionIdText } from "../../../client/wire/transaction-id.ts";
import { holds } from "../../rights/authenticator.ts";
import type { ClientService } from "../client-service.ts";
import { whileHeld } from "../held-rights.ts";
import type { MemberReply } from "../member-questions.ts";
import { type NodeService, type SchemaInfo, ServiceError } from "../node-service.ts";
import type { Caller } from "../permissions.ts";
import { mergeAnswers } from "./merge-answers.ts";
import type { HistoryQuestion, MemberHistory, Position } from "./question.ts";
import { searchMs } from "./search-history.ts";

/** All conditions that are given must hold. */
export interface HistoryRequest
  extends Pick<HistoryQuestion, "key" | "token" | "id" | "sinceMs" | "untilMs" | "limit" | "rows"> {
  readonly table?: string | undefined;
  readonly node?: string | undefined;
  readonly before?: TransactionId | undefined;
}

type Rights = Pick<HistoryQuestion, "present" | "readable" | "unrecorded" | "reader">;

const timeoutMs = searchMs + 3000;

/** @throws ServiceError */
export async function askHistory(
  service: ClientService,
  caller: Caller,
  request: HistoryRequest,
): Promise<HistoryAnswer> {
  const { node, permissions } = service;
  const { table, key, token, id, sinceMs, untilMs, limit, rows } = request;
  const permit = (): void =>
    permissions.tables(caller, table === undefined ? [] : [foldCase(table)]);
  permit();
  await service.whenReadable();
  const slot = service.slots.take("members");
  const held = service.hold(caller, "token");
  try {
    const asked = tablesOf(node.schema());
    const rights = rightsOf(service, caller, asked);
    const wanted = table === undefined ? undefined : tableNamed(asked, table, key, rights);
    const before =
      request.before && (await whileHeld(held, positionOf(node, rights, request.before)));
    const question = {
      ...rights,
      table: wanted,
      key,
      token,
      id,
      sinceMs,
      untilMs,
      before,
      limit,
      rows,
    };
    const replies = await whileHeld(held, ask(node, question, id?.node ?? request.node));
    // The token's rights and the schema may have changed meanwhile.
    permit();
    const tables = tablesOf(node.schema());
    const { readable } = rightsOf(service, caller, tables);
    if (readable !== null && rights.readable?.every((one) => readable.includes(one)) !== true)
      throw new ServiceError(
        "forbidden",
        "the token has lost a right while the members were asked",
      );
    const answer = mergeAnswers(replies, { tables, limit, showsDropped: readable === null });
    if (answer.transactions.length > 0 || before !== undefined) return answer;
    if (id !== undefined && replies[0]?.failure === undefined) throw notRecorded(id, replies);
    if (wanted?.id === null && answer.members.every(({ error }) => error === null))
      throw noSuchTable(wanted.name);
    return answer;
  } finally {
    held.release();
    slot.release();
  }
}

/** The replicated tables. */
function tablesOf({ statements, tables }: SchemaInfo): TableSchema[] {
  const names = new Set(tables);
  return statements.flatMap((sql) => {
    const parsed = /^CREATE\s+TABLE\b/i.test(sql) ? parseTable(sql) : null;
    return parsed?.ok === true ? parsed.tables.filter(({ name }) => names.has(name)) : [];
  });
}

/** Rights go by a table's present name. */
function rightsOf(service: ClientService, caller: Caller, tables: readonly TableSchema[]): Rights {
  const { name, admin, read } = service.permissions.principalOf(caller);
  const readsAll = admin || read.has("*");
  return {
    present: tables.map(idOf),
    readable: readsAll ? null : tables.filter((one) => holds(read, one.name)).map(idOf),
    unrecorded: tables.filter(({ noHistory }) => noHistory === true).map(idOf),
    reader: name,
  };
}

/** @throws ServiceError */
function tableNamed(
  tables: readonly TableSchema[],
  name: string,
  key: readonly Value[] | undefined,
  { readable }: Rights,
): NonNullable<HistoryQuestion["table"]> {
  const table = tables.find((one) => foldCase(one.name) === foldCase(name));
  if (table === undefined) {
    if (readable !== null) throw noSuchTable(name);
    return { id: null, name };
  }
  if (key !== undefined && table.noHistory === true) {
    throw new ServiceError("refused", `the rows of ${table.name} have no history`, {
      hint: 'the table is marked "patina: no history"; without a key you get its transactions',
    });
  }
  if (key !== undefined && key.length !== table.keyColumns.length) {
    const columns = table.keyColumns.map((i) => table.columns[i]?.name).join(", ");
    throw new ServiceError("bad_parameter", `the key of ${table.name} is (${columns})`, {
      hint: "give one value for each of these columns, in this order",
    });
  }
  return { id: idOf(table), name };
}

/** @param only the one member to ask @throws ServiceError */
async function ask(
  node: NodeService,
  question: HistoryQuestion,
  only: string | undefined,
): Promise<MemberReply<MemberHistory>[]> {
  const options = only === undefined ? { timeoutMs } : { timeoutMs, only: [only] };
  const replies = await node.askMembers("history", question, options);
  if (replies.length > 0) return replies;
  throw new ServiceError("not_found", `no such member: ${only}`, {
    hint: "give a name that patina members shows; the history of a removed node has gone with it",
  });
}

/** @throws ServiceError */
async function positionOf(node: NodeService, rights: Rights, id: TransactionId): Promise<Position> {
  const replies = await ask(node, { ...rights, id, limit: 1, rows: 0 }, id.node);
  const [found] = replies.flatMap(({ answer }) => answer?.transactions ?? []);
  if (found === undefined) throw notRecorded(id, replies);
  const { ms, hlc, actor, version } = found;
  return { ms, hlc, actor, version };
}

function notRecorded(
  id: TransactionId,
  [reply]: readonly MemberReply<MemberHistory>[],
): ServiceError {
  const fromMs = reply?.answer?.fromMs;
  const hint =
    fromMs === undefined
      ? `${id.node} ${reply?.failure?.message}`
      : `the history of ${id.node} reaches back to ${new Date(fromMs).toISOString()}, and shows only transactions on tables that you may read`;
  return new ServiceError("not_found", `no such transaction: ${transactionIdText(id)}`, { hint });
}

function noSuchTable(name: string): ServiceError {
  return new ServiceError("not_found", `no such replicated table: ${name}`);
}
