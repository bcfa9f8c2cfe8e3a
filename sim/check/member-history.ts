/**
 * Checks how each node's view of each member changes: identities and incarnations never go back; a member that is down
 * or left only comes back with a higher incarnation; a running node never considers itself down or left.
 */
import type { Address } from "../../core/base/ids.ts";
import type { Notice } from "../../core/node/event.ts";
import type { SimNode } from "../host/node.ts";
import type { Check, CheckContext } from "../host/check.ts";

type MemberNotice = Extract<Notice, { type: "member" }>;
type Opinion = Pick<MemberNotice, "epoch" | "nodeId" | "incarnation" | "state">;

export class MemberHistory implements Check {
  readonly #context: CheckContext;
  /** Each node's latest view of each member, indexed by node number and then by the member's address. */
  readonly #opinions: Map<Address, Opinion>[] = [];

  constructor(context: CheckContext) {
    this.#context = context;
  }

  booted(node: SimNode): void {
    this.#opinions[node.n] = new Map();
  }

  noticed(node: SimNode, notice: Notice): void {
    if (notice.type === "forgotten") this.#opinions[node.n]?.delete(notice.about);
    if (notice.type !== "member") return;
    const { about, nodeId, state, incarnation, epoch } = notice;
    if (about === node.address && node.live && (state === "down" || state === "left")) {
      this.#report(node, `takes itself for ${state}`);
    }
    const opinions = this.#opinions[node.n] as Map<Address, Opinion>;
    const held = opinions.get(about);
    const problem = held === undefined ? null : illegal(held, notice);
    if (problem !== null) this.#report(node, `of ${about}: ${problem}`);
    opinions.set(about, { epoch, nodeId, incarnation, state });
  }

  #report(node: SimNode, detail: string): void {
    this.#context.report("member-history", node.n, detail);
  }
}

function illegal(held: Opinion, now: MemberNotice): string | null {
  if (now.epoch < held.epoch || (now.epoch === held.epoch && now.nodeId < held.nodeId)) {
    return `identity goes back from epoch ${held.epoch} to ${now.epoch}`;
  }
  if (now.epoch !== held.epoch || now.nodeId !== held.nodeId) return null;
  if (now.incarnation < held.incarnation) {
    return `incarnation goes back from ${held.incarnation} to ${now.incarnation}`;
  }
  const gone = held.state === "down" || held.state === "left";
  const there = now.state === "alive" || now.state === "suspect";
  if (gone && there && now.incarnation === held.incarnation) {
    return `${held.state} becomes ${now.state} at the same incarnation ${now.incarnation}`;
  }
  return null;
}
