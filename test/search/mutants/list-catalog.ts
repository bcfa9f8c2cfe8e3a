/** Faults in the machine that keeps the service catalog. */
import type { Mutant } from "./mutant.ts";

const tests = ["test/unit/core/catalog"];
const owner = { file: "core/catalog/owner.ts", sim: [{ scenario: "catalog", seeds: 300 }], tests };
const reaper = { ...owner, file: "core/catalog/reaper.ts" };

export const catalogMutants: readonly Mutant[] = [
  {
    name: "catalog-reaped-rows-stay-away",
    find: "return isCurrent || this.#view.isRemoved(own) ?",
    replace: "return isCurrent || row === null ?",
    fault: "a node that was only cut off does not write its reaped instances again",
    ...owner,
  },
  {
    name: "catalog-missing-row-is-removal",
    find: "if (own === null)",
    replace:
      'if (own !== null && row === null) return { type: "discard", registration: own };\nif (own === null)',
    fault: "an owner takes a reaped row for a removal, and forgets a living instance",
    ...owner,
  },
  {
    name: "catalog-removal-is-ignored",
    find: "if (this.#view.isRegistered(registration)) this.#removed.add(registration);",
    replace: "if (this.#view.isRegistered(registration)) return;",
    fault: "an owner keeps a registration that was removed for good",
    ...owner,
  },
  {
    name: "catalog-removal-goes-at-once",
    find: "this.#arm(this.#options.config.dismissAfterMs, out)",
    replace: "this.#arm(0, out)",
    fault: "a power loss brings back a registration whose removal is already deleted",
    ...owner,
  },
  {
    name: "catalog-former-rows-stay",
    find: 'row === null || row === "" ? null',
    replace: 'row === null || row !== "" ? null',
    fault: "a node with a new disk leaves the instances of its predecessor in the catalog",
    ...owner,
  },
  {
    name: "catalog-twins-fight",
    find: "return this.#rival === null && (",
    replace: "return (",
    fault: "two machines with one name overwrite each other without end",
    ...owner,
  },
  {
    name: "catalog-no-successor",
    find: "this.#vacancy.timer = null;",
    replace: "",
    fault: "a machine gets the name of a dead one only when that is reaped",
    ...owner,
    sim: [],
  },
  {
    name: "catalog-removals-are-reaped",
    find: 'hasRemovals ? count : { type: "close", node, removals: false }',
    replace: '{ type: "close", node, removals: true }',
    fault: "an instance that was removed while its node was away comes back with the node",
    ...reaper,
  },
  {
    name: "catalog-time-is-not-added",
    find: "const awayMs = beforeMs + waitMs;",
    replace: "const awayMs = waitMs;",
    fault: "a dead node is never reaped",
    ...reaper,
  },
  {
    name: "catalog-living-are-reaped",
    find: 'presence === "up" || node === name',
    replace: "node === name",
    fault: "nodes that are up are counted as away, and writes never stop",
    ...reaper,
  },
  {
    name: "catalog-minority-reaps",
    find: "this.#counts.up < this.#counts.down",
    replace: "false",
    fault: "a node that is cut off reaps all others as soon as they would reap it",
    ...reaper,
    sim: [],
  },
];
