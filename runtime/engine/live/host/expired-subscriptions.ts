/**
 * Detects clients that try to resume an expired subscription. A query whose subscription has ended gets a new one, whose changes
 * count from 1 again. A client that resumes with the query and `from`, instead of the id, may mean the expired one, and would end
 * up with wrong rows.
 */
import { ServiceError } from "../../service/node-service.ts";
import { hints } from "../../service/hints.ts";

const maxQueries = 20_000;

interface History {
  /** The id of the latest subscription. */
  readonly id: string;
  /** The highest change at which a client left it, and the highest over all earlier subscriptions. */
  readonly change: number;
  readonly formerChange: number;
}

export class ExpiredSubscriptions {
  /** The history of each query by its hash, ordered by when its last client left, oldest first. */
  readonly #byHash = new Map<string, History>();

  /** Call when a client stops following a subscription. @param change the last that it was sent. */
  left(hash: string, id: string, change: number): void {
    if (change === 0) return;
    const known = this.#of(hash, id);
    this.#byHash.delete(hash);
    this.#byHash.set(hash, { ...known, change: Math.max(known.change, change) });
    for (const oldest of this.#byHash.keys()) {
      if (this.#byHash.size <= maxQueries) break;
      this.#byHash.delete(oldest);
    }
  }

  /** Why a client may not continue the query's present subscription from this change; null if it may. */
  whyNot(hash: string, id: string, from: number): ServiceError | null {
    if (from > this.#of(hash, id).formerChange) return null;
    const why = `change ${from} may belong to an earlier subscription to this query`;
    return new ServiceError("bad_parameter", why, {
      hint: hints.resumeById,
    });
  }

  #of(hash: string, id: string): History {
    const known = this.#byHash.get(hash);
    if (known?.id === id) return known;
    return { id, change: 0, formerChange: Math.max(known?.change ?? 0, known?.formerChange ?? 0) };
  }
}
