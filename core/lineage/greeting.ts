/** What a node says of its past when it connects, and when two nodes without a common past may join (`DESIGN.md`). */
import type { Reader } from "../wire/reader.ts";
import type { Writer } from "../wire/writer.ts";

/** `exclusive`: also sequence numbers or a group of voters, which a second cluster would have assigned again. */
export type History = (typeof histories)[number];
const histories = ["none", "rows", "exclusive"] as const;

/**
 * What the sender expects at the receiver's address. `metSeed`: a seed that has been a member. `unmetSeed`: a seed
 * without which the sender founded its cluster. `merge`: a cluster that an operator wants merged.
 */
export type Expectation = (typeof expectations)[number];
const expectations = ["nothing", "metSeed", "unmetSeed", "merge"] as const;

/** `founder`: the node founded its cluster at its present address. `moved`: at another, and it has never met a peer. */
const roles = ["joiner", "founder", "moved"] as const;

export interface Greeting {
  /** Ids that only the sender's cluster knows. Empty until the sender has joined or founded one. */
  readonly marks: readonly string[];
  /** With `none`, the sender may join any cluster. */
  readonly history: History;
  readonly role: (typeof roles)[number];
  readonly expects: Expectation;
}

/** Whether `one` gives a reason to join `other`, although they share no mark (LN02 to LN05). */
export function mayJoin(one: Greeting, other: Greeting): boolean {
  if (one.history === "none") return true;
  switch (one.expects) {
    case "nothing":
      return false;
    case "metSeed":
      return other.role === "founder" && other.history !== "exclusive";
    case "unmetSeed":
      return other.role !== "moved" && (one.history === "rows" || other.history === "rows");
    case "merge":
      return true;
  }
}

export function writeGreeting(w: Writer, { marks, history, role, expects }: Greeting): void {
  w.u8(histories.indexOf(history));
  w.u8(roles.indexOf(role));
  w.u8(expectations.indexOf(expects));
  w.varint(marks.length);
  for (const mark of marks) w.id(mark);
}

/** A value of a later release is read as the one that admits least. @throws WireError */
export function readGreeting(r: Reader): Greeting {
  return {
    history: histories[r.u8()] ?? "exclusive",
    role: roles[r.u8()] ?? "moved",
    expects: expectations[r.u8()] ?? "nothing",
    marks: Array.from({ length: r.count(16, 255) }, () => r.id()),
  };
}
