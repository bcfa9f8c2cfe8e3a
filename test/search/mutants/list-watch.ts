/** Faults planted in the watch. */
import type { Mutant } from "./mutant.ts";

const silentHosts = {
  tests: ["test/unit/core/watch/failure-reports.test.ts"],
  sim: [{ scenario: "silent-hosts", seeds: 20 }],
};

export const watchMutants: readonly Mutant[] = [
  {
    name: "watch-tolerates-no-pause",
    file: "core/watch/watcher.ts",
    find: "now.monoMs + this.#pauseMs + marginMs",
    replace: "now.monoMs + marginMs",
    fault: "a host that pauses for a second leaves the answers",
    ...silentHosts,
  },
  {
    name: "watch-witness-always-agrees",
    file: "core/watch/witness.ts",
    find: "findings.push({ subject, answered });",
    replace: "findings.push({ subject, answered: null });",
    fault: "one broken link takes a host out of all answers",
    ...silentHosts,
  },
  {
    name: "watch-tells-those-it-cannot-hear",
    file: "core/watch/courier.ts",
    find: "if (!mail.needsAnswer ||",
    replace: "if (true ||",
    fault: "two deaf hosts convince the others that healthy ones are silent",
    ...silentHosts,
  },
  {
    name: "watch-follows-every-flap",
    file: "core/watch/silent-members.ts",
    find: "[0, 0, 0, 10_000, 20_000, 40_000]",
    replace: "[0]",
    fault: "every answer flaps with a host",
    ...silentHosts,
  },
];
