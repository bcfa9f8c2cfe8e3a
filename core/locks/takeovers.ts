/**
 * The locks that this node was granted while a member was absent. That member may have been holding them, and asks about them if
 * it was only paused (LK10). Such a grant is a *takeover*. They are numbered, and each agreement names the latest.
 */
import type { Address } from "../base/ids.ts";
import { rivalsOf } from "./lock-table.ts";

/** The limit applies to row locks and to other locks separately: a busy queue must not push out the advisory locks. */
export const maxRemembered = 10_000;

interface Takeover {
  readonly number: number;
  readonly absent: readonly Address[];
}

/** The last takeover of each lock. A member that has agreed to that one has no holder from before an earlier one. */
class History {
  /** The oldest comes first. */
  readonly #byLock = new Map<string, Takeover>();
  /** For each member, the last takeover in its absence that there was no room to keep. */
  readonly #discarded = new Map<Address, number>();

  add(lock: string, takeover: Takeover): void {
    this.#byLock.delete(lock);
    this.#byLock.set(lock, takeover);
    for (const [oldest, { number, absent }] of this.#byLock) {
      if (this.#byLock.size <= maxRemembered) return;
      this.#byLock.delete(oldest);
      for (const member of absent) this.#discarded.set(member, number);
    }
  }

  mayHave(lock: string, member: Address, since: number): boolean {
    if ((this.#discarded.get(member) ?? 0) > since) return true;
    const last = this.#byLock.get(lock);
    return last !== undefined && last.number > since && last.absent.includes(member);
  }
}

export class Takeovers {
  readonly #ofRows = new History();
  readonly #ofOthers = new History();
  readonly #base: number;
  #count = 0;

  /** @param base random, so that the numbers of the node's former process are told from those of this one */
  constructor(base: number) {
    this.#base = base;
  }

  /** The number of the last takeover; 0 if there was none. */
  get latest(): number {
    return this.#count === 0 ? 0 : this.#base + this.#count;
  }

  add(locks: readonly string[], absent: readonly Address[]): void {
    if (absent.length === 0) return;
    const takeover = { number: this.#base + ++this.#count, absent };
    for (const lock of locks) this.#historyOf(lock).add(lock, takeover);
  }

  /** A lock that excludes the member's, and may have been granted without it. @param since `latest` at its last agreement */
  rivalSince(member: Address, locks: readonly string[], since: number): string | undefined {
    const from = since > this.latest ? 0 : since;
    return locks
      .flatMap(rivalsOf)
      .find((lock) => this.#historyOf(lock).mayHave(lock, member, from));
  }

  #historyOf(lock: string): History {
    return lock.includes("\0") ? this.#ofRows : this.#ofOthers;
  }
}
