/**
 * Decides whether a region that was reported as silent is back as a whole. That is so after a partition, but hosts that have
 * crashed return one by one, and the first must not bring back its dead neighbours.
 */
import type { Address } from "../base/ids.ts";
import type { Now } from "../node/event.ts";

/** This many hosts that have run all along show that the region was only cut off. */
const enoughSurvivors = 2;
/** By then the hosts that have returned have made failure reports on the others. */
const patienceMs = 10_000;

export class Comeback {
  readonly #sinceMs: number;
  readonly #heard = new Set<Address>();
  readonly #restarted = new Set<Address>();

  constructor(now: Now) {
    this.#sinceMs = now.monoMs;
  }

  /** @returns whether the member is heard for the first time */
  heard(member: Address): boolean {
    const isFirst = !this.#heard.has(member);
    this.#heard.add(member);
    return isFirst;
  }

  restarted(member: Address): void {
    this.#restarted.add(member);
  }

  isComplete(members: readonly Address[]): boolean {
    const survivors = [...this.#heard].filter((member) => !this.#restarted.has(member));
    return (
      survivors.length >= enoughSurvivors || members.every((member) => this.#heard.has(member))
    );
  }

  /** Whether to stop waiting, and let the failure report on the region run out. */
  isOver(now: Now): boolean {
    return now.monoMs - this.#sinceMs > patienceMs;
  }
}
