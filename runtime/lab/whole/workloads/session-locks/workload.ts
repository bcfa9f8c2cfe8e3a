/** A simulated workload that checks that PostgreSQL's locks and SERIALIZABLE hold among members that reach each other. */
import type { Deadlines } from "../../application/deadlines.ts";
import { Outages } from "../../application/outages.ts";
import type { Stage } from "../../application/stage.ts";
import type { Judge, Origin, Workload } from "../../application/workload.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import type { Guard, JobReport } from "./reports.ts";

export const sessionLocks: Workload<JobReport> = {
  tables: [
    ...["ledger", "locked_ledger", "sales", "refunds"].map(
      (name) => `CREATE TABLE ${name} (id TEXT NOT NULL PRIMARY KEY, guard TEXT)`,
    ),
    "CREATE TABLE guards (id INTEGER NOT NULL PRIMARY KEY, entries INTEGER COUNTER NOT NULL DEFAULT 0)",
  ],
  setup: ["INSERT INTO guards (id) VALUES (1)"],
  programs: { client: new URL("./session-locks-client.ts", import.meta.url) },
  judge: (stage) => new SessionLocksJudge(stage),
};

/** Without faults, a time this long in which no job commits under some guard (kind of lock) counts as a lack of progress. */
const idleMs = 6000;

/** A client's attempt to take a lock, read the entries and add its own. Each time is Infinity until it reaches that step. */
interface Job {
  readonly id: string;
  readonly node: HostedNode;
  readonly guard: Guard;
  readonly way: string;
  grantedMs: number;
  committingMs: number;
  committedMs: number;
  entries?: readonly string[];
}

const describe = ({ id, way }: Job): string => `${id} (${way})`;

class SessionLocksJudge implements Judge<JobReport> {
  readonly #stage: Stage;
  readonly #outages: Outages;
  readonly #deadlines: Deadlines<"session-locks">;
  readonly #jobs = new Map<string, Job>();
  readonly #lastCommitMs: Record<Guard, number> = {
    advisory: 0,
    row: 0,
    table: 0,
    serializable: 0,
  };
  readonly #reported = new Set<string>();

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#outages = new Outages(stage.now);
    this.#deadlines = stage.deadlines({ "session-locks": ["progress", 20] });
  }

  booted(node: HostedNode): void {
    this.#outages.booted(node);
  }

  heard(report: JobReport, { node, atMs }: Origin): void {
    if (report.is === "asked") {
      const times = { grantedMs: Infinity, committingMs: Infinity, committedMs: Infinity };
      const { job: id, guard, way } = report;
      return void this.#jobs.set(id, { id, node, guard, way, ...times });
    }
    const job = this.#jobs.get(report.job) as Job;
    if (report.is === "granted") {
      job.grantedMs = atMs;
      if (report.counted !== undefined) this.#judgeCount(job, report.counted);
    } else if (report.is === "read") {
      job.entries = report.entries;
      this.#judgeRead(job, report.entries);
    } else if (report.is === "committing") job.committingMs = atMs;
    else {
      job.committedMs = this.#lastCommitMs[job.guard] = atMs;
      this.#judgeCommit(job);
    }
  }

  round(): void {
    const { now, nowMs } = this.#stage;
    if (!this.#outages.areNone || !now.members.every((node) => now.isHealthy(node))) return;
    for (const [guard, atMs] of Object.entries(this.#lastCommitMs)) {
      if (nowMs - atMs < idleMs) continue;
      const text = `no job has committed under its lock (${guard})`;
      this.#deadlines.wrong("session-locks", now.nodes[0] as HostedNode, text, guard);
    }
  }

  /** The other jobs of its guard that have committed, on nodes that have not been cut off from its own. */
  #rivalsOf(job: Job): Job[] {
    const outages = this.#outages;
    const isRival = (other: Job): boolean =>
      other !== job &&
      other.guard === job.guard &&
      other.committedMs < Infinity &&
      !outages.mayHaveLostWrites(other.node) &&
      !outages.mayHaveParted(job.node, other.node);
    return [...this.#jobs.values()].filter(isRival);
  }

  /** The jobs whose entries this job must see. None if it is serializable, since it may read old rows if it does not commit. */
  #mustSee(job: Job): Job[] {
    if (job.grantedMs === Infinity) return [];
    return this.#rivalsOf(job).filter(
      (other) => other.committedMs < job.grantedMs && !this.#hasPaused(job, other),
    );
  }

  #hasPaused(a: Job, b: Job): boolean {
    return a.node !== b.node && [a, b].some(({ node }) => this.#outages.resumedMs(node) !== null);
  }

  #judgeCount(job: Job, counted: number): void {
    const { length } = this.#mustSee(job);
    if (counted < length)
      this.#report(
        "unseen-write",
        job,
        `was shown ${counted} entries, after ${length} had committed`,
      );
  }

  #judgeRead(job: Job, entries: readonly string[]): void {
    const missed = this.#mustSee(job).find(({ id }) => !entries.includes(id));
    if (missed !== undefined)
      this.#report("unseen-write", job, `did not see the entry of ${describe(missed)}`);
  }

  /** Each job reads all that the others write. So of two that commit, one must have seen the other. */
  #judgeCommit(job: Job): void {
    const saw = (one: Job, other: Job): boolean => one.entries?.includes(other.id) === true;
    for (const other of this.#rivalsOf(job)) {
      if (saw(job, other) || saw(other, job)) continue;
      const text = `and ${describe(other)} have both committed, and neither saw the other's entry`;
      if (!this.#hasPaused(job, other))
        this.#report(job.guard === "serializable" ? "not-serializable" : "two-holders", job, text);
      else if (this.#isOvertaken(job, other) || this.#isOvertaken(other, job))
        this.#report("paused-holder", job, `${text}, although the pause was over`);
    }
  }

  /** Whether a job has begun its commit after a pause, during which a job on a running node has taken the lock. */
  #isOvertaken(job: Job, other: Job): boolean {
    const resumedMs = this.#outages.resumedMs(job.node);
    if (resumedMs === null || this.#outages.resumedMs(other.node) !== null) return false;
    return other.grantedMs < resumedMs && resumedMs <= job.committingMs;
  }

  #report(kind: string, job: Job, text: string): void {
    if (this.#reported.has(`${kind} ${job.guard}`)) return;
    this.#reported.add(`${kind} ${job.guard}`);
    this.#stage.report("session-locks", kind, job.node, `${describe(job)} ${text}`);
  }
}
