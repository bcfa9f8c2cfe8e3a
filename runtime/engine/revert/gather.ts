/** The first step of a revert: collects from the members' histories the transactions to undo, and the other writes to their rows. */
import { versionsOf } from "../../../core/revert/row-writes.ts";
import { VersionSet } from "../../../core/sync/version-set.ts";
import { TimeSlice } from "../../base/process/time-slice.ts";
import { plural } from "../../base/plural.ts";
import type { AskedMember, AskMembers } from "../service/member-questions.ts";
import { ServiceError } from "../service/node-service.ts";
import { errorOf } from "../service/result.ts";
import {
  type HistorySearch,
  maxRevertedRows,
  type RevertRequest,
  tooManyRows,
} from "../service/revert/questions.ts";
import { rowsIn } from "../store/history/row-codec.ts";
import type { RecordedTable } from "../store/history/records.ts";
import {
  type AccountedPeriod,
  type FoundTransaction,
  fromBackup,
  type HistoryPage,
  type RevertedRanges,
  type RevertNote,
} from "../store/revert/jobs.ts";
import { KeyFilter, rowText } from "./key-filter.ts";
import { idIn, parseRange } from "./transaction-ranges.ts";

/** The timeout of a search. It is long because a member may have to read its whole history. */
const searchMs = 60_000;
/** Writes this long before a reverted one are examined too, since it may have overwritten them without having seen them. */
const concurrentMs = 60_000;

/** One member's answer to a search of its history. */
export interface Told {
  readonly member: AskedMember;
  readonly pages: readonly HistoryPage[];
  /** Why the answer is incomplete, as a phrase to follow the member's name ("keeps no history"); null if it is complete. */
  readonly lacks: string | null;
  readonly hasAnswered: boolean;
  /** When the member's history begins, and from when on it is complete; null if there is no such time. */
  readonly fromMs: number | null;
  readonly completeFromMs: number | null;
  /** The actors under which the member has written in the searched period. */
  readonly actors: readonly string[];
  /** How many transactions are left out, because their rows must not leave their region. */
  readonly elsewhere: number;
  /** How many are left out, because a restore or a reseed has discarded them. */
  readonly discarded: number;
}

export interface Selection {
  /** The transactions that the operator means. */
  readonly named: readonly Told[];
  /** `named`, plus the original transactions behind those of them that are themselves reverts. */
  readonly told: readonly Told[];
  /** The versions to undo, and those to bring back because the revert that undid them is itself being reverted. */
  readonly asked: RevertedRanges;
  /** The versions among `named` that are reverts. */
  readonly reverted: RevertedRanges["undone"];
  readonly notes: readonly string[];
}

export function transactionsOf({ pages }: Pick<Told, "pages">): FoundTransaction[] {
  return pages.flatMap(({ transactions }) => transactions);
}

/** @throws ServiceError */
export async function select(ask: AskMembers, request: RevertRequest): Promise<Selection> {
  const { target, allowsIncomplete } = request;
  const named =
    target.type === "period" ? await inPeriod(ask, target) : await byName(ask, target.ids);
  const [undone, redone] = [new VersionSet(), new VersionSet()];
  const standsFor = new VersionSet();
  for (const one of named.flatMap(transactionsOf).sort((a, b) => b.ms - a.ms)) {
    const { actor, version, reverts } = one;
    if (reverts === null) move({ actor, from: version, to: version }, redone, undone);
    const note = reverts === null ? null : (JSON.parse(reverts) as RevertNote);
    // The oldest transaction is handled last and so wins, which restores the state from before it.
    for (const range of note?.undone ?? []) move(range, undone, redone, standsFor);
    for (const range of note?.redone ?? []) move(range, redone, undone, standsFor);
  }
  const ranges = standsFor.ranges();
  const originals = ranges.length === 0 ? [] : await search(ask, { type: "versions", ranges });
  const lacking = named.flatMap(({ member, lacks }) => (lacks ? `${member.name} ${lacks}` : []));
  const lost = standsFor.without(versionsIn(originals)).count;
  if (lost > 0) {
    const silent = originals.flatMap((one) =>
      one.hasAnswered ? [] : `${one.member.name} ${one.lacks}`,
    );
    const what = `${plural(lost, "transaction")} that this revert took back cannot be found`;
    lacking.push(silent.length === 0 ? what : `${what} (${silent.join(", ")})`);
  }
  if (lacking.length > 0 && !allowsIncomplete) {
    throw new ServiceError("refused", `the history is incomplete: ${lacking.join("; ")}`, {
      hint: "to revert what is known, add --allow-incomplete",
    });
  }
  const left = named.flatMap(({ member: { name, region }, elsewhere }) =>
    elsewhere === 0
      ? []
      : `${plural(elsewhere, "transaction")} of ${name} wrote to the tables of region ${region}; run the command there too`,
  );
  const gone = named.flatMap(({ member: { name }, discarded }) =>
    discarded === 0 ? [] : undoneText(`${plural(discarded, "transaction")} of ${name}`),
  );
  const asked = { undone: undone.ranges(), redone: redone.ranges() };
  const reverts = named.flatMap(transactionsOf).filter((one) => one.reverts !== null);
  const reverted = versionsOf(reverts).ranges();
  const notes = [...lacking, ...left, ...gone];
  return { named, told: [...named, ...originals], asked, reverted, notes };
}

const undoneText = (what: string): string => `a restore or reseed has undone ${what} already`;

/** The actors whose writes in the period are accounted for. Null if it does not matter whether others have written in it. */
export async function accountedFor(
  ask: AskMembers,
  { target, allowsIncomplete }: RevertRequest,
  named: readonly Told[],
): Promise<AccountedPeriod | null> {
  if (target.type !== "period" || allowsIncomplete) return null;
  const { node, sinceMs } = target;
  // If the one node's history reaches back before the period, it has not lost a disk since, so none of its writes is missing.
  if (node !== null && named.every(({ fromMs }) => fromMs !== null && fromMs <= sinceMs))
    return null;
  const members = node === null ? named : await ask("revertProbe", null);
  const present = members.flatMap(({ member }) => member.actorId ?? []);
  return { sinceMs, actors: [...present, ...named.flatMap(({ actors }) => actors)] };
}

/** The time from which all these members' histories are complete; null if there is none. */
export function completeFromMs(told: readonly Told[]): number | null {
  const ms = Math.max(0, ...told.map((one) => one.completeFromMs ?? Infinity));
  return Number.isFinite(ms) ? ms : null;
}

function move(
  range: RevertedRanges["undone"][number],
  from: VersionSet,
  ...into: readonly VersionSet[]
): void {
  from.remove(range);
  for (const set of into) set.add(range);
}

function versionsIn(told: readonly Told[]): VersionSet {
  return versionsOf(told.flatMap(transactionsOf).sort((a, b) => a.version - b.version));
}

async function inPeriod(
  ask: AskMembers,
  { node, ...period }: RevertRequest["target"] & { type: "period" },
): Promise<Told[]> {
  const told = await search(ask, period, node === null ? undefined : [node]);
  if (node !== null) checkAnswered(node, told);
  return told;
}

async function byName(ask: AskMembers, ids: readonly string[]): Promise<Told[]> {
  const ranges = ids.map(parseRange);
  const told = await search(ask, { type: "named", ranges }, [
    ...new Set(ranges.map(({ node }) => node)),
  ]);
  const found = new Set(told.flatMap(transactionsOf).map(({ id }) => id));
  for (const range of ranges) {
    const { member, fromMs, elsewhere, discarded } = checkAnswered(range.node, told);
    const missing = [range.from, range.to].map((n) => idIn(range, n)).find((id) => !found.has(id));
    if (missing === undefined) continue;
    if (elsewhere > 0) {
      throw new ServiceError(
        "refused",
        `${missing} wrote to the tables of region ${member.region}`,
        {
          hint: "run the command on a node of that region",
        },
      );
    }
    if (discarded > 0) {
      throw new ServiceError("refused", undoneText(missing), {
        hint: "name only the transactions that are in effect, or a period",
      });
    }
    if (told.some(({ lacks }) => lacks?.includes(` ${missing} `)))
      throw new ServiceError("refused", `the rows of ${missing} have no history`, {
        hint: fromBackup,
      });
    const reach =
      fromMs === null ? "which keeps none" : `which begins at ${new Date(fromMs).toISOString()}`;
    throw new ServiceError(
      "not_found",
      `${missing} is not in the history of ${member.name}, ${reach}`,
      {
        hint: `find the transaction with patina history, or ${fromBackup}`,
      },
    );
  }
  return told;
}

/** @throws ServiceError */
function checkAnswered(node: string, told: readonly Told[]): Told {
  const named = told.filter(({ member }) => member.name === node || member.addr === node);
  const [any] = named;
  const answered = named.find(({ hasAnswered }) => hasAnswered);
  if (answered !== undefined) return answered;
  if (any === undefined)
    throw new ServiceError("not_found", `no member is named ${node}`, {
      hint: "see patina members",
    });
  throw new ServiceError(
    "refused",
    `${node} ${any.lacks}, and only it has the history of its writes`,
    {
      hint: `run the command on a node that reaches ${node}, or ${fromBackup}`,
    },
  );
}

/** The recent writes of all members to the rows of these transactions. @throws ServiceError */
export async function writesAround(ask: AskMembers, told: readonly Told[]): Promise<Told[]> {
  const rows = new Set<string>();
  /** By table id, the ids of the columns that were written; null for all. */
  const columns = new Map<string, Set<string> | null>();
  const slice = new TimeSlice();
  let [firstMs, lastMs, count] = [Infinity, 0, 0];
  for (const { tables, transactions } of told.flatMap(({ pages }) => pages)) {
    for (const { ms, rows: parts } of transactions) {
      [firstMs, lastMs] = [Math.min(firstMs, ms), Math.max(lastMs, ms)];
      for (const [at, bytes] of parts) {
        const table = tables[at] as RecordedTable;
        if (!columns.has(table.id)) columns.set(table.id, new Set());
        for (const { type, key, after } of rowsIn(table, bytes)) {
          if (slice.isOver) await slice.next();
          if (++count > maxRevertedRows) throw tooManyRows();
          rows.add(rowText(table.id, key));
          if (type !== "update") columns.set(table.id, null);
          table.columns.forEach(
            ({ id }, i) => after?.[i] !== undefined && columns.get(table.id)?.add(id),
          );
        }
      }
    }
  }
  if (count === 0) return [];
  const filter = KeyFilter.forRows(rows.size);
  for (const row of rows) filter.add(row);
  return await search(ask, {
    type: "rows",
    sinceMs: firstMs - concurrentMs,
    lastMs: lastMs + concurrentMs,
    keys: filter.bytes,
    tables: Array.from(columns, ([table, ids]) => [table, ids && [...ids]] as const),
  });
}

/** @throws ServiceError if a member refuses */
async function search(
  ask: AskMembers,
  what: HistorySearch,
  only?: readonly string[],
): Promise<Told[]> {
  // A search may take long, so first find out who answers at all.
  const present = await ask("revertProbe", null, only && { only });
  const asked = present.flatMap(({ member, failure }) => (failure ? [] : member.addr));
  const replies = [
    ...(await ask("revertSearch", what, { timeoutMs: searchMs, only: asked })),
    ...present.flatMap((reply) => (reply.failure ? reply : [])),
  ];
  const told: Told[] = [];
  for (const { member, answer, failure } of replies) {
    const silent = {
      member,
      pages: [],
      hasAnswered: false,
      fromMs: null,
      completeFromMs: null,
      actors: [],
      elsewhere: 0,
      discarded: 0,
    };
    if (failure?.error?.code === "refused") throw errorOf(failure.error);
    if (answer === undefined) {
      told.push({ ...silent, lacks: failure.message });
      continue;
    }
    const { page, more, ...rest } = answer;
    const pages = await laterPages(ask, member, more);
    if (typeof pages === "string") told.push({ ...silent, lacks: pages });
    else told.push({ ...rest, member, hasAnswered: true, pages: page ? [page, ...pages] : [] });
  }
  return told;
}

/** @returns the pages, or why one is missing */
async function laterPages(
  ask: AskMembers,
  { addr }: AskedMember,
  first: number | null,
): Promise<HistoryPage[] | string> {
  const pages: HistoryPage[] = [];
  for (let more = first; more !== null; ) {
    const [reply] = await ask("revertPage", more, { only: [addr], timeoutMs: searchMs });
    if (reply?.answer === undefined) return reply?.failure.message ?? "has left";
    if (reply.answer.page !== null) pages.push(reply.answer.page);
    ({ more } = reply.answer);
  }
  return pages;
}
