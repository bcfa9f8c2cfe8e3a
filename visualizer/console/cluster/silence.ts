/** Describes a member's state for the console, and for a silent member (unresponsive, but not yet down) who reported it and why. */
import type { Member } from "../../../runtime/client/client.ts";
import { silenceReason } from "../../model/words/silence-reason.ts";

export type MemberStanding = Exclude<Member["state"], "left"> | "stopped" | "silent";

/** "silent" overrides `alive` and `suspect`, as the member gets no requests. `left` is "stopped", as in the list of problems. */
export function standingOf({ state, silence }: Member): MemberStanding {
  if (silence !== undefined) return "silent";
  return state === "left" ? "stopped" : state;
}

/** Null unless the member is silent. A reporting member that this node does not know is named by its address. */
export function whySilent({ silence }: Member, members: readonly Member[]): string | null {
  if (silence === undefined) return null;
  const nameOf = (address: string): string =>
    members.find(({ addr }) => addr === address)?.name ?? address;
  return silenceReason(silence.cause, nameOf(silence.watcher), nameOf(silence.witness));
}
