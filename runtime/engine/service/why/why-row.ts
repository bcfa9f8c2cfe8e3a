/**
 * For `patina why`: asks all members for a row, and explains their differences. Each names the versions that wrote the row as far
 * as it knows; then each is asked what has become of the versions that the others named.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import type { RowDiagnosis } from "../../../client/wire/why.ts";
import { plural } from "../../../base/plural.ts";
import type { StoredRowState, VersionName } from "../../store/merge/row-state.ts";
import type { MemberReply } from "../member-questions.ts";
import { type NodeService, ServiceError } from "../node-service.ts";
import { errorOf } from "../result.ts";
import { finding, type Naming, rowFindings } from "./row-findings.ts";
import { unansweredIn } from "./unanswered.ts";
import type { RowView } from "./views.ts";

/** The rounds of questions are limited, because a row that is written all the time shows new versions in each. */
const maxRounds = 3;

type Group = RowDiagnosis["groups"][number];
type Seen = RowView & { readonly name: string; readonly row: StoredRowState };

/** @param readsAll whether the reasons may name other tables @throws ServiceError */
export async function whyRow(
  node: NodeService,
  table: string,
  key: readonly Value[],
  readsAll: boolean,
): Promise<RowDiagnosis> {
  const { replies, versions, isChanging } = await askUntilStable(node, table, key);
  const seen = seenIn(replies);
  if (seen.length > 0 && seen.every(({ row }) => row.state === "no table")) {
    throw new ServiceError("not_found", `no such replicated table: ${table}`, {
      hint: "views and local tables are not replicated",
    });
  }
  const names = await node.actorNames([...new Set(versions.map(({ actor }) => actor))]);
  const naming: Naming = {
    version: ({ actor, version }) => `${names[actor] ?? actor.slice(0, 8)}:${version}`,
    readsAll,
  };
  const groups = groupsOf(seen, naming, isChanging);
  const elsewhere = replies.filter(({ answer }) => answer?.row === "elsewhere").length;
  const unsearched = seen.filter(({ row }) => !row.isSearched).map(({ name }) => name);
  const notes = [];
  if (elsewhere > 0)
    notes.push(
      `${table} is regional, and other regions have ${plural(elsewhere, "member")}; for a row that was written there, ask one of those`,
    );
  if (unsearched.length > 0)
    notes.push(`so many writes wait on ${unsearched.join(", ")} that not all were searched`);
  if (isChanging) notes.push("the row was written while the members were asked");
  const unanswered = unansweredIn(replies);
  const [first] = groups;
  const isSame = groups.every(
    ({ row, differs, findings }) =>
      findings.length + differs.length === 0 && (row === "present") === (first?.row === "present"),
  );
  return { settled: isSame && unanswered.length === 0, groups, unanswered, notes };
}

async function askUntilStable(node: NodeService, table: string, key: readonly Value[]) {
  const versions = new Map<string, VersionName>();
  const replies = new Map<string, MemberReply<RowView>>();
  let isChanging = true;
  for (let round = 1; round <= maxRounds && isChanging; round++) {
    // Nobody waits twice for a member that does not answer.
    const answering = [...replies].flatMap(([addr, { failure }]) => (failure ? [] : addr));
    const question = { table, key, versions: [...versions.values()] };
    for (const reply of await node.askMembers(
      "row",
      question,
      round > 1 ? { only: answering } : {},
    ))
      replies.set(reply.member.addr, reply);
    refuseBadKey([...replies.values()]);
    const rows = seenIn([...replies.values()]).map(({ row }) => row);
    // A value that came by repair has no version.
    for (const { actor, version } of rows.flatMap((row) => [...row.origins, ...row.unapplied]))
      if (version > 0) versions.set(`${actor} ${version}`, { actor, version });
    const areEqual = new Set(rows.map((row) => JSON.stringify(row))).size <= 1;
    isChanging = !areEqual && versions.size > question.versions.length;
  }
  return { replies: [...replies.values()], versions: [...versions.values()], isChanging };
}

/** @throws ServiceError if the key fits the table on no member */
function refuseBadKey(replies: readonly MemberReply<RowView>[]): void {
  const error = replies.find(({ failure }) => failure?.error?.code === "bad_parameter");
  if (error?.failure?.error && seenIn(replies).every(({ row }) => row.state === "no table"))
    throw errorOf(error.failure.error);
}

function seenIn(replies: readonly MemberReply<RowView>[]): Seen[] {
  return replies.flatMap(({ member: { name }, answer }) =>
    answer === undefined || answer.row === "elsewhere" ? [] : { ...answer, row: answer.row, name },
  );
}

function groupsOf(seen: readonly Seen[], naming: Naming, isChanging: boolean): Group[] {
  const explained = seen.map((view) => ({ view, findings: rowFindings(view, naming) }));
  const alike = Map.groupBy(explained, ({ view: { row }, findings }) =>
    JSON.stringify([row.state, row.values, findings]),
  );
  const lacks = ({ row, isWhole }: Seen): number => (isWhole ? row.unapplied.length : 1e9);
  const sorted = Array.from(alike.values(), (all) => ({
    ...(all[0] as (typeof all)[number]),
    members: all.map(({ view }) => view.name),
  })).sort((a, b) => lacks(a.view) - lacks(b.view) || b.members.length - a.members.length);
  const model = sorted.find(({ view }) => view.row.state === "present")?.view.row;
  const complete = sorted.find(({ findings }) => findings.length === 0)?.view.row;
  return sorted.map(({ view, findings, members }): Group => {
    const { row } = view;
    const isOdd = findings.length === 0 && complete !== undefined && !showSame(row, complete);
    const last = row.origins.toSorted((a, b) => a.ms - b.ms || a.version - b.version).at(-1);
    return {
      members,
      row: row.state === "no table" ? "missing" : row.state,
      values: Object.fromEntries(row.values.map(({ column, text }) => [column, text])),
      differs: model === undefined ? [] : differingColumns(row, model),
      written: last?.version ? { by: naming.version(last), at: new Date(last.ms).toJSON() } : null,
      findings: isOdd && !isChanging ? [unexplained(view)] : findings,
    };
  });
}

/** The columns whose values differ, among those that both rows have. */
function differingColumns(row: StoredRowState, model: StoredRowState): string[] {
  const digests = new Map(model.values.map(({ column, digest }) => [column, digest]));
  return row.values
    .filter(({ column, digest }) => (digests.get(column) ?? digest) !== digest)
    .map(({ column }) => column);
}

function showSame(one: StoredRowState, other: StoredRowState): boolean {
  const areAlike = (one.state === "present") === (other.state === "present");
  return areAlike && differingColumns(one, other).length === 0;
}

/** For a member that has applied every known write of the row, and yet differs. */
function unexplained({ trouble }: Seen): Group["findings"][number] {
  return trouble === null
    ? finding("diverged", "it has applied the same writes of the row as the others, but differs")
    : finding(trouble.cause, trouble.reason);
}
