/** Finds deadlocks that span nodes, by the edge chasing of Chandy, Misra and Haas (LK06). */
import type { Address } from "../base/ids.ts";
import { renewMs } from "../migration-lock/patience.ts";
import type { LockProbe } from "../wire/lock-messages.ts";
import type { LockEffect } from "./port.ts";
import { isEarlier } from "./precedence.ts";
import type { LockRequest } from "./request.ts";

export class Deadlocks {
  readonly #self: Address;
  /** Which probes have passed through which request in this period, so that no probe circulates for ever. */
  readonly #passed = new Set<string>();
  #dueMs = 0;

  constructor(self: Address) {
    this.#self = self;
  }

  /** Sends a probe for each blocked request, once in a period. */
  tick(nowMs: number, blocked: readonly LockRequest[], out: LockEffect[]): void {
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + renewMs;
    this.#passed.clear();
    for (const request of blocked)
      forward({ origin: this.#self, request: request.wish.id, rank: request.rank }, request, out);
  }

  /** Forwards a probe, or fails its request if it has come back. @param holders local requests that hold what the sender awaits */
  probed(
    probe: LockProbe,
    holders: readonly LockRequest[],
    blocked: readonly LockRequest[],
    out: LockEffect[],
  ): void {
    const { origin, request: id, rank } = probe;
    const owners = new Set(holders.map(({ wish }) => wish.owner));
    for (const request of blocked) {
      if (!request.heldUp.some((owner) => owners.has(owner))) continue;
      const passage = `${origin} ${id} ${request.wish.id}`;
      if (origin === this.#self && id === request.wish.id && rank === request.rank)
        request.decide({ type: "deadlock" }, out);
      // Only the probe of a cycle's latest request returns, so that only one fails.
      else if (isEarlier(request.rank, this.#self, rank, origin) && !this.#passed.has(passage)) {
        this.#passed.add(passage);
        forward(probe, request, out);
      }
    }
  }
}

function forward(
  { origin, request, rank }: Pick<LockProbe, "origin" | "request" | "rank">,
  { wish: { locks }, awaited }: LockRequest,
  out: LockEffect[],
): void {
  for (const to of awaited)
    out.push({ type: "send", to, message: { kind: "probe", origin, request, rank, locks } });
}
