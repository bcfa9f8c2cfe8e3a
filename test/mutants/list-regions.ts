/** Faults in what members of one region share, and in moving to another. */
import type { Mutant, SimTry } from "./mutant.ts";

const moves: readonly SimTry[] = [{ scenario: "regions", seeds: 60 }];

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
    file: "core/node/carry-region.ts",
    find: "if (served.chunks.length > 0) into.receive(wallMs, served.chunks, []);",
    replace: "",
    fault: "a node that is rebuilt loses what it held of its region",
    sim: moves,
    tests: [...regionTests, ...storeTests],
  },
];
