/**
 * The steps of `patina leave` before the node stops: give up its vote, refuse writes, hand its versions over to peers, record the
 * leave, and void (invalidate) its key. If a step fails, the node stays a member, unless the operator has given `--force`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { closing } from "../base/closing.ts";
import { ServiceError } from "../engine/service/node-service.ts";
import type { Voiding } from "../engine/replication/thread/peers/decree-host.ts";
import type { LocalNode } from "./local-node.ts";
import type { NetThread } from "./net-thread.ts";
import type { Gate } from "./gate.ts";
import { markLeft } from "./left-mark.ts";
import { longWaitMs } from "./problems/writes.ts";
import { plural } from "../base/plural.ts";
import { leftOutTable } from "../base/sqlite/text/left-out-columns.ts";
import { openReader } from "../engine/store/local/reader.ts";

/** How long running transactions get to end. The stop hands over what they commit later. */
const drainMs = 3000;

/** @returns one line per step @throws ServiceError */
export async function prepareToLeave(
  node: LocalNode,
  gate: Gate,
  net: NetThread,
  dbPath: string,
  force: boolean,
): Promise<string[]> {
  await checkUnapplied(node, dbPath, force);
  // Before the hand-over, because the new list of voters is a write.
  const done = await giveUpVote(node, force);
  const reopen = gate.close();
  try {
    for (let ms = 0; node.isWriting() && ms < drainMs; ms += 10) await sleep(10);
    done.push(await handOver(net, force));
    // Again, since writes may have been left out meanwhile.
    done.push(...(await checkUnapplied(node, dbPath, force)));
    if (!force && !(await net.call("canVoidKey")))
      throw new ServiceError(
        "refused",
        "no other running member could learn that this node leaves",
        {
          hint: "the node stays; try again when it reaches a peer, or use --force",
        },
      );
    done.push(...makeFinal(dbPath, force));
  } catch (error) {
    await net.call("stay");
    reopen();
    throw error;
  }
  done.push(...linesOf(await net.call("voidKey")));
  return [...done, "the node stops, and the cluster forgets it"];
}

function linesOf(voiding: Voiding): string[] {
  switch (voiding.type) {
    case "needless":
      return [];
    case "shared":
      return ["the node's key stays valid, because another member uses a certificate of its name"];
    case "unconfirmed":
      return [
        `no member has confirmed that the node's key is void; shut it out with patina members revoke ${voiding.name}`,
      ];
    case "void": {
      const late = voiding.unreached.join(", ");
      const note = `; not confirmed by ${late}, which will learn of it on reconnecting, or after an upgrade`;
      return [`the node's key is void${late === "" ? "" : note}`];
    }
  }
}

/** @returns the line that reports a failed step, if the node leaves all the same @throws ServiceError */
function failedStep(force: boolean, why: string, remedy: string): string {
  if (force) return why;
  throw new ServiceError("refused", why, { hint: `the node stays; ${remedy}` });
}

async function handOver(net: NetThread, force: boolean): Promise<string> {
  const { unconfirmed } = await net.call("handOver");
  if (unconfirmed === 0) return "other members hold all of this node's versions";
  return failedStep(
    force,
    `no other running member has confirmed ${unconfirmed} of this node's versions`,
    "try again when it reaches a peer (of its region, for regional tables), or use --force to lose them",
  );
}

/** Acknowledged writes that are in no table are not handed over, and this node may be the only one that knows them. */
async function checkUnapplied(node: LocalNode, dbPath: string, force: boolean): Promise<string[]> {
  const lines: string[] = [];
  const leftOut = countLeftOut(dbPath);
  if (leftOut > 0) {
    const why = `this node lists ${plural(leftOut, "write")} as left out, which the cluster lacks`;
    const remedy = "apply or discard each with patina left-out, or use --force to lose them";
    lines.push(failedStep(force, why, remedy));
  }
  const { waiting } = (await node.status(true)).db;
  const stuck = waiting
    .filter(({ cause, sinceMs }) => cause !== "schema" && Date.now() - sinceMs >= longWaitMs)
    .reduce((sum, { versions }) => sum + versions, 0);
  if (stuck > 0) {
    const why = `this node holds ${plural(stuck, "version")} whose earlier writes have not arrived`;
    lines.push(failedStep(force, why, "see patina status, or use --force"));
  }
  return lines;
}

/** Counts the left-out writes in the database, since the status lags behind an entry that was just added or discarded. */
function countLeftOut(dbPath: string): number {
  using db = closing(openReader(dbPath));
  return db.prepare(`SELECT count(*) FROM ${leftOutTable}`).pluck().get() as number;
}

function makeFinal(dbPath: string, force: boolean): string[] {
  try {
    markLeft(dbPath);
    return [];
  } catch (error) {
    const why = `could not record the leave, so a restart would undo it: ${(error as Error).message}`;
    return [failedStep(force, why, "check the disk, or use --force")];
  }
}

/** Also runs on a node that is no voter, so that it is not given the vote of another node that leaves. */
async function giveUpVote(node: LocalNode, force: boolean): Promise<string[]> {
  if (node.agreement.group === null || node.agreement.catalog === null) return [];
  try {
    const { addr } = await node.status(true);
    return [...(await node.orderAgreement({ order: "retire", old: addr })).notes];
  } catch (error) {
    if (!(error instanceof ServiceError)) throw error;
    const why = `could not give up the node's vote: ${error.message}`;
    return [failedStep(force, why, "see patina agreement status, or use --force")];
  }
}
