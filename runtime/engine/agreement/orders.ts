/** Carries out the `patina agreement` commands (orders), which manage the voters, on any node. An interrupted one can be rerun. */

import { limits } from "../../../core/agreement/config.ts";
import { claimsOf } from "../../../core/agreement/mirror.ts";
import { hasVoter, spareVoters, type VoterName } from "../../../core/agreement/state.ts";
import type { AgreementStatus } from "../../client/wire/node-status.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { AgreementOrder } from "../service/agreement-service.ts";
import { catalogOff } from "../service/catalog-service.ts";
import { Fleet, type FleetNode, refusal, until } from "./fleet.ts";
import { init } from "./founding.ts";
import { reconfigure } from "./reconfigure.ts";
import { recover } from "./recover.ts";
import { isPlaceholder } from "../../../core/swim/whereabouts.ts";

/** @param order null only asks for the status @throws ServiceError */
export async function carryOut(
  node: FleetNode,
  catalog: Catalog | null,
  order: AgreementOrder | null,
): Promise<AgreementStatus> {
  if (catalog === null) throw refusal(catalogOff.message, catalogOff.hint);
  const fleet = new Fleet(node, catalog);
  if (order !== null || node.agreement.group === null) {
    await until("this node to catch up", () => catalog.unready === null);
    await catalog.completing();
  }
  const { group } = node.agreement;
  let notes: string[] = [];
  if (order?.order === "init") await init(fleet, order);
  else if (order !== null) {
    if (group === null)
      throw refusal("the cluster has no agreement group", "see patina agreement init");
    if (order.order === "recover") notes = await recover(fleet, group, order);
    else notes = await reconfigure(fleet, order);
  }
  return await statusOf(fleet, notes);
}

/** The status for the list of problems. It waits long enough for an election, but not as long as a request does. */
export function glanceAtVoters(node: FleetNode, catalog: Catalog): Promise<AgreementStatus> {
  return statusOf(new Fleet(node, catalog), [], { leader: 2000, voters: 500 });
}

async function statusOf(
  fleet: Fleet,
  notes: string[],
  waitMs?: Readonly<Record<"leader" | "voters", number>>,
): Promise<AgreementStatus> {
  const leader = await fleet.leader(waitMs?.leader);
  const group = leader?.group ?? fleet.node.agreement.group;
  if (group === null) return { group: null, notes };
  const all = [...group.voters, ...group.wanted.filter(({ id }) => !hasVoter(group.voters, id))];
  const unwell = all.filter(({ id }) => !leader?.healthy.includes(id));
  const gone = fleet.node.members().filter(({ state }) => state === "down" || state === "left");
  const found = await fleet.inspect(
    unwell
      .map(({ address }) => address)
      .filter((address) => !gone.some(({ addr }) => addr === address)),
    waitMs?.voters,
  );
  const stateOf = (voter: VoterName): string => {
    if (voter.id === leader?.id) return "leader";
    if (!unwell.includes(voter)) return hasVoter(group.voters, voter.id) ? "follower" : "joining";
    const id = found.get(voter.address)?.id;
    return id === undefined ? "unreachable" : id === voter.id ? "waiting" : "lost";
  };
  const voters = all.map((voter) => {
    const [{ id, address: addr }, state] = [voter, stateOf(voter)];
    const name = state === "lost" || isPlaceholder(addr) ? fleet.displacedFrom(addr) : undefined;
    return { name: name ?? fleet.nameOf(addr), addr, id, state: name ? "unreachable" : state };
  });
  if (group.id === 0)
    notes.push(
      "init is unfinished: run it again with these voters and prefixes, or use patina agreement recover",
    );
  for (const prefix of claimsOf(fleet.catalog.state.groupText))
    notes.push(`prefix add ${prefix} is unfinished, and writes under it are refused: run it again`);
  for (const { name, state } of voters)
    if (state === "lost" && leader !== null)
      notes.push(
        `${name} has no usable voter's file: see its log, then run patina agreement replace ${name} ${name}`,
      );
  if (leader !== null && leader.delayMs > 0)
    notes.push(
      `no lock is granted for up to ${leader.delayMs / 1000} s; if all former holders have stopped, repeat recover with --lock-delay 0`,
    );
  if (leader !== null && leader.bytes > 0.9 * limits.stateBytes)
    notes.push(`keys and sessions are near their limit of ${limits.stateBytes} bytes: delete some`);
  const { id, prefixes } = group;
  const state = leader && {
    spare_voters: spareVoters(group, leader.healthy),
    ...leader.stamp,
    keys: leader.keys,
    sessions: leader.sessions,
    bytes: leader.bytes,
  };
  return { group: { id, prefixes, voters, state }, notes };
}
