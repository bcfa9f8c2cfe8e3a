/** Faults under the migration lock. */
import type { Mutant } from "./mutant.ts";

const byNemesis = { sim: [], tests: ["test/unit/core/migration-lock/nemesis.test.ts"] };
const byChanges = { sim: [], tests: ["test/unit/core/migration-lock/electors.test.ts"] };

export const migrationLockMutants: readonly Mutant[] = [
  {
    name: "turn-granted-twice",
    file: "core/migration-lock/grantor.ts",
    find: "grant !== null && grant.holder !== from",
    replace: "grant !== null && false",
    fault: "a member grants the migration lock to a second node",
    ...byNemesis,
  },
  {
    name: "turn-without-writes",
    file: "core/migration-lock/asker.ts",
    find: "return asked.lacking.length === 0;",
    replace: "return true;",
    fault: "a migration does not wait for the members' writes",
    ...byNemesis,
  },
  {
    name: "turn-fence-lifted-early",
    file: "core/migration-lock/grantor.ts",
    find: "!grant.ask.after.every((head) => this.#view.holds(head))",
    replace: "false",
    fault: "a member's clients write again before it has the migration",
    ...byNemesis,
  },
  {
    name: "turn-kept-by-the-dead",
    file: "core/migration-lock/grantor.ts",
    find: "nowMs >= this.#grant.untilMs",
    replace: "false",
    fault: "a node that dies under its migration lock keeps it",
    ...byNemesis,
  },
  {
    name: "turn-of-a-minority",
    file: "core/migration-lock/asker.ts",
    find: "hasMajority: isMajority",
    replace: "hasMajority: true",
    fault: "both sides of a partition write rows in a migration",
    ...byNemesis,
  },
  {
    name: "turn-without-doubts",
    file: "core/migration-lock/grantor.ts",
    find: "if (ask.commits) this.#doubts",
    replace: "if (false) this.#doubts",
    fault: "the others repeat a migration whose node was cut off as it committed",
    ...byNemesis,
  },
  {
    name: "turn-roll-pending-is-ignored",
    file: "core/migration-lock/majority.ts",
    find: "[rolls.inForce, ...rolls.pending]",
    replace: "[rolls.inForce]",
    fault: "members that have missed the outcome of a renewal migrate by the old roll",
    ...byChanges,
  },
  {
    name: "turn-roll-without-migrations",
    file: "core/migration-lock/renewal.ts",
    find: " && receipt.migrations.every(isNamed)",
    replace: "",
    fault: "new electors lack a migration that the old ones knew",
    ...byChanges,
  },
  {
    name: "turn-roll-despite-doubts",
    file: "core/migration-lock/migration-lock.ts",
    find: "knowsOutcomes && ",
    replace: "",
    fault: "new electors do not know of a commit that was announced to the old ones",
    ...byChanges,
  },
  {
    name: "turn-roll-is-not-stored",
    file: "core/migration-lock/migration-lock.ts",
    find: "    this.#electors.learn(rolls);\n  }",
    replace: "  }",
    fault: "members that restart count all members again",
    ...byChanges,
  },
  {
    name: "turn-roll-is-not-granted",
    file: "core/migration-lock/grantor.ts",
    find: "ask.rollsDigest === this.#electors.digest",
    replace: "true",
    fault: "a node that was away migrates by an old roll",
    ...byChanges,
  },
];
