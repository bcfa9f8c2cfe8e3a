/** Carries out the `patina agreement` commands that change the voters or the agreed key prefixes. They need a working leader. */
import { isDeepStrictEqual } from "node:util";
import { parseGroup, withClaim } from "../../../core/agreement/mirror.ts";
import {
  type Group,
  hasVoter,
  isAgreed,
  isNewerGroup,
  type VoterName,
  isSameSet,
} from "../../../core/agreement/state.ts";
import type { AgreementOrder } from "../service/agreement-service.ts";
import { type Fleet, refusal, until } from "./fleet.ts";

/** The time limit for finding new voters. Each try of a member without `[catalog]`, or on an old release, takes seconds. */
const enlistMs = 15_000;

/** @returns what the operator must know */
export async function reconfigure(
  fleet: Fleet,
  order: Exclude<AgreementOrder, { order: "init" | "recover" }>,
): Promise<string[]> {
  if (order.order === "retire") return await retire(fleet, order.old);
  const status = await fleet.ask({ op: "status" });
  let group = status.group as Group;
  if (order.order === "voters") {
    if (order.voters.length === 1 && group.voters.length > 1)
      throw refusal("one voter would survive no failure", "name all three or five voters");
    group = await setVoters(fleet, group, await fleet.enlist(order.voters));
  } else if (order.order === "replace") {
    const { wanted } = group;
    const [fresh] = (await fleet.enlist([order.new])) as [VoterName];
    const old =
      findVoter(fleet, wanted, order.old) ??
      wanted.find(
        ({ id, address }) =>
          !status.healthy.includes(id) && fleet.displacedFrom(address) === order.old,
      );
    if (old === undefined && !hasVoter(wanted, fresh.id))
      throw refusal(`no such voter: ${order.old}`, "see patina agreement status");
    if (old !== undefined && wanted.some((one) => one !== old && one.address === fresh.address))
      throw refusal(`${order.new} is already a voter`);
    group = await setVoters(
      fleet,
      group,
      wanted.map((one) => (one === old ? fresh : one)),
    );
  } else if (order.order === "remove_prefix")
    group = await removePrefix(fleet, group, order.prefix);
  else if (!isAgreed(group, order.prefix))
    group = await addPrefix(fleet, group, order.prefix, order.force);
  await fleet.spread(group);
  return [];
}

const findVoter = (fleet: Fleet, voters: readonly VoterName[], name: string) =>
  voters.find(({ address }) => [address, fleet.nameOf(address)].includes(name));

/** Fails if the group has changed since `version`. */
async function configure(fleet: Fleet, { version, wanted, prefixes }: Group): Promise<Group> {
  return (await fleet.ask({ op: "configure", version, wanted, prefixes })).group as Group;
}

async function setVoters(
  fleet: Fleet,
  before: Group,
  wanted: readonly VoterName[],
): Promise<Group> {
  let group = isDeepStrictEqual(wanted, before.wanted)
    ? before
    : await configure(fleet, { ...before, wanted });
  await until("the voters to change", async () => {
    group = (await fleet.leader())?.group ?? group;
    return isSameSet(group.voters, wanted);
  });
  return group;
}

/** Removes a node from the voters, if it is one. Several nodes may retire at once, so this retries if the group has changed. */
async function retire(fleet: Fleet, name: string): Promise<string[]> {
  const votes = ({ voters, wanted }: Group) =>
    findVoter(fleet, [...voters, ...wanted], name) !== undefined;
  const self = fleet.node.members().find(({ actorId }) => actorId === fleet.node.actorId);
  if (name === self?.name || name === self?.addr) fleet.node.agreement.resign();
  let group = (await fleet.leader())?.group ?? (fleet.node.agreement.group as Group);
  if (!votes(group)) return [];
  await until(`${name} to lose its vote`, async () => {
    group = (await fleet.ask({ op: "status" })).group as Group;
    const old = findVoter(fleet, group.wanted, name);
    if (old !== undefined) {
      const wanted = await successors(fleet, group, old);
      await fleet.node.agreement.ask({
        op: "configure",
        version: group.version,
        wanted,
        prefixes: group.prefixes,
      });
    }
    return !votes(group);
  });
  await fleet.spread(group);
  const names = group.wanted.map(({ address }) => fleet.nameOf(address));
  const advice = [3, 5].includes(names.length)
    ? ""
    : "; name three or five with patina agreement voters";
  return [`the voters are now ${names.join(", ")}${advice}`];
}

/** The other voters, filled up to an odd number with members of the old one's region, the youngest first. */
async function successors(fleet: Fleet, group: Group, old: VoterName): Promise<VoterName[]> {
  const wanted = group.wanted.filter((one) => one !== old);
  const region = fleet.node.members().find(({ addr }) => addr === old.address)?.region;
  const taken = new Set<string>([...group.voters, ...group.wanted].map(({ address }) => address));
  // While a fleet is replaced, its older members are the next to leave.
  const candidates = fleet.running
    .filter(({ addr, state }) => state === "alive" && !taken.has(addr))
    .toSorted(
      (a, b) => Number(b.region === region) - Number(a.region === region) || b.epoch - a.epoch,
    );
  const endMs = performance.now() + enlistMs;
  for (const { addr } of candidates)
    if (performance.now() < endMs && wanted.length < (group.wanted.length | 1))
      wanted.push(...(await fleet.enlist([addr]).catch(() => [])));
  if (wanted.length > 0) return wanted;
  throw refusal(
    `${fleet.nameOf(old.address)} is the last voter, and no member can take its place`,
    "start another node with [catalog]",
  );
}

/**
 * First claims the prefix in the reserved key (the row of `catalog_keys` that describes the group), so that every member refuses
 * plain writes under it, and only then checks that it is empty. The leader overwrites the claim at the group's next change.
 */
async function addPrefix(
  fleet: Fleet,
  group: Group,
  prefix: string,
  force: boolean,
): Promise<Group> {
  const { state } = fleet.catalog;
  await fleet.inspectAll(force);
  await published(fleet, group);
  const before = state.groupText;
  const claim = withClaim(before, prefix);
  // A prefix in use is not disturbed, unless an interrupted order has left its claim.
  if (claim !== before) fleet.requireEmpty([prefix]);
  try {
    if (parseGroup(before)?.version !== group.version || !(await fleet.swap(before, claim, force)))
      throw refusal("the group has changed meanwhile; try again");
    fleet.requireEmpty([prefix]);
    return await configure(fleet, { ...group, prefixes: [...group.prefixes, prefix] });
  } catch (error) {
    // A no-op reconfiguration withdraws the claim, and makes any other command that relies on it fail.
    await configure(fleet, group)
      .then((next) => fleet.spread(next))
      .catch(() => {});
    throw error;
  }
}

function published(fleet: Fleet, group: Group): Promise<void> {
  const isShown = () => !isNewerGroup(group, parseGroup(fleet.catalog.state.groupText));
  return until("the leader to publish the group", isShown);
}

async function removePrefix(fleet: Fleet, before: Group, prefix: string): Promise<Group> {
  if (!before.prefixes.includes(prefix)) throw refusal(`no such prefix: ${prefix}`);
  // Once a no-op reconfiguration is published, all earlier writes have reached the mirror (the copy in `catalog_keys`).
  const group = await configure(fleet, before);
  await published(fleet, group);
  const next = { ...group, prefixes: group.prefixes.filter((one) => one !== prefix) };
  // Rows that the mirror has yet to delete would stay as plain keys.
  if (!isAgreed(next, prefix))
    await until("the mirror", () => fleet.keyUnder(prefix) === undefined, 2000).catch(() =>
      fleet.requireEmpty([prefix]),
    );
  return await configure(fleet, next);
}
