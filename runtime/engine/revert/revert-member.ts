/** One member's side of a revert: answers the requests (`service/revert/questions.ts`) of the node that runs the revert. */
import type { VersionName } from "../../../core/wire/changes.ts";
import type { RevertAnswer } from "../../client/wire/revert.ts";
import type { AskMembers } from "../service/member-questions.ts";
import { ServiceError } from "../service/node-service.ts";
import type { RevertQuestions, RevertRequest, SearchResult } from "../service/revert/questions.ts";
import type { HistoryReader } from "../store/history/history-reader.ts";
import type { HistoryPage, JobReport, RevertJob } from "../store/revert/jobs.ts";
import { DiscardedWrites, type VersionHolder } from "./discarded-writes.ts";
import { awaitVersions, Revert } from "./revert.ts";
import { searchHistory } from "./search-history.ts";
import { rangeText } from "./transaction-ranges.ts";

/** What a revert needs of its node. */
export interface RevertHost extends VersionHolder {
  readonly askMembers: AskMembers;
  history(): HistoryReader;
  /** The id of a transaction that this node has written. */
  idOf(transaction: VersionName): string;
  readonly region: () => string;
  /** Has the writer run the job, and sends its versions. @throws ServiceError */
  run(job: RevertJob): Promise<JobReport>;
}

/** Pages that nobody fetches are dropped after this long. */
const heldMs = 30_000;

export class RevertMember {
  readonly #host: RevertHost;
  readonly #held = new Map<number, { pages: HistoryPage[]; expiry: NodeJS.Timeout }>();
  #lastHandle = Date.now();

  constructor(host: RevertHost) {
    this.#host = host;
  }

  revert(request: RevertRequest): Promise<RevertAnswer> {
    return new Revert(this.#host, request, (job) => this.#run(job)).run();
  }

  /** @param region the region of the member that asks */
  async search(
    search: RevertQuestions["revertSearch"]["request"],
    region: string,
  ): Promise<SearchResult> {
    const searcher = {
      reader: this.#host.history(),
      idOf: this.#host.idOf.bind(this.#host),
      region,
      discarded: new DiscardedWrites(this.#host),
    };
    const { pages, ...rest } = await searchHistory(searcher, search);
    return { ...rest, ...this.#firstOf(pages) };
  }

  nextPage(handle: number): Pick<SearchResult, "page" | "more"> {
    const held = this.#held.get(handle);
    if (held === undefined) throw new ServiceError("timeout", "the rest of its answer has expired");
    clearTimeout(held.expiry);
    this.#held.delete(handle);
    return this.#firstOf(held.pages);
  }

  #firstOf(pages: HistoryPage[]): Pick<SearchResult, "page" | "more"> {
    const page = pages.shift() ?? null;
    if (pages.length === 0) return { page, more: null };
    const more = ++this.#lastHandle;
    const expiry = setTimeout(() => this.#held.delete(more), heldMs).unref();
    this.#held.set(more, { pages, expiry });
    return { page, more };
  }

  /** Undoes this node's counter increments. Another node may just have restored their row, so this first waits for those versions. */
  async takeBack({ after, job }: RevertQuestions["revertIncrements"]["request"]) {
    if (job.applies && (await awaitVersions(this.#host, after)).length > 0)
      throw new ServiceError("timeout", "it has not received the reverted rows yet");
    return await this.#run(job);
  }

  async #run(
    job: WithoutHistory<RevertJob>,
  ): Promise<RevertQuestions["revertIncrements"]["answer"]> {
    const host = this.#host;
    const report = await host.run({ ...job, historyFromMs: host.history().fromMs });
    const ids = report.written.map(({ actor, from, to }) =>
      rangeText(host.idOf({ actor, version: from }), to),
    );
    return { ...report, ids };
  }
}

export type WithoutHistory<Job> = Job extends unknown ? Omit<Job, "historyFromMs"> : never;
