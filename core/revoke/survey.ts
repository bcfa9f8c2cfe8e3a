/**
 * Chooses a revocation's *cut* (which of the host's versions are kept), on the node that the operator asks (RV02). That node first
 * fetches what the reachable members have accepted from the host, so that none of them has to be rebuilt.
 */
import { assert } from "../base/assert.ts";
import type { Now } from "../node/event.ts";
import { isOfRegion, markOf } from "../node/region.ts";
import type { Member } from "../swim/member-list.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { Statement } from "../wire/revocation-messages.ts";
import type { Revocations } from "./revocations.ts";
import { isRunning } from "../members/member-view.ts";

export const surveyEveryMs = 250;
/** A member's first answer may lack versions that it had received but not yet stored. */
const polls = { least: 3, most: 20 };

export interface Surveyed {
  /** The members that are down or did not answer. */
  readonly silent: readonly Member[];
  /** How many versions of the host the others hold, and this node does not. */
  readonly lacking: number;
}

/** Tells all members of the revocation. Resume it every `surveyEveryMs`. */
export function* survey(node: Revocations, name: string): Generator<void, Surveyed> {
  for (let poll = 0; ; poll++) {
    const { region } = node.host.replica.membership.identity;
    const others = node.others().filter(({ state }) => state !== "left");
    const silent = others.filter(({ address }) => node.answerOf(address) === null);
    const theirs = others.filter(isRunning).flatMap((one) => {
      const answer = node.answerOf(one.address);
      const held = answer?.about === name && answer.verdict === "clean" ? answer.held : [];
      return held.filter((v) => one.region === region || !isOfRegion(v.actor, markOf(one.region)));
    });
    const lacking = VersionSet.of(theirs).without(VersionSet.of(node.held(false))).count;
    const isSettled = poll >= polls.least && lacking === 0 && !silent.some(isRunning);
    if (isSettled || poll === polls.most) return { silent, lacking };
    for (const one of (poll < polls.least ? others : silent).filter(isRunning))
      node.ask(one.address, name);
    yield;
  }
}

/** The next statement to sign: first one that closes the host's connections, then a cut at what this node holds. */
export function nextStatement(node: Revocations, now: Now, name: string): Statement {
  const { nameOf, replica } = node.host;
  const region = markOf(replica.membership.identity.region);
  const [known, atMs] = [node.get(name), Math.floor(now.wallMs)];
  if (known === undefined) return { name, generation: 0, atMs, region, actors: [], kept: [] };
  // A node has no credential of an actor whose versions all came as markers. That may be the host.
  const held = node.held(true).filter(({ actor }) => (nameOf(actor) ?? name) === name);
  const own = held.flatMap(({ actor }) => (nameOf(actor) === name ? actor : []));
  const actors = [...new Set([...known.actors, ...own])];
  const kept = VersionSet.of([...known.kept, ...held]).ranges();
  const cut = { name, generation: known.generation + 1, atMs, region, actors, kept };
  assert(isCleanUnder(node, cut), "the node that chooses a cut is clean under it");
  node.propose(now.monoMs, cut);
  return cut;
}

/** A signed cut may be published only if this still holds: others are rebuilt from this node. */
export function isCleanUnder(node: Revocations, cut: Statement): boolean {
  return node.voidUnder([cut]).among(node.held(true)).count === 0;
}
