/** Keeps what the programs of the simulated workload `service` on one host have reported since its last boot, for the checks. */
import type { Problem } from "../../../../client/client.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import type { Release } from "./releases.ts";
import { type Job, lookupWays, type Report, type Way } from "./reports.ts";

const patienceMs = 2000;

/** The last answer to one way of asking for the service. */
interface Lookup {
  readonly offered: readonly string[];
  /** When it was asked for. A live query's answer is always meant to be current. */
  readonly askedMs: number;
}

export class Instance {
  readonly node: HostedNode;
  /** The time from which the instance's health check fails, unless it answers a probe or sends a heartbeat first. */
  failsMs = Infinity;
  /** When the instance last recovered from a failed health check. */
  recoveredMs = -Infinity;
  /** When each address has left the live query. The judge clears this. */
  readonly droppedMs = new Map<string, number>();
  /** The problems that the node's last status listed. */
  problems: readonly Problem[] = [];
  isOverloaded = false;
  /** Why the migration tool has not finished; null if it has. */
  unmigrated: string | null = null;
  /** The releases that the tool was last started with. */
  releases: readonly Release[] = [];
  /** A live query that has differed from a fresh run, and has not come right. */
  wrongQuery: string | null = null;
  /** Whether the node has been ready since the boot. */
  hasBeenReady = false;
  readonly #nowMs: () => number;
  readonly #lookups = new Map<Way, Lookup>();
  /** When each attempt began that has not ended. */
  readonly #beganMs = new Map<Job, number>();
  readonly #errors = new Map<Job, string | null>();

  constructor(node: HostedNode, nowMs: () => number) {
    this.node = node;
    this.#nowMs = nowMs;
  }

  get lookups(): (Lookup & { way: Way; trouble: string | null })[] {
    return lookupWays.map((way) => {
      const { offered = [], askedMs = 0 } = this.#lookups.get(way) ?? {};
      const trouble = this.trouble(way);
      return { way, trouble, offered, askedMs: way === "a live query" ? this.#nowMs() : askedMs };
    });
  }

  /** Returns "no answer" if the job's current attempt is overdue, or else the error of the last attempt, or null if none. */
  trouble(job: Job): string | null {
    const isLate = this.#nowMs() - (this.#beganMs.get(job) ?? Infinity) > patienceMs;
    return isLate ? "no answer" : (this.#errors.get(job) ?? null);
  }

  endLoad(): void {
    this.wrongQuery = null;
  }

  take(report: Report, atMs: number): void {
    switch (report.type) {
      case "began":
        this.#beganMs.set(report.job, atMs);
        break;
      case "ended":
        this.#beganMs.delete(report.job);
        this.#errors.set(report.job, report.error);
        break;
      case "offered": {
        const askedMs = this.#beganMs.get(report.way) ?? atMs;
        this.#lookups.set(report.way, { offered: report.addresses, askedMs });
        break;
      }
      case "dropped":
        this.droppedMs.set(report.address, atMs);
        break;
      case "passed":
        if (this.failsMs <= atMs) this.recoveredMs = atMs;
        this.failsMs = atMs + (report.forMs ?? Infinity);
        break;
      case "failed-probe":
        this.failsMs = Math.min(this.failsMs, atMs);
        break;
      case "status":
        this.problems = report.problems;
        this.isOverloaded = report.isOverloaded;
        break;
      case "compared":
        this.wrongQuery = report.differs ? report.sql : null;
        break;
      default:
    }
  }
}
