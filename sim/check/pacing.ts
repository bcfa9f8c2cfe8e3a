/** Checks SW32: a node that sheds load starts no more SWIM exchanges than an idle node does, which is one per protocol period. */
import { maxAllowance, untimedSeq } from "../../core/swim/pace.ts";
import type { SimNode } from "../host/node.ts";
import type { SendEffect } from "../host/sender.ts";
import type { Packet } from "../network/packet.ts";
import type { Check, CheckContext } from "../host/check.ts";
import { decodeSwim } from "../../core/wire/swim-messages.ts";

const openingKinds = new Set(["ping", "pingReq", "gossip", "memberDigest"]);
/** The largest burst of messages allowed: the allowance that a node can save up, one more for the next period, and a probe. */
const burst = maxAllowance + 2;

export class Pacing implements Check {
  readonly #context: CheckContext;
  readonly #periodUs: number;
  /** A leaky bucket for each node: the time by which its messages so far would have been sent, at one per period. */
  readonly #paidUs = new Map<number, number>();
  #received: Packet | null = null;

  constructor(context: CheckContext, periodMs: number) {
    this.#context = context;
    this.#periodUs = periodMs * 1000;
  }

  received(packet: Packet): void {
    this.#received = packet;
  }

  sending(node: SimNode, { kind, to, bytes }: SendEffect): void {
    const { kernel, nodes, hostile } = this.#context;
    if ((node.replica?.membership.pace ?? 1) === 1) return;
    if (!openingKinds.has(kind) || node.leaving || hostile) return;
    if (kind === "ping" && node.replica?.membership.isOverloaded === false && isOfWatch(bytes))
      return;
    // A custom detector decides how often it pings (SW40).
    if (kind === "ping" && node.replica?.membership.hasOwnDetector === true) return;
    const isAnswer = this.#received?.to === node.n && nodes[this.#received.from]?.address === to;
    if (kind === "gossip" && isAnswer) return;
    const paidUs = Math.max(kernel.nowUs, this.#paidUs.get(node.n) ?? 0) + this.#periodUs;
    this.#paidUs.set(node.n, paidUs);
    if (paidUs <= kernel.nowUs + burst * this.#periodUs) return;
    const detail = `sheds work, but sends more than one message per period; the last is a ${kind}`;
    this.#context.report("pacing", node.n, detail);
  }

  dying(node: SimNode): void {
    this.#paidUs.delete(node.n);
  }
}

/** Whether a ping is from the watch (the detector of silent hosts), which stops only while the node's timers are late (WA01). */
function isOfWatch(ping: Uint8Array): boolean {
  const decoded = decodeSwim(ping);
  return decoded.type === "message" && decoded.message.seq === untimedSeq;
}
