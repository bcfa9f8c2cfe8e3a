/**
 * A simulated workload that checks the voters' locks: each has one holder, for as long as is promised, who sees what the earlier
 * holders wrote. The fencing tokens give the order of the holders.
 */
import type { Deadlines } from "../../application/deadlines.ts";
import { Outages } from "../../application/outages.ts";
import type { Stage } from "../../application/stage.ts";
import type { Judge, Origin, Workload } from "../../application/workload.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { startVoters, VotersProgress } from "../agreed-keys/voters.ts";
import type { HoldEvent, LocksReport } from "./reports.ts";

export const locks: Workload<LocksReport> = {
  tables: ["CREATE TABLE lock_ledger (id TEXT NOT NULL PRIMARY KEY, name TEXT)"],
  programs: { client: new URL("./locks-client.ts", import.meta.url) },
  judge: (stage) => new LocksJudge(stage),
};

const sickClient = new URL("./sick-locks-client.ts", import.meta.url);

/** The voters' leader measures a session by its own clock, which may run a little fast. */
const drift = 0.02;
/** The length of a long run. A Consul session that was renewed in the first seconds must last about this long. */
const longRunMs = 23_000;
/** Without faults, a time this long in which nobody is granted the lock `job` counts as a lack of progress. */
const idleMs = 6000;

interface Hold extends Extract<HoldEvent, { is: "granted" }>, Origin {
  readonly id: string;
  readonly askedMs: number;
  /** When it last sent an acknowledged renewal, or earlier. */
  renewedMs: number;
  /** Until when its client has counted the lock as held. */
  heldMs: number;
  releasingMs: number;
  entry?: { readonly atMs: number; readonly nodes: readonly HostedNode[] };
  read?: { readonly atMs: number; readonly entries: readonly string[] };
}

/** Nobody else gets the lock before this time, unless it is released. */
const expiryOf = ({ renewedMs, lastsMs }: Hold): number => renewedMs + lastsMs * (1 - drift);
/** Until when the holder certainly has the lock. The second half of `lastsMs` may be a lock delay, in which nobody has it. */
const sureUntil = (hold: Hold): number => expiryOf(hold) - hold.lastsMs / 2;

const describe = ({ id, token, way, atMs }: Hold): string =>
  `${id} (${way}; token ${token}; granted at ${Math.round(atMs)} ms)`;

class LocksJudge implements Judge<LocksReport> {
  readonly #stage: Stage;
  readonly #outages: Outages;
  readonly #progress: VotersProgress;
  readonly #deadlines: Deadlines<"grants">;
  readonly #holds = new Map<string, Hold>();
  /** Whether the run has no other workload, and so no fault that excuses a wrong answer. */
  readonly #isAlone: boolean;
  readonly #isLong: boolean;
  readonly #withSickClient = new Set<HostedNode>();
  /** The last time at which there had been no outage. */
  #calmUntilMs = 0;
  #lastJobMs = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#outages = new Outages(stage.now);
    this.#progress = new VotersProgress(stage, this.#outages);
    this.#deadlines = stage.deadlines({ grants: ["progress", 20] });
    this.#isAlone = stage.options.workloads?.length === 1;
    this.#isLong = stage.rng.below(3) === 0 || this.#isAlone;
  }

  get isUndecided(): boolean {
    return this.#isLong && this.#stage.nowMs < longRunMs;
  }

  prepare(): Promise<void> {
    return startVoters(this.#stage);
  }

  booted(node: HostedNode): void {
    this.#outages.booted(node);
    this.#progress.booted(node);
  }

  heard(report: LocksReport, from: Origin): void {
    if (this.#outages.areNone) this.#calmUntilMs = from.atMs;
    if ("hold" in report) this.#heardOfHold(report.hold, report, from);
    else if ("sort" in report) this.#progress.asked(report.request, report.sort, from);
    else if ("request" in report) this.#progress.answered(report.request, report.trouble);
    else if (report.endedAfterMs < report.lastsMs * (1 - drift)) {
      const text = `a session of ${report.session} has ended within ${Math.round(report.endedAfterMs)} ms of its last renewal, and not after ${report.lastsMs} ms`;
      this.#stage.report("locks", "short-session", from.node, text);
    }
  }

  round(): void {
    const { now, nowMs } = this.#stage;
    this.#progress.round();
    if (this.#isAlone) this.#startSickClients();
    const able = now.members.find((node) => now.isHealthy(node) && this.#progress.mustServe(node));
    if (able !== undefined && this.#outages.areNone && nowMs - this.#lastJobMs > idleMs)
      this.#deadlines.wrong("grants", able, "nobody has been granted the lock job");
  }

  async finish(): Promise<void> {
    for (const holds of Map.groupBy(this.#holds.values(), ({ lock }) => lock).values()) {
      holds.sort((a, b) => a.token - b.token);
      const wrong = holds.flatMap((hold, i) => this.#wrongAfter(hold, holds.slice(i + 1)));
      const isFirstOfKind = ([kind]: Wrong, i: number) =>
        wrong.findIndex(([k]) => k === kind) === i;
      for (const [kind, { node, lock }, text] of wrong.filter(isFirstOfKind))
        this.#stage.report("locks", kind, node, `lock ${lock}: ${text}`);
    }
  }

  /** The usual client of a sick host does only a few jobs in a run, since each waits for so long. */
  #startSickClients(): void {
    const { now } = this.#stage;
    for (const node of now.members) {
      if (!now.isSick(node) || this.#withSickClient.has(node)) continue;
      this.#withSickClient.add(node);
      this.#stage.start(node, sickClient);
    }
  }

  #heardOfHold(id: string, event: HoldEvent, from: Origin): void {
    const { atMs, node } = from;
    if (event.is === "granted") {
      const askedMs = atMs - event.askedAgoMs;
      const times = { askedMs, renewedMs: askedMs, heldMs: -Infinity, releasingMs: Infinity };
      this.#holds.set(id, { ...event, ...from, ...times, id });
      if (event.lock === "job") this.#lastJobMs = atMs;
      return;
    }
    const hold = this.#holds.get(id);
    if (hold === undefined) return;
    if (event.is === "renewed") hold.renewedMs = atMs - event.askedAgoMs;
    else if (event.is === "held") hold.heldMs = atMs;
    else if (event.is === "releasing") hold.releasingMs = Math.min(hold.releasingMs, atMs);
    else if (event.is === "read") hold.read = { atMs, entries: event.entries };
    else if (event.is === "wrote")
      hold.entry = {
        atMs,
        nodes: this.#stage.now.nodes.filter((one) => event.at.includes(one.name)),
      };
    else if (atMs < sureUntil(hold)) {
      const text = `Consul's API does not show ${describe(hold)} as the holder of ${hold.lock}`;
      this.#stage.report("locks", "not-shown", node, text);
    }
  }

  /** Lists the violations between one holder and the later holders, which have higher fencing tokens. */
  #wrongAfter(hold: Hold, later: readonly Hold[]): Wrong[] {
    const wrong: Wrong[] = [];
    const [first, expiryMs] = [describe(hold), expiryOf(hold)];
    const isReleased = later.some(({ atMs }) => atMs < expiryMs);
    for (const next of later) {
      const add = (kind: string, text: string) =>
        wrong.push([kind, next, `${describe(next)} ${text}`]);
      if (next.token === hold.token || next.atMs < hold.askedMs)
        return [["fencing", hold, `the token has not risen from ${describe(next)} to ${first}`]];
      if (next.atMs < hold.heldMs) add("two-holders", `was granted while ${first} held the lock`);
      else if (next.atMs < Math.min(expiryMs, hold.releasingMs))
        add(
          hold.releasingMs === Infinity ? "early-grant" : "two-holders",
          `was granted ${Math.round(expiryMs - next.atMs)} ms before the lock of ${first} could expire`,
        );
      else if (this.#misses(next, hold, isReleased))
        add("unseen-write", `did not see the entry of ${first}`);
    }
    return wrong;
  }

  /** Whether a holder has missed an earlier one's entry that it must see. */
  #misses({ read }: Hold, earlier: Hold, isReleased: boolean): boolean {
    const { entry, id, renewedMs, heldMs } = earlier;
    if (entry === undefined || read === undefined || read.entries.includes(id)) return false;
    if (entry.nodes.some((node) => this.#outages.mayHaveLostWrites(node))) return false;
    // It may have been written without the lock.
    if (entry.atMs > Math.max(heldMs, sureUntil(earlier))) return false;
    return isReleased || entry.atMs <= renewedMs || read.atMs <= this.#calmUntilMs;
  }
}

type Wrong = readonly [kind: string, at: Hold, text: string];
