/** The inputs and effects of the state machines that announce stalled stores to the cluster (`stalls.ts`). */
import type { Address } from "../base/ids.ts";
import type { Membership } from "../swim/membership.ts";
import type { BulletinMessage } from "../wire/bulletin-messages.ts";

export type Members = Pick<
  Membership,
  "identity" | "identityOf" | "isPeer" | "aliveAddresses" | "aliveByRegion" | "regionOf" | "leaving"
>;

/** A bulletin (a member's status message) that reports only stored rows, or the end of a stall, is repeated for this long. */
export const repeatMs = 15_000;

export type StallEffect =
  /** A message to send reliably. */
  | { readonly type: "send"; readonly to: Address; readonly message: BulletinMessage }
  /** This member has announced another state. */
  | { readonly type: "stall"; readonly about: Address }
  /** All values of this member's rows that the local file may lack, by key. The member may be this node. */
  | { readonly type: "notes"; readonly about: Address; readonly values: Map<string, string> };
