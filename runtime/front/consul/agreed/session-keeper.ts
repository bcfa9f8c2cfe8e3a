/**
 * Ties this node's Consul sessions to its health checks. As an ordinary client of the voters, it destroys a session when a check
 * fails, and renews those without a TTL. A member being declared down ends no session, since a false report would free a lock.
 */
import type { Session } from "../../../../core/agreement/state.ts";
import type { Catalog } from "../../../engine/catalog/catalog.ts";
import { serfHealthId } from "../shapes.ts";
import { groupOf, type LeaderCalls } from "./leader-calls.ts";
import { checksOf, type Details, detailsOf, isRenewedByNode } from "./session-details.ts";

/** The TTL of sessions that this node renews itself. They end after twice this time, which leaves the node time to restart. */
export const innerTtlMs = 15_000;
const renewEveryMs = innerTtlMs / 5;
/** How many sessions are handled at once. This is far below the limit on waiting requests. */
const batchSize = 512;

export const needsKeeper = (details: Details): boolean =>
  isRenewedByNode(details) || checksOf(details).some((id) => id !== serfHealthId);

interface Kept {
  readonly details: Details;
  /** Stays set, so that a check which recovers while there is no leader does not save the session. */
  hasFailed: boolean;
}

export class SessionKeeper {
  readonly #catalog: Catalog;
  readonly #leader: LeaderCalls;
  readonly #kept = new Map<string, Kept>();
  readonly #timer = setInterval(() => void this.#round(), renewEveryMs).unref();
  readonly #unsubscribe: () => void;
  /** Whether the sessions from the node's previous run have been added to `#kept`. */
  #hasAdopted = false;
  #isInRound = false;

  constructor(catalog: Catalog, leader: LeaderCalls) {
    this.#catalog = catalog;
    this.#leader = leader;
    const { name } = catalog.registry.self;
    this.#unsubscribe = catalog.state.onChange(({ nodes, instances }) => {
      if (nodes.has(name) || instances.has(name))
        for (const [id, kept] of this.#kept) this.#judge(id, kept);
    });
    void this.#round();
  }

  /** Why a session with these checks cannot live; null if it can. */
  obstacle(details: Details): string | null {
    const { registry, state } = this.#catalog;
    for (const id of checksOf(details)) {
      if (id === serfHealthId) continue;
      // The registry is right even while the database is rebuilt or cannot be written.
      const check = registry.checks.get(id) ?? state.own.checks.get(id);
      if (check === undefined) return `no such check on this node: ${id}`;
      if (check.status === "critical") return `check "${id}" is critical`;
    }
    return null;
  }

  keep(session: Session): void {
    const kept = { details: detailsOf(session), hasFailed: false };
    if (!needsKeeper(kept.details) || this.#kept.has(session.id)) return;
    this.#kept.set(session.id, kept);
    this.#judge(session.id, kept);
  }

  close(): void {
    clearInterval(this.#timer);
    this.#unsubscribe();
    this.#kept.clear();
  }

  #judge(id: string, kept: Kept): void {
    if (kept.hasFailed || this.obstacle(kept.details) === null) return;
    kept.hasFailed = true;
    void this.#tend(id, kept);
  }

  /** Destroys the session if a check failed; otherwise renews it or checks that it exists. The next round retries a failure. */
  async #tend(id: string, { hasFailed, details }: Kept): Promise<void> {
    const op = hasFailed ? "destroy" : isRenewedByNode(details) ? "renew" : "sessions";
    const result = await this.#leader.ask({ op, id }).catch(() => null);
    if (result?.sessions.length === 0) this.#kept.delete(id);
  }

  async #round(): Promise<void> {
    if (this.#isInRound || groupOf(this.#catalog) === null) return;
    this.#isInRound = true;
    if (!this.#hasAdopted) {
      const node = this.#catalog.registry.self.name;
      const found = await this.#leader.ask({ op: "sessions", node }).catch(() => null);
      this.#hasAdopted = found !== null;
      for (const session of found?.sessions ?? []) this.keep(session);
    }
    const batch: Promise<void>[] = [];
    for (const [id, kept] of this.#kept) {
      kept.hasFailed ||= this.obstacle(kept.details) !== null;
      if (batch.push(this.#tend(id, kept)) === batchSize) await Promise.all(batch.splice(0));
    }
    await Promise.all(batch);
    this.#isInRound = false;
  }
}
