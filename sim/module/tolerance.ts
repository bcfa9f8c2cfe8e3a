/** Reads a module's `tolerates`: the permanent faults under which its protocol claims to go on serving. */
import { choice, nonEmptyList } from "../scenario/format.ts";
import { readInteger, readObject, readOneOf } from "../scenario/json-reader.ts";

/** The values of `LastingFault`. */
export const lastingFaults = ["crash", "pause", "isolate", "mute", "deafen", "unlink"] as const;
/** What can be permanently wrong with a node, named as the action of a trigger. */
export type LastingFault = (typeof lastingFaults)[number];

/** A module's `tolerates`. `"minority"` is short for `{}`, and `"nothing"` for `{ nodes: 0 }`. */
export type Tolerance =
  | "minority"
  | "nothing"
  | {
      /** How many nodes may be broken at once; by default, fewer than half. */
      readonly nodes?: number;
      /** By default, all. */
      readonly faults?: readonly LastingFault[];
    };

export interface Tolerated {
  readonly nodes: number;
  readonly faults: readonly LastingFault[];
}

/** @param size the number of nodes, of which one always stays healthy @throws ScenarioError */
export function readTolerance(given: unknown, size: number): Tolerated {
  const minority = (size - 1) >> 1;
  if (typeof given !== "object") {
    const word = readOneOf(given ?? "minority", "tolerates", ["minority", "nothing"]);
    return { nodes: word === "minority" ? minority : 0, faults: lastingFaults };
  }
  const { nodes = minority, faults = lastingFaults } = readObject(given, "tolerates", [
    "nodes",
    "faults",
  ]);
  return {
    nodes: Math.min(size - 1, readInteger(nodes, "tolerates.nodes", 0, 1e9)),
    faults: nonEmptyList(choice(lastingFaults)).read(faults, "tolerates.faults", null),
  };
}

/** Completes "while some nodes stay …". */
export const lastingTexts: Readonly<Record<LastingFault, string>> = {
  crash: "down",
  pause: "paused",
  isolate: "cut off",
  mute: "unable to send",
  deafen: "unable to receive",
  unlink: "cut off from only some peers",
};
