/** Faults in what clients wait for, in readiness, and in the transfer of snapshots. */
import type { Mutant } from "./mutant.ts";

const sales = { sim: [{ scenario: "seats", seeds: 600 }], tests: ["test/unit/core/wait"] };
const transfers = {
  sim: [{ scenario: "transfers", seeds: 30 }],
  tests: ["test/unit/runtime/replication/thread/snapshots"],
};

export const waitMutants: readonly Mutant[] = [
  {
    name: "wait-answers-before-applying",
    file: "core/wait/waits.ts",
    find: 'this.#versions.add(question) === "here"',
    replace: 'this.#versions.add(question) !== "full"',
    fault: "a peer confirms a version that it does not have yet",
    ...sales,
  },
  {
    name: "wait-one-peer-short",
    file: "core/wait/waits.ts",
    find: "if (asked !== null) return asked.size;",
    replace: "if (asked !== null) return asked.size - 1;",
    fault: "a wait for all peers ends before the last has answered",
    ...sales,
  },
  {
    name: "wait-decides-without-the-down",
    file: "core/wait/audience.ts",
    find: '? wanted === "decided" :',
    replace: "? false :",
    fault: "each side of a partition decides by itself",
    ...sales,
  },
  {
    name: "wait-ignores-peers-writes",
    file: "core/wait/waits.ts",
    find: "if (version === 0) return true;",
    replace: "if (version >= 0) return true;",
    fault: "a decision is announced before the rival's write has arrived",
    ...sales,
  },
  {
    name: "wait-decides-after-restart",
    file: "core/wait/waits.ts",
    find: 'request.peers !== "decided" || this.#join.isCurrent(nowMs)',
    replace: "true",
    fault: "a node that restarts in a partition takes itself for the whole cluster",
    ...sales,
  },
  {
    name: "wait-misses-new-member",
    file: "core/wait/waits.ts",
    find: "if (members !== undefined && members !== digestOf(audience)) return;",
    replace: "",
    fault: "a member that only a peer knows of is not asked",
    ...sales,
    sim: [],
  },
  {
    name: "wait-ids-begin-anew",
    file: "core/wait/waits.ts",
    find: "1 + rng.uint32()",
    replace: "1",
    fault: "the answer to a question from before a restart confirms a later write",
    ...sales,
    sim: [],
  },
  {
    name: "wait-counts-quarantined",
    file: "core/wait/waits.ts",
    find: "isHeld && !isQuarantined(actor, version, version)",
    replace: "isHeld",
    fault: "a version that waits for a schema counts as applied",
    ...sales,
    sim: [],
  },
  {
    name: "ready-while-behind",
    file: "core/wait/join-watch.ts",
    find: "missing: catchUp.missing() + (regional?.catchUp.missing() ?? 0),",
    replace: "missing: 0,",
    fault: "a node is ready before it holds what its peers reported",
    ...sales,
  },
  {
    name: "ready-apart-is-current",
    file: "core/wait/join-watch.ts",
    find: "if (this.#toldApart === null) return true;",
    replace: "if (isReady) return true;",
    fault:
      "a node that began alone decides as soon as it meets the others, before it has their writes",
    ...sales,
    sim: [],
  },
];

export const snapshotMutants: readonly Mutant[] = [
  {
    name: "snapshot-keeps-former-download",
    file: "core/snapshot/receiver.ts",
    find: 'out.push({ type: "begin", total });',
    replace: "",
    fault: "a new snapshot is appended to the rest of an interrupted one",
    ...transfers,
  },
  {
    name: "snapshot-takes-parts-out-of-order",
    file: "core/snapshot/receiver.ts",
    find: " || download.at !== part.from",
    replace: "",
    fault: "a part is appended that comes twice, or after a lost one",
    ...transfers,
  },
  {
    name: "snapshot-window-from-the-start",
    file: "core/snapshot/sender.ts",
    find: "id: snapshot.id, from, length",
    replace: "id: snapshot.id, from: 0, length",
    fault: "the giver sends the first window again and again",
    ...transfers,
  },
  {
    name: "snapshot-never-resumes",
    file: "core/snapshot/receiver.ts",
    find: "nowMs - this.#askedMs >= askAgainMs",
    replace: "askAgainMs < 0",
    fault: "a download that was cut is not asked for again",
    ...transfers,
    sim: [],
  },
];
