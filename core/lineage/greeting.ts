/**
 * The *greeting*, in which a connecting node describes its cluster's past, and the rule for joining unrelated nodes (`DESIGN.md`).
 */
import type { Ranges } from "../sequence/ranges.ts";
import type { Reader } from "../wire/reader.ts";
import type { Writer } from "../wire/writer.ts";
import type { Claim } from "../sequence/claims.ts";
import { WireError } from "../wire/wire-error.ts";

/** What a cluster has stored. `exclusive`: also keys from sequences or voters, which a second cluster would have assigned again. */
export type History = (typeof histories)[number];
const histories = ["none", "rows", "exclusive"] as const;

/** Reserved but unused sequence numbers are no history. But once numbers are claimed, any row may hold one. */
export function historyWith(hasRows: boolean, { used, granted }: Ranges): History {
  if (!used.isEmpty || (hasRows && !granted.isEmpty)) return "exclusive";
  return hasRows ? "rows" : "none";
}

/**
 * What the sender expects at the receiver's address. `metBootstrapNode`: a bootstrap node that has been a member. `unmetBootstrapNode`: a bootstrap node
 * without which the sender founded its cluster. `merge`: a cluster that an operator wants merged.
 */
export type Expectation = (typeof expectations)[number];
const expectations = ["nothing", "metBootstrapNode", "unmetBootstrapNode", "merge"] as const;

/** `founder`: the node founded its cluster at its present address. `moved`: at another, and it has never met a peer. */
const roles = ["joiner", "founder", "moved"] as const;

export interface Greeting {
  /** Ids that only the sender's cluster knows. Empty until the sender has joined or founded one. */
  readonly marks: readonly string[];
  /** With `none`, the sender may join any cluster. */
  readonly history: History;
  readonly role: (typeof roles)[number];
  readonly expects: Expectation;
  /** The founders of the sender's cluster. Empty if unknown. Absent, like what follows, while the sender is in no cluster. */
  readonly origins?: readonly string[];
  /** Ids that the sender shares with the sides that were meant to be one cluster with its own. */
  readonly kin?: readonly string[];
  /** The claims to ranges of sequence numbers that the sender's side has won. */
  readonly claims?: readonly Claim[];
}

/** Whether the two show that they have been in one cluster since it was founded. */
export function haveOneOrigin(one: Greeting, other: Greeting): boolean {
  return one.origins?.some((origin) => other.origins?.includes(origin)) === true;
}

/** Positive if `one` prevails over `other`: it has more to lose, or else the lower origin (LN07). */
export function compareSides(one: Greeting, other: Greeting): number {
  if (one.history !== other.history || one.history === "exclusive")
    return histories.indexOf(one.history) - histories.indexOf(other.history);
  const [own, others] = [one.origins?.[0] ?? "", other.origins?.[0] ?? ""];
  return Number(own < others) - Number(own > others);
}

/** Whether `one` gives a reason to join `other`, although they have no common past (LN02 to LN05). */
export function mayJoin(one: Greeting, other: Greeting): boolean {
  if (one.history === "none") return true;
  if (one.expects === "merge") return true;
  if (one.history === "exclusive" && other.history === "exclusive") return false;
  const ids = [...other.marks, ...(other.origins ?? []), ...(other.kin ?? [])];
  if (one.kin?.some((id) => ids.includes(id)) === true) return true;
  switch (one.expects) {
    case "nothing":
      return false;
    case "metBootstrapNode":
      return other.role === "founder" && other.history !== "exclusive";
    case "unmetBootstrapNode":
      return other.role !== "moved";
  }
}

export function writeGreeting(w: Writer, greeting: Greeting): void {
  const { marks, history, role, expects, origins, kin = [], claims } = greeting;
  w.u8(histories.indexOf(history));
  w.u8(roles.indexOf(role));
  w.u8(expectations.indexOf(expects));
  for (const ids of origins === undefined ? [marks] : [marks, origins, kin]) {
    w.varint(ids.length);
    for (const id of ids) w.id(id);
  }
  if (origins === undefined || claims === undefined) return;
  w.varint(claims.length);
  for (const claim of claims) for (const field of claim) w.varint(field);
}

/** A value of a later release is read as the one that admits least. @throws WireError */
export function readGreeting(r: Reader): Greeting {
  const ids = (): string[] => r.list(16, 255, () => r.id());
  return {
    history: histories[r.u8()] ?? "exclusive",
    role: roles[r.u8()] ?? "moved",
    expects: expectations[r.u8()] ?? "nothing",
    marks: ids(),
    ...(r.remaining > 0 && { origins: ids(), kin: ids() }),
    ...(r.remaining > 0 && { claims: r.list(3, 255, () => readClaim(r)) }),
  };
}

function readClaim(r: Reader): Claim {
  const low = r.varint();
  const high = r.varint();
  if (low < 1 || high < low) throw new WireError("a claim has no numbers");
  return [low, high, r.varint()];
}
