/** Who judged a silent member, and why. */
import type { Member } from "../../../runtime/client/client.ts";
import { silenceReason } from "../../model/words/silence-reason.ts";

export type MemberStanding = Exclude<Member["state"], "left"> | "stopped" | "silent";

/** A failure report says more than `alive` or `suspect` does: the member gets no requests. The node's problems call `left` stopped. */
export function standingOf({ state, silence }: Member): MemberStanding {
  if (silence !== undefined) return "silent";
  return state === "left" ? "stopped" : state;
}

/** Null unless the member is silent. A judge that this node does not know is named by its address. */
export function whySilent({ silence }: Member, members: readonly Member[]): string | null {
  if (silence === undefined) return null;
  const nameOf = (address: string): string =>
    members.find(({ addr }) => addr === address)?.name ?? address;
  return silenceReason(silence.cause, nameOf(silence.watcher), nameOf(silence.witness));
}
