/** The steps of `patina leave` before the node stops. If one fails, the node stays a member. */
import { setTimeout as sleep } from "node:timers/promises";
import { ServiceError } from "../engine/service/node-service.ts";
import type { LocalNode } from "./local-node.ts";
import type { NetThread } from "./net-thread.ts";
import type { WriteGate } from "./write-gate.ts";

/** How long running transactions get to end. The stop hands over what they commit later. */
const drainMs = 3000;

/** @returns one line per step @throws ServiceError */
export async function prepareToLeave(
  node: LocalNode,
  gate: WriteGate,
  net: NetThread,
  force: boolean,
): Promise<string[]> {
  const done: string[] = [];
  const reopen = gate.close();
  for (let ms = 0; node.isWriting() && ms < drainMs; ms += 10) await sleep(10);
  const { unconfirmed } = await net.call("handOver");
  const kept = `no other running member has confirmed ${unconfirmed} of this node's versions`;
  if (unconfirmed > 0 && !force) {
    await net.call("stay");
    reopen();
    const hint =
      "the node stays; try again when it reaches a peer (of its region, for regional tables), or use --force to lose them";
    throw new ServiceError("refused", kept, { hint });
  }
  done.push(unconfirmed > 0 ? kept : "other members hold all of this node's versions");
  return [...done, "the node stops, and the cluster forgets it"];
}
