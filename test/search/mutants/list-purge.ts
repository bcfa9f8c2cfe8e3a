/** Faults in the rounds that agree on tombstones, and in forgetting them. */
import type { Mutant, SimTry } from "./mutant.ts";

const rounds: readonly SimTry[] = [{ scenario: "collections", seeds: 60 }];

const branches: readonly SimTry[] = [{ scenario: "branches", seeds: 200 }];

const roundTests = ["test/unit/core/purge"];
const storeTests = ["test/contract/memory-store"];

export const purgeMutants: readonly Mutant[] = [
  {
    name: "collect-retires-for-ever",
    file: "core/members/member-records.ts",
    find: "(isLater(fullIncarnation, end) || isAnotherRun)",
    replace: "false",
    fault: "a forgotten member that has come back is not awaited when it fails again",
    sim: [],
    tests: roundTests,
  },
  {
    name: "collect-hears-everybody",
    file: "core/purge/admission.ts",
    find: "return this.round === 0 || ",
    replace: "return this.round >= 0 || ",
    fault: "data is taken from members that missed that rows were forgotten",
    sim: rounds,
    tests: roundTests,
  },
  {
    name: "collect-agrees-to-what-it-lacks",
    file: "core/purge/follower.ts",
    find: "agree === null || !holds(this.#options.tracker, agree.all)",
    replace: "agree === null",
    fault: "a member agrees before it holds what the others held",
    sim: [],
    tests: roundTests,
  },
  {
    name: "collect-takes-all-for-stable",
    file: "core/purge/tally.ts",
    find: "return this.#stable?.ranges() ?? [];",
    replace: "return this.#all.ranges();",
    fault: "a tombstone counts as known to all that some did not have",
    sim: [],
    tests: roundTests,
  },
  {
    name: "collect-forgets-before-all-know",
    file: "core/purge/follower.ts",
    find: "round, free: false, agreed: null",
    replace: "round, free: true, agreed: null",
    fault: "tombstones go while others would still hold a new row against them",
    sim: [],
    tests: roundTests,
  },
  {
    name: "collect-counts-a-silent-member",
    file: "core/purge/leader.ts",
    find: `        if (round.waiting.size > 0) return;
        round.next("begin");`,
    replace: `        if (round.waiting.size > 1) return;
        round.next("begin");`,
    fault: "a round begins though one member has not agreed",
    sim: [],
    tests: roundTests,
  },
  {
    name: "collect-lets-any-part-forget",
    file: "core/purge/electorate.ts",
    find: "return here.length > votes.length;",
    replace: "return true;",
    fault: "the smaller part of a cluster that is cut in two forgets, too",
    sim: [],
    tests: roundTests,
  },
  {
    name: "collect-believes-any-later-round",
    file: "core/purge/seniority.ts",
    find: '? "overruled" : "believed";',
    replace: '? "believed" : "believed";',
    fault: "nodes that began empty and purged by themselves make the others rebuild from them",
    sim: [],
    tests: roundTests,
  },
  {
    name: "collect-overrules-its-own-cluster",
    file: "core/purge/seniority.ts",
    find: "if (sharesHistory(held, VersionSet.of(stable))) return false;",
    replace: "if (held.count < 0) return false;",
    fault: "an old node that was left behind makes the others rebuild from it",
    sim: [],
    tests: roundTests,
  },
  {
    name: "collect-forgets-whatever-is-dead",
    file: "core/crdt/purged.ts",
    find: "this.stable.has(sentinel.actor, sentinel.version)",
    replace: "this.stable.count > 0",
    fault: "a store purges tombstones that nobody has agreed on",
    sim: rounds,
    tests: storeTests,
  },
  {
    name: "collect-holds-old-deaths-against-new-rows",
    file: "core/crdt/purged.ts",
    find: "if (!this.isPurgeable(slot)) return 0;",
    replace: "if (slot.causalLength > 0) return 0;",
    fault:
      "a row that began anew in the common slot is dead where its old tombstone is still there",
    sim: [],
    tests: storeTests,
  },
  {
    name: "collect-agreement-is-not-safe",
    file: "sim/store/memory-store.ts",
    find: `    if (isNewEra) this.#beginEra();
    this.checkpoint();`,
    replace: "    if (isNewEra) this.#beginEra();",
    fault: "a power loss takes versions that a member has said it holds",
    sim: rounds,
    tests: storeTests,
  },
  {
    name: "collect-believes-a-single-member",
    file: "core/purge/left-behind.ts",
    find: "if (witnesses === 1) return 1;",
    replace: "if (witnesses >= 1) return 1;",
    fault: "one member that lies drives all others from their data",
    sim: [],
    tests: roundTests,
  },
  {
    name: "collect-drops-rows-of-neighbours",
    file: "core/rejoin/unseen.ts",
    find: "const missing = held.without(known);",
    replace:
      "const missing = VersionSet.of(held.without(known).ranges().filter((one) => one.actor === from.actor));",
    fault: "a rebuilt node brings only its own writes",
    sim: branches,
    tests: [],
  },
  {
    name: "collect-leaves-no-receipt",
    file: "core/rejoin/write-unseen.ts",
    find: "if (receipts.length > 0)",
    replace: "if (receipts.length < 0)",
    fault: "the next node to return writes a row again that was deleted since",
    sim: [],
    tests: ["test/unit/core/rejoin/write-unseen"],
  },
  {
    name: "collect-writes-dead-rows-again",
    file: "core/rejoin/unseen-rows.ts",
    find: 'answer === "yes" || theirLength',
    replace: "theirLength",
    fault: "who was left behind brings a row back by a change of it",
    sim: [],
    tests: ["test/unit/core/rejoin/write-unseen"],
  },
  {
    name: "collect-purged-unnamed-rows-return",
    file: "core/rejoin/unseen.ts",
    find: "lacked?.yes ?? []",
    replace: "[]",
    fault: "a row without a name returns if the side that deleted it has purged too",
    sim: [],
    tests: ["test/property/returning-together"],
  },
];
