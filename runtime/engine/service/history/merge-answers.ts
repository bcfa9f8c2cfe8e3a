/** Merges the members' histories of recent writes into one list for a client, with the present names of tables and columns. */
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type {
  HistoryAnswer,
  HistoryChange,
  HistoryMember,
  HistoryTransaction,
} from "../../../client/wire/history.ts";
import { transactionIdText } from "../../../client/wire/transaction-id.ts";
import type { MemberReply } from "../member-questions.ts";
import {
  type Cells,
  type FoundTable,
  type FoundTransaction,
  type MemberHistory,
  type Named,
  newestFirst,
} from "./question.ts";

export interface MergeOptions {
  /** The replicated tables as they are now. */
  readonly tables: readonly TableSchema[];
  readonly limit: number;
  /** Whether the reader may see the columns that have been dropped since. */
  readonly showsDropped: boolean;
}

const timeText = (ms: number): string => new Date(ms).toISOString();

export function mergeAnswers(
  replies: readonly MemberReply<MemberHistory>[],
  options: MergeOptions,
): HistoryAnswer {
  const answers = replies.flatMap(({ answer }) => answer ?? []);
  // If a member's answer was cut short, the list must end at its last transaction, or the member's older ones would be skipped.
  const [end] = answers
    .flatMap(({ hasMore, transactions }) => (hasMore ? transactions.slice(-1) : []))
    .sort(newestFirst);
  const all = distinct(replies)
    .filter(({ found }) => end === undefined || newestFirst(found, end) <= 0)
    .sort((a, b) => newestFirst(a.found, b.found));
  const members = replies.map(memberOf);
  return {
    transactions: all
      .slice(0, options.limit)
      .map(({ node, found }) => transactionOf(node, found, options)),
    more: end !== undefined || all.length > options.limit,
    reaches_back_to: timeText(reachOf(answers)),
    complete: members.every(({ complete }) => complete),
    members,
  };
}

/** Removes duplicates: a host that was copied from another's disk has that host's history too. */
function distinct(
  replies: readonly MemberReply<MemberHistory>[],
): { node: string; found: FoundTransaction }[] {
  const byId = new Map<string, { node: string; found: FoundTransaction }>();
  for (const { member, answer } of replies) {
    for (const found of answer?.transactions ?? []) {
      const id = `${found.actor}:${found.version}`;
      if (!byId.has(id) || found.node === member.name) byId.set(id, { node: member.name, found });
    }
  }
  return [...byId.values()];
}

/** How far back the merged history reaches. A member that still has all that it ever wrote sets no limit, however late it joined. */
function reachOf(answers: readonly MemberHistory[]): number {
  const limits = answers.filter(({ isFirst }) => !isFirst).map(({ fromMs }) => fromMs);
  if (limits.length > 0) return Math.max(...limits);
  return Math.min(Date.now(), ...answers.map(({ fromMs }) => fromMs));
}

function memberOf({ member, answer, failure }: MemberReply<MemberHistory>): HistoryMember {
  return {
    name: member.name,
    error: failure?.message ?? null,
    reaches_back_to: answer === undefined ? null : timeText(answer.fromMs),
    complete: answer?.isComplete ?? false,
    gaps: (answer?.gaps ?? []).map((gap) => ({
      from: timeText(gap.fromMs),
      to: timeText(gap.toMs),
    })),
  };
}

function transactionOf(
  node: string,
  { actor, version, mark, ms, token, statements, tables: found }: FoundTransaction,
  { tables, showsDropped }: MergeOptions,
): HistoryTransaction {
  const named = found.map((table) => {
    const present = tables.find((one) => idOf(one) === table.id);
    const nameOf = ({ id, name }: Named): string | null => {
      if (present === undefined) return name;
      const column = present.columns.find((one) => idOf(one) === id);
      return column?.name ?? (showsDropped ? `${name} (dropped)` : null);
    };
    return { table, name: present?.name ?? table.name, nameOf };
  });
  return {
    id: transactionIdText({ node, version, mark }),
    node,
    actor_id: actor,
    version,
    time: timeText(ms),
    token,
    statements,
    tables: named.map(({ name, table: { inserted, updated, deleted, isRecorded } }) => {
      return { table: name, inserted, updated, deleted, recorded: isRecorded };
    }),
    changes: named.flatMap(({ table, name, nameOf }) => changesOf(table, name, nameOf)),
  };
}

/** @param nameOf null for a column that the reader may not see */
function changesOf(
  { keys, columns, rows }: FoundTable,
  table: string,
  nameOf: (column: Named) => string | null,
): HistoryChange[] {
  const [keyNames, names] = [keys.map(nameOf), columns.map(nameOf)];
  const objectOf = (cells: Cells, by: readonly (string | null)[]): Record<string, Value> =>
    Object.fromEntries(cells.flatMap(([i, value]) => (by[i] == null ? [] : [[by[i], value]])));
  return rows.map(({ type, key, before, after, isCut }) => ({
    table,
    type,
    key: objectOf([...key.entries()], keyNames),
    old: before && objectOf(before, names),
    new: after && objectOf(after, names),
    ...(isCut && { truncated: true }),
  }));
}
