/**
 * What the service catalog's state machine (`keeper.ts`) reads, and what it has its host write. A *removal* is a row that records
 * a deregistration, and an *absence* is a row that counts how long a node has been away. The rules are section CA of
 * `core/SPEC.md`.
 */
import type { Address } from "../base/ids.ts";
import type { MemberState, Silence } from "../node/event.ts";

/** An instance or a check under this node's name. The host chooses the keys. */
export interface Entry {
  /** The id of the node's local registration; null if it has none. */
  readonly own: string | null;
  /** The registration in the replicated row; null without a row, and empty if SQL wrote it. */
  readonly row: string | null;
  /** Whether the row holds what the node would write. Merges can mix columns, so equal ids do not show that. */
  readonly isCurrent: boolean;
}

interface SeenMember {
  readonly name: string;
  readonly state: MemberState;
  readonly actorId?: string;
  readonly silence?: Silence | null;
}

/** The catalog and the member list as this node has them now. Each call takes constant time. */
export interface CatalogView {
  memberAt(address: Address): SeenMember | undefined;
  /** `member` in the node's row: null for an external machine, undefined without a row. */
  holderOf(node: string): Address | null | undefined;
  /** Whether the node has instances or checks with a registration. */
  hasRows(node: string): boolean;
  hasRemovals(node: string): boolean;
  /** From the node's row in `catalog_absences`. */
  awayMs(node: string): number | undefined;

  // The rest is about this node's name.
  /** Whether its row in `catalog_nodes` holds what it would write. */
  isNodeCurrent(): boolean;
  entry(key: string): Entry;
  isRegistered(registration: string): boolean;
  isRemoved(registration: string): boolean;
}

/** A step runs some time after it was decided, so it acts on what the tables hold then. None inserts a removal. */
export type OwnerStep =
  /** Write this node's row, and delete its absence. */
  | { readonly type: "claim" }
  /** Write the row from the local registration, if there still is one. */
  | { readonly type: "publish"; readonly key: string }
  /** Delete the row, if it still has this registration and that is not a local one. */
  | { readonly type: "retract"; readonly key: string; readonly registration: string }
  /** Delete the local registration with this id, if there is one. */
  | { readonly type: "discard"; readonly registration: string }
  /** Delete the removal, unless the registration is a local one. */
  | { readonly type: "dismiss"; readonly registration: string };

export type ReaperStep =
  /** Write the node's absence. */
  | { readonly type: "count"; readonly node: string; readonly awayMs: number }
  /** Delete the node's rows that have a registration, and its own row unless it is external. */
  | { readonly type: "reap"; readonly node: string }
  /** Delete the node's absence, and also its removals if `removals` is set. */
  | { readonly type: "close"; readonly node: string; readonly removals: boolean };

export type Step = OwnerStep | ReaperStep;

export type KeeperEffect =
  | { readonly type: "timer"; readonly token: number; readonly delayMs: number }
  /** One transaction. The host answers with `written` when it has failed, or when the view shows it. */
  | { readonly type: "write"; readonly id: number; readonly steps: readonly Step[] }
  /** The address of a living member that holds this node's name; null when there is none any more. */
  | { readonly type: "rival"; readonly address: Address | null };

export type Presence = "up" | "left" | "down";

/** Whether the Patina node that a row of `catalog_nodes` names is running. Only nodes that are up appear in answers. */
export function presenceOf(node: string, member: ReturnType<CatalogView["memberAt"]>): Presence {
  if (member?.name !== node || member.state === "down") return "down";
  return member.state === "left" ? "left" : "up";
}
