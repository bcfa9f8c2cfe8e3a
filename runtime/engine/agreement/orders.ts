/** Carries out `patina agreement` at any node. Each order may be repeated after an interruption. */
import { isDeepStrictEqual } from "node:util";
import { limits } from "../../../core/agreement/config.ts";
import {
  type Group,
  hasVoter,
  isAgreed,
  spareVoters,
  type VoterName,
} from "../../../core/agreement/state.ts";
import type { AgreementStatus } from "../../client/wire/node-status.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { AgreementOrder } from "../service/agreement-service.ts";
import { catalogOff } from "../service/catalog-service.ts";
import { Fleet, type FleetNode, isSameSet, refusal, until } from "./fleet.ts";
import { init, recover } from "./founding.ts";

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
    else await change(fleet, order);
  }
  return await statusOf(fleet, notes);
}

async function change(
  fleet: Fleet,
  order: Exclude<AgreementOrder, { order: "init" | "recover" }>,
): Promise<void> {
  let group = (await fleet.ask({ op: "status" })).group as Group;
  let { wanted, prefixes } = group;
  if (order.order === "voters" && order.voters.length === 1 && group.voters.length > 1)
    throw refusal("one voter would survive no failure", "name all three or five voters");
  if (order.order === "voters") wanted = await fleet.enlist(order.voters);
  else if (order.order === "replace") {
    const [fresh] = (await fleet.enlist([order.new])) as [VoterName];
    const old = wanted.find(({ address }) => [address, fleet.nameOf(address)].includes(order.old));
    if (old === undefined && !hasVoter(wanted, fresh.id))
      throw refusal(`no such voter: ${order.old}`, "see patina agreement status");
    if (old !== undefined && wanted.some((one) => one !== old && one.address === fresh.address))
      throw refusal(`${order.new} is already a voter`);
    wanted = wanted.map((one) => (one === old ? fresh : one));
  } else if (order.order === "remove_prefix") {
    if (!prefixes.includes(order.prefix)) throw refusal(`no such prefix: ${order.prefix}`);
    prefixes = prefixes.filter((one) => one !== order.prefix);
    if (!isAgreed({ ...group, prefixes }, order.prefix)) {
      // Rows that the mirror has yet to delete would stay as plain keys.
      await until("the mirror", () => fleet.keyUnder(order.prefix) === undefined, 2000).catch(() =>
        fleet.requireEmpty([order.prefix]),
      );
    }
  } else if (!isAgreed(group, order.prefix)) {
    await fleet.inspectAll(order.force);
    await fleet.spread(group);
    fleet.requireEmpty([order.prefix]);
    prefixes = [...prefixes, order.prefix];
  }
  const changesVoters = wanted !== group.wanted;
  if (!isDeepStrictEqual([wanted, prefixes], [group.wanted, group.prefixes]))
    group = (await fleet.ask({ op: "configure", version: group.version, wanted, prefixes }))
      .group as Group;
  if (changesVoters)
    await until("the voters to change", async () => {
      group = (await fleet.leader())?.group ?? group;
      return isSameSet(group.voters, wanted);
    });
  await fleet.spread(group);
}

async function statusOf(fleet: Fleet, notes: string[]): Promise<AgreementStatus> {
  const leader = await fleet.leader();
  const group = leader?.group ?? fleet.node.agreement.group;
  if (group === null) return { group: null, notes };
  const all = [...group.voters, ...group.wanted.filter(({ id }) => !hasVoter(group.voters, id))];
  const unwell = all.filter(({ id }) => !leader?.healthy.includes(id));
  const gone = fleet.node.members().filter(({ state }) => state === "down" || state === "left");
  const found = await fleet.inspect(
    unwell
      .map(({ address }) => address)
      .filter((address) => !gone.some(({ addr }) => addr === address)),
  );
  const stateOf = (voter: VoterName): string => {
    if (voter.id === leader?.id) return "leader";
    if (!unwell.includes(voter)) return hasVoter(group.voters, voter.id) ? "follower" : "joining";
    const id = found.get(voter.address)?.id;
    return id === undefined ? "unreachable" : id === voter.id ? "waiting" : "lost";
  };
  const voters = all.map((voter) => ({
    name: fleet.nameOf(voter.address),
    addr: voter.address,
    id: voter.id,
    state: stateOf(voter),
  }));
  if (group.id === 0)
    notes.push(
      "init is unfinished: run it again with these voters and prefixes, or use patina agreement recover",
    );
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
