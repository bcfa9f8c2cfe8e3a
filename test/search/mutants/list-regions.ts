/** Faults in what members of one region share, and in moving to another. */
import type { Mutant, SimTry } from "./mutant.ts";

const moves: readonly SimTry[] = [{ scenario: "regions", seeds: 60 }];

const forgets: readonly SimTry[] = [{ scenario: "region-forgets", seeds: 200 }];

const roundTests = ["test/unit/sim/region-rounds"];
const regionTests = ["test/unit/sim/regions"];
const storeTests = ["test/contract/memory-store"];

export const regionMutants: readonly Mutant[] = [
  {
    name: "region-lets-go-at-once",
    file: "core/node/handover.ts",
    find: "    if (isHeld) out.push(",
    replace: "    if (isHeld || true) out.push(",
    fault: "a node leaves its region before another one has what it wrote there",
    sim: moves,
    tests: regionTests,
  },
  {
    name: "region-leavers-rely-on-each-other",
    file: "core/node/handover.ts",
    find: 'message.type !== "tell" && message.type !== "ask"',
    replace: 'message.type !== "tell"',
    fault: "two nodes leave a region at once, each since the other has the rows",
    sim: [],
    tests: regionTests,
  },
  {
    name: "region-late-writes-go",
    file: "sim/store/memory-store.ts",
    find: "if ((this.#logs.get(this.regionalActor)?.head ?? 0) === upTo) return true;",
    replace: "if (upTo >= 0) return true;",
    fault: "what a node writes after others told what they hold goes when it leaves its region",
    sim: moves,
    tests: storeTests,
  },
  {
    name: "region-keeps-former-rows",
    file: "sim/store/memory-store.ts",
    find: "    this.#state.clearRegional();\n",
    replace: "",
    fault: "a node that has moved keeps the rows of its former region",
    sim: moves,
    tests: storeTests,
  },
  {
    name: "region-members-are-not-looked-up-again",
    file: "core/node/regional-group.ts",
    find: "    this.#of = null;\n",
    replace: "",
    fault: "a node goes on with those who were in its region once",
    sim: moves,
    tests: regionTests,
  },
  {
    name: "region-is-left-behind",
    file: "core/rejoin/copy-region.ts",
    find: "if (served.chunks.length > 0) into.receive(wallMs, served.chunks, []);",
    replace: "",
    fault: "a node that is rebuilt loses what it held of its region",
    sim: moves,
    tests: [...regionTests, ...storeTests],
  },
  {
    name: "region-takes-from-any-era",
    file: "core/node/regional-group.ts",
    find: "const isAdmitted = admission.admits(told);",
    replace: "const isAdmitted = true;",
    fault: "a member that missed its region's round brings deleted rows back",
    sim: forgets,
    tests: roundTests,
  },
  {
    name: "region-agrees-too-soon",
    file: "core/purge/follower.ts",
    find: "    if (own !== null && !holds(own.tracker, agree.region?.all ?? [])) return;\n",
    replace: "",
    fault: "a region purges tombstones while older changes of their rows are on their way",
    sim: [],
    tests: roundTests,
  },
  {
    name: "region-copy-brings-rows-back",
    file: "core/rejoin/copy-region.ts",
    find: "into.asCopyOf(from, () => copyVersions(from, into, wallMs, applied));",
    replace: "copyVersions(from, into, wallMs, applied);",
    fault: "a node that is rebuilt has regional rows again whose tombstones it had purged",
    sim: forgets,
    tests: storeTests,
  },
  {
    name: "region-newcomer-speaks-for-all",
    file: "core/purge/leader.ts",
    find: "return this.#electorate.speakFor(now, mark, members, lastRoundOf(this.#kept.value, mark));",
    replace: "return true;",
    fault: "the lesser part of a region forgets for it, and the rest is rebuilt from that part",
    sim: [],
    tests: roundTests,
  },
];
