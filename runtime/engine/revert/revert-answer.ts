/** Combines the reports of the members that took part in a revert into the answer for the operator. */
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { encodeKeyText } from "../../../core/crdt/key.ts";
import { integerValue, isInt64 } from "../../../core/crdt/value.ts";
import { count } from "../../../core/revert/former-values.ts";
import type { VersionName } from "../../../core/wire/changes.ts";
import type { RevertAnswer, RevertSelection, RevertTable } from "../../client/wire/revert.ts";
import type { NamedReport, RevertRequest } from "../service/revert/questions.ts";
import type { Addition } from "../store/revert/jobs.ts";
import { type Told, transactionsOf } from "./gather.ts";

const time = (ms: number): string => new Date(ms).toISOString();

/** @param around the members' other writes to the same rows */
export function answerOf(
  { applies, target, limit }: RevertRequest,
  named: readonly Told[],
  around: readonly Told[],
  reports: readonly NamedReport[],
  notes: readonly string[],
): RevertAnswer {
  const increments = summed(reports.flatMap(({ added }) => added));
  const idOf = namesIn(around);
  const kept = reports.flatMap((report) => report.kept).slice(0, limit);
  return {
    applied: applies,
    selected: named.flatMap(selectionOf),
    until: target.type === "period" ? time(target.untilMs) : null,
    tables: tablesOf(reports, increments),
    changes: reports.flatMap(({ changes }) => changes),
    increments: increments.slice(0, limit),
    kept: kept.map((one) => ({ ...one, by: one.by && idOf(one.by) })),
    written: reports.flatMap(({ ids }) => ids),
    notes,
  };
}

function selectionOf(told: Told): RevertSelection[] {
  const times = [...new Map(transactionsOf(told).map(({ id, ms }) => [id, ms])).values()];
  const [from, to] = [times.sort((a, b) => a - b)[0], times.at(-1)];
  if (from === undefined || to === undefined) return [];
  return [{ node: told.member.name, transactions: times.length, from: time(from), to: time(to) }];
}

/** Sums the additions to each counter, and leaves out those whose sum is zero. */
function summed(added: readonly Addition[]): Addition[] {
  const counters = Map.groupBy(added, ({ table, column, key }) =>
    JSON.stringify([table, column, encodeKeyText(Object.values(key))]),
  );
  return [...counters.values()].flatMap((all) => {
    const total = all.reduce((sum, { amount }) => sum + count(amount), 0n);
    const amount = isInt64(total) ? integerValue(total) : total;
    return total === 0n ? [] : { ...(all[0] as Addition), amount };
  });
}

function tablesOf(reports: readonly NamedReport[], increments: readonly Addition[]): RevertTable[] {
  const tables = new Map<string, { -readonly [K in keyof RevertTable]: RevertTable[K] }>();
  const of = (table: string) =>
    getOrAdd(tables, table, () => {
      return { table, inserted: 0, updated: 0, deleted: 0, counters: 0, kept: 0 };
    });
  for (const one of reports.flatMap((report) => report.tables))
    for (const name of ["inserted", "updated", "deleted", "kept"] as const)
      of(one.table)[name] += one[name];
  for (const { table } of increments) of(table).counters++;
  return [...tables.values()].sort((a, b) => (a.table < b.table ? -1 : 1));
}

/** A write of a member that has not answered is named after that member's present actor. */
function namesIn(around: readonly Told[]): (write: VersionName) => string | null {
  const all = around.flatMap(transactionsOf);
  const ids = new Map(all.map(({ actor, version, id }) => [`${actor} ${version}`, id]));
  return ({ actor, version }) => {
    const name = around.find(({ member }) => member.actorId === actor)?.member.name;
    return ids.get(`${actor} ${version}`) ?? (name && version > 0 ? `${name}:${version}` : null);
  };
}
