/**
 * The client that checks that the cluster recovers once a run's faults have ended. It tries until a write has succeeded and the
 * nodes have answered its reads, one call at a time, since a correct protocol may abort calls that compete.
 */
import { type Operation, type Verdict, violation } from "../history/operation.ts";
import type { Random } from "../protocol/api.ts";
import type { Asked, Cluster } from "./clients.ts";
import { holds, type Request, succeeded, type Waits, type Workload } from "./workload.ts";

export const finalName = "final";

export interface Aftermath {
  readonly rng: Random;
  readonly timeoutMs: number;
  /** How long the protocol may take to recover. */
  readonly withinMs: number;
  /** The nodes that may serve. */
  nodes(): number[];
  /** The serving nodes that must agree. */
  healthy(): readonly number[];
  /** The history so far. A write that may have been lost with its only disk has an unknown outcome. */
  operations(): Operation[];
}

const firstPauseMs = 100;
const longestPauseMs = 2000;

export class FinalClient {
  readonly #workload: Workload;
  readonly #cluster: Cluster;
  readonly #after: Aftermath;
  /** The latest reply of each node to a read. */
  readonly #last = new Map<number, Asked>();

  constructor(workload: Workload, cluster: Cluster, after: Aftermath) {
    this.#workload = workload;
    this.#cluster = cluster;
    this.#after = after;
  }

  /** Returns the first violation that outlasts the time to recover. Its kind is `progress` if no call succeeded. */
  *run(): Waits<Verdict> {
    const { reads, isLocal = false } = this.#workload;
    const changes = this.#cluster.ended.filter(({ op }) => op !== "read");
    const keys = new Set(changes.map(({ key }) => key));
    const steps = reads
      .filter(({ key }) => key === undefined || keys.has(key))
      .map((read) => () => this.#read(read));
    // A new leader may need a write before it can serve reads. Gossip, though, could carry lost values along with
    // it, and the write would restart the time to convergence.
    if (!isLocal) steps.unshift(() => this.#write());
    else if (changes.at(-1)?.outcome !== "ok") steps.push(() => this.#write());
    for (const step of steps) {
      this.#last.clear();
      const verdict = yield* this.#retry(step);
      if (verdict.verdict !== "ok") return verdict;
    }
    return holds;
  }

  *#retry(step: () => Waits<Verdict>): Waits<Verdict> {
    const deadlineMs = this.#cluster.nowMs() + this.#after.withinMs;
    for (let ms = firstPauseMs; ; ms = Math.min(2 * ms, longestPauseMs)) {
      const isLast = this.#cluster.nowMs() >= deadlineMs;
      const verdict = yield* step();
      if (verdict.verdict === "ok" || isLast) return verdict;
      yield* this.#cluster.sleep(Math.min(ms, deadlineMs - this.#cluster.nowMs()));
    }
  }

  #ask(node: number, request: Request): Waits<Asked> {
    const { timeoutMs } = this.#after;
    return this.#cluster.call({ client: finalName, node, request, timeoutMs });
  }

  *#write(): Waits<Verdict> {
    const { ended } = this.#cluster;
    const tried: Operation[] = [];
    for (const node of this.#after.nodes()) {
      const before = ended.length;
      const ask = (request: Request) => this.#ask(node, request);
      if (yield* this.#workload.probe({ ...this.#cluster, rng: this.#after.rng, ask }))
        return holds;
      tried.push(ended[before] as Operation);
    }
    const denied = tried.find(({ result }) => result === false);
    if (denied !== undefined) {
      const holder = succeeded(ended, denied.op).findLast(
        ({ key, result }) => key === denied.key && result !== false,
      );
      const released = succeeded(ended, "release").find(({ value }) => value === holder?.value);
      const calls = [holder, released, denied].filter((call) => call !== undefined);
      return this.#stuck("no acquire succeeded: the lock stayed taken", calls);
    }
    return this.#stuck(`no ${tried[0]?.op ?? "call"} succeeded on any node`, tried);
  }

  *#read(request: Request): Waits<Verdict> {
    const { settled } = this.#workload;
    const replies: Asked[] = [];
    for (const node of this.#after.nodes()) {
      const read = yield* this.#ask(node, request);
      // On a network that loses messages, all nodes may never answer in the same round.
      if (read.outcome === "ok" || read.redirect !== undefined) this.#last.set(node, read);
      replies.push(this.#last.get(node) ?? read);
    }
    const served = succeeded(replies, "read");
    if (served.length === 0) return this.#stuck("no read succeeded on any node", replies);
    if (settled === undefined) return holds;
    const healthy = new Set<unknown>(this.#after.healthy());
    const due = replies.filter(({ node }) => healthy.has(node));
    const silent = due.find(({ outcome, redirect }) => outcome !== "ok" && redirect === undefined);
    const own = succeeded(due, "read");
    if (silent === undefined)
      return settled(this.#after.operations(), own.length > 0 ? own : served);
    return this.#stuck(`node ${silent.node} neither served nor redirected a read`, [silent]);
  }

  #stuck(what: string, calls: readonly Asked[]): Verdict {
    // A redirect only leads to the node at which the call fails.
    const direct = calls.filter(({ redirect }) => redirect === undefined);
    const named = (direct.length > 0 ? direct : calls).slice(0, 3);
    const errors = [...new Set(named.flatMap(({ error }) => error ?? []))].join("; ");
    const hint = errors.includes("no answer from")
      ? " (a slow protocol needs a longer timeoutMs; a handler must call reply, or be async and return a value or null)"
      : "";
    const reason = `${what} for ${this.#after.withinMs} ms after the faults ended`;
    return violation("progress", errors === "" ? reason : `${reason}: ${errors}${hint}`, named);
  }
}
