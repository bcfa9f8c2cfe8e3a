/**
 * Carries out one revert: gathers the history, has this node's store plan and write the rows, and then has each actor undo its own
 * increments of counters. Every step can be repeated, so a revert that was interrupted is finished by running it again.
 */
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import type { VersionName } from "../../../core/wire/changes.ts";
import type { RevertAnswer } from "../../client/wire/revert.ts";
import type { AskedMember } from "../service/member-questions.ts";
import { ServiceError } from "../service/node-service.ts";
import {
  type NamedReport,
  revertAnswerOf,
  type RevertRequest,
  revertMs,
  runAgain,
} from "../service/revert/questions.ts";
import type { ActorsIncrement, HistoryPage, RowsJob } from "../store/revert/jobs.ts";
import {
  accountedFor,
  completeFromMs,
  select,
  type Told,
  transactionsOf,
  writesAround,
} from "./gather.ts";
import { answerOf } from "./revert-answer.ts";
import type { RevertHost } from "./revert-member.ts";

/** How long a node waits for versions that other members have. */
const arrivalMs = 10_000;
/** The most increments in one question, and so in one transaction. */
const incrementsAtOnce = 10_000;

type RunRows = (job: Omit<RowsJob, "historyFromMs">) => Promise<NamedReport>;

export class Revert {
  readonly #host: RevertHost;
  readonly #request: RevertRequest;
  readonly #runRows: RunRows;
  readonly #reports: NamedReport[] = [];

  constructor(host: RevertHost, request: RevertRequest, runRows: RunRows) {
    this.#host = host;
    this.#request = request;
    this.#runRows = runRows;
  }

  /** @throws ServiceError */
  async run(): Promise<RevertAnswer> {
    const { askMembers } = this.#host;
    const { named, told, asked, reverted, notes } = await select(askMembers, this.#request);
    const actor = this.#soleActor(told);
    if (actor !== null) return await this.#leaveTo(actor);
    const around = await writesAround(askMembers, told);
    await this.#awaitWrites(told, around);
    const { allowsIncomplete, limit } = this.#request;
    const absent = around.flatMap(({ member, lacks, hasAnswered }) =>
      hasAnswered ? [] : `${member.name} ${lacks}`,
    );
    const report = await this.#runRows({
      ...this.#options,
      type: "rows",
      asked,
      reverted,
      pages: withoutRepeats([...told, ...around]),
      completeFromMs: completeFromMs(around),
      allowsIncomplete,
      absent,
      accounted: await accountedFor(askMembers, this.#request, named),
      limit,
    });
    this.#reports.push(report);
    await this.#takeBack(report, told, [...headsOf(told), ...headsOf(around, true)]);
    // Updates by members that did not answer merge with the revert later, unless it has deleted or reinserted their rows.
    const endsGenerations = report.tables.some(({ inserted, deleted }) => inserted + deleted > 0);
    const unseen = (endsGenerations ? absent : []).map(
      (why) =>
        `${why}: its updates of the rows that are deleted or restored are lost, unless they have arrived here`,
    );
    return answerOf(this.#request, named, around, this.#reports, [...notes, ...unseen]);
  }

  get #options() {
    const { applies, token, command } = this.#request;
    return { applies, token, command };
  }

  /**
   * The other member of this region that wrote all the transactions, if any. It can revert rows and increments in one transaction.
   */
  #soleActor(told: readonly Told[]): AskedMember | null {
    const actors = told.filter(({ pages }) => pages.length > 0).map(({ member }) => member);
    const [actor] = actors;
    if (actor === undefined || actor.isSelf || this.#request.isForwarded === true) return null;
    const isSole = actors.every(({ addr }) => addr === actor.addr);
    return isSole && actor.region === this.#host.region() ? actor : null;
  }

  async #leaveTo({ addr }: AskedMember): Promise<RevertAnswer> {
    const request = { ...this.#request, isForwarded: true };
    const options = { only: [addr], timeoutMs: revertMs };
    return revertAnswerOf(await this.#host.askMembers("revert", request, options));
  }

  /** This node must hold what it reverts. The other writes are respected whether or not it has them. */
  async #awaitWrites(told: readonly Told[], around: readonly Told[]): Promise<void> {
    const [[late]] = await Promise.all([
      awaitVersions(this.#host, headsOf(told)),
      awaitVersions(this.#host, headsOf(around), arrivalMs / 5),
    ]);
    if (late === undefined) return;
    const id = told.flatMap(transactionsOf).find((one) => isSame(one, late))?.id;
    throw new ServiceError("refused", `this node has not applied ${id} yet`, {
      hint: "try again, or run the command on the node that wrote it",
    });
  }

  /** Has each actor undo its own increments. @param known the versions that it must have first, besides those of this revert */
  async #takeBack(
    { others, written }: NamedReport,
    told: readonly Told[],
    known: readonly VersionName[],
  ): Promise<void> {
    const after = [...known, ...written.map(({ actor, head }) => ({ actor, version: head }))];
    const actors = new Map(
      told.flatMap((one) => transactionsOf(one).map(({ actor }) => [actor, one.member] as const)),
    );
    const byActor = Map.groupBy(others, ({ actor }) => actors.get(actor) as AskedMember);
    const failures = await Promise.all(
      Array.from(byActor, ([member, increments]) => this.#askActor(member, increments, after)),
    );
    const why = failures.flatMap((one) => one ?? []).join("; ");
    if (why === "") return;
    const ids = this.#reports.flatMap((report) => report.ids).join(" ");
    const done = ids === "" ? "" : `; the rest is reverted, as ${ids}`;
    throw new ServiceError("timeout", `some increments are not taken back: ${why}${done}`, {
      hint: runAgain,
    });
  }

  /** @returns why it has failed; null if it has not */
  async #askActor(
    { name, addr }: AskedMember,
    all: readonly ActorsIncrement[],
    after: readonly VersionName[],
  ): Promise<string | null> {
    for (let at = 0; at < all.length; at += incrementsAtOnce) {
      const increments = all.slice(at, at + incrementsAtOnce);
      const job = { ...this.#options, type: "increments", increments } as const;
      const options = { only: [addr], timeoutMs: 3 * arrivalMs };
      const [reply] = await this.#host.askMembers("revertIncrements", { after, job }, options);
      if (reply?.answer === undefined) return `${name} ${reply?.failure.message ?? "has left"}`;
      this.#reports.push(reply.answer);
    }
    return null;
  }
}

/** @returns the versions that have not arrived */
export async function awaitVersions(
  host: RevertHost,
  versions: readonly VersionName[],
  timeoutMs = arrivalMs,
): Promise<VersionName[]> {
  const arrived = await Promise.all(
    versions.map(({ actor, version }) => host.waitApplied(actor, version, timeoutMs)),
  );
  return versions.filter((_, i) => arrived[i] === false);
}

const isSame = (a: VersionName, b: VersionName): boolean =>
  a.actor === b.actor && a.version === b.version;

/** The last of these transactions for each actor. */
function headsOf(told: readonly Told[], onlyReverts = false): VersionName[] {
  const heads = new Map<string, { actor: VersionName["actor"]; version: number }>();
  for (const { actor, version, reverts } of told.flatMap(transactionsOf)) {
    if (onlyReverts && reverts === null) continue;
    const head = getOrAdd(heads, actor, () => ({ actor, version }));
    head.version = Math.max(head.version, version);
  }
  return [...heads.values()];
}

/** A transaction that several searches have found is taken from the first, which has all its rows. */
function withoutRepeats(told: readonly Told[]): HistoryPage[] {
  const firstIn = new Map<string, Told>();
  return told.flatMap((one) =>
    one.pages.map(({ tables, transactions }) => ({
      tables,
      transactions: transactions.filter(
        ({ actor, version }) => getOrAdd(firstIn, `${actor} ${version}`, () => one) === one,
      ),
    })),
  );
}
