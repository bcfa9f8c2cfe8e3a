/**
 * The members among which a migration needs its majority (TU14). This is dynamic voting with pending attempts, after Yeger Lotem,
 * Keidar and Dolev, "Dynamic Voting for Consistent Primary Components", PODC 1997.
 */
import { hashText } from "../base/hash.ts";
import type { Roll, Rolls } from "../wire/migration-messages.ts";

/** A *roll* is a configuration: a numbered list of electors (voting members). Until a first roll is in force, all members vote. */
export const noRolls: Rolls = { inForce: { term: 0, electors: [] }, pending: [] };

/** What a node knows of the rolls. It only grows, and the order in which the node learns does not matter. */
export class Electors {
  #rolls = noRolls;
  #digest = digestOf(noRolls);

  get rolls(): Rolls {
    return this.#rolls;
  }

  get digest(): number {
    return this.#digest;
  }

  get latest(): Roll {
    return this.#rolls.pending.at(-1) ?? this.#rolls.inForce;
  }

  learn(heard: Rolls): void {
    const own = this.#rolls;
    const inForce = compareRolls(heard.inForce, own.inForce) > 0 ? heard.inForce : own.inForce;
    const pending: Roll[] = [];
    for (const roll of [...own.pending, ...heard.pending].sort(compareRolls))
      if (compareRolls(roll, pending.at(-1) ?? inForce) > 0) pending.push(roll);
    this.#rolls = { inForce, pending };
    this.#digest = digestOf(this.#rolls);
  }
}

/** Two nodes may propose in the same term. */
function compareRolls(a: Roll, b: Roll): number {
  if (a.term !== b.term) return a.term - b.term;
  const [first, second] = [a.electors.join(), b.electors.join()];
  return first === second ? 0 : first < second ? -1 : 1;
}

export function digestOf({ inForce, pending }: Rolls): number {
  const rolls = [inForce, ...pending].map(({ term, electors }) => [term, electors]);
  return hashText(JSON.stringify(rolls)).hi >>> 0;
}
