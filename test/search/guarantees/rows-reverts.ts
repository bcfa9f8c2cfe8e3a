/** The guarantee of `patina revert`. */
import type { Row } from "./row.ts";

const store = "runtime/engine/store/revert";

export const revertsRows: readonly Row[] = [
  {
    guarantee: "G19",
    judge: "revert",
    kinds: ["rows"],
    workloads: ["reverts"],
    interfaces: ["command line", "HTTP"],
    bugs: [
      {
        name: "revert-takes-increment-back-twice",
        file: `${store}/own-increments.ts`,
        find: "if (isTakenBack === increment.isUndone) return;",
        replace: "",
        fault: "each operator who reverts an increment subtracts it",
      },
      {
        name: "revert-has-current-stamp",
        file: `${store}/revert-versions.ts`,
        find: "this.#write(timestamp, parts, false)",
        replace: "this.#write(this.#writer.tick(timestamp), parts, false)",
        fault: "a revert overwrites the later writes that have not reached it",
        with: ["partition"],
      },
    ],
  },
];
