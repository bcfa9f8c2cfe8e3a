/** Faults in the order in which a node shows versions. */
import type { Mutant } from "./mutant.ts";

const everything = {
  sim: [{ scenario: "everything", seeds: 200 }],
  tests: ["test/contract/memory-store.test.ts"],
};

export const orderMutants: readonly Mutant[] = [
  {
    name: "order-later-version-overtakes",
    file: "core/order/arrivals.ts",
    find: "if (completes(port, fresh)) continue;",
    replace:
      "if (completes(port, fresh) && port.heldOf(fresh[0].actor)?.max !== fresh[0].version - 2) continue;",
    fault: "a version is applied although the one before it is missing",
    ...everything,
  },
  {
    name: "order-update-makes-its-row",
    file: "core/order/needs.ts",
    find: "if (missing !== undefined) this.#missingRow",
    replace: "if (missing === null) this.#missingRow",
    fault: "an update does not wait for another actor's insert",
    ...everything,
  },
  {
    name: "order-missing-table-takes-any-update",
    file: "core/order/needs.ts",
    find: "return !port.isDropped(table);",
    replace: "return !port.isDropped(table) && !port.holdsBack(table);",
    fault: "when a table arrives, its quarantined updates are applied without their rows",
    sim: [],
    tests: everything.tests,
  },
  {
    name: "order-wait-counts-staged-version",
    file: "core/wait/waits.ts",
    find: "return isHeld && !isQuarantined(actor, version, version);",
    replace: "return isHeld || replica.booksOf(actor)?.staged?.has(version) === true;",
    fault: "a peer confirms a version although it lacks an earlier one",
    sim: [{ scenario: "seats", seeds: 600 }],
    tests: ["test/unit/core/wait"],
  },
  {
    name: "order-migration-in-parts",
    file: "core/order/intake.ts",
    find: "isBracket(first) ? this.#closingBracket(actor, from, before) : from",
    replace: "from",
    fault: "the steps of a migration are applied one by one",
    ...everything,
  },
  {
    name: "order-markers-before-staged-versions",
    file: "core/order/gate.ts",
    find: "intake.applyVouched(vouched, overwritten);",
    replace: "intake.applyVouched([], overwritten);",
    fault: "markers count as held without the staged versions that have overwritten them",
    ...everything,
  },
  {
    name: "order-waits-for-ever",
    file: "core/sync/stalls.ts",
    find: "return isDenied && this.#isOverdue",
    replace: "return false && this.#isOverdue",
    fault: "versions behind one that was lost with its actor are never given up",
    ...everything,
    tests: ["test/unit/core/sync/stalls.test.ts"],
  },
];
