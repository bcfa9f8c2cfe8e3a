/**
 * A query whose subscription has ended gets a new one, whose changes count from 1 again. A client that asks for the
 * query with `from`, instead of for its subscription by id, may mean the former one, and would put wrong rows together.
 */
import { ServiceError } from "../../service/node-service.ts";

const mostQueries = 20_000;

interface Lives {
  /** Of the latest subscription. */
  readonly id: string;
  /** The highest change that a client left it at, and the same for all earlier ones. */
  readonly change: number;
  readonly formerChange: number;
}

export class FormerLives {
  /** By the hash of the query, the least recently left first. */
  readonly #lives = new Map<string, Lives>();

  /** Call when a client stops following a subscription. @param change the last that it was sent. */
  left(hash: string, id: string, change: number): void {
    if (change === 0) return;
    const known = this.#of(hash, id);
    this.#lives.delete(hash);
    this.#lives.set(hash, { ...known, change: Math.max(known.change, change) });
    for (const oldest of this.#lives.keys()) {
      if (this.#lives.size <= mostQueries) break;
      this.#lives.delete(oldest);
    }
  }

  /** Why a client may not continue the query's present subscription from this change; null if it may. */
  whyNot(hash: string, id: string, from: number): ServiceError | null {
    if (from > this.#of(hash, id).formerChange) return null;
    const why = `change ${from} may be of an earlier subscription to this query`;
    return new ServiceError("bad_parameter", why, {
      hint: "resume by GET /v1/subscriptions/ID, or leave from= out and read the rows again",
    });
  }

  #of(hash: string, id: string): Lives {
    const known = this.#lives.get(hash);
    if (known?.id === id) return known;
    return { id, change: 0, formerChange: Math.max(known?.change ?? 0, known?.formerChange ?? 0) };
  }
}
