/**
 * Keeps claims to sequence numbers possible while hosts are replaced (SQ08, SQ09). A claim needs a majority of the witnesses (the
 * voters of the last won claim), so when members change, the leader renews the witnesses by claiming an empty range.
 */
import { backoffMs } from "../base/backoff.ts";
import type { Address } from "../base/ids.ts";
import { shuffle } from "../base/rng.ts";
import type { RangeMessage } from "../wire/range-messages.ts";
import type { Claimant } from "./claimant.ts";
import { answerMs, leastWitnesses, type Peers, slowMs } from "./peers.ts";

/** A renewal costs every node a synced write, so a larger fleet gathers more changes into one. */
const perMemberMs = 50;
/** How many voters are asked at a time whether a claim was won. */
const maxAsked = 8;
/** How long a node that is stopping waits for newcomers to become witnesses. */
export const handOverMs = 2000;

export class Succession {
  hasLeft = false;
  readonly #peers: Peers;
  readonly #claimant: Claimant;
  /** The nodes that have resigned as witnesses, for as long as membership still lists them as up. */
  #resigned: Address[] = [];
  /** The nodes that resigned while the claim `id` was undecided. Their reports of each other as possible witnesses are ignored. */
  #together = { id: 0, voters: new Set<Address>() };
  /** The term in which another node last asked for a renewal. */
  #askedInTerm = -1;
  #members = "";
  #doublings = 0;
  #renewMs = Infinity;
  #leaveMs = Infinity;

  constructor(peers: Peers, claimant: Claimant) {
    this.#peers = peers;
    this.#claimant = claimant;
  }

  get dueMs(): number {
    return Math.min(this.#renewMs, this.#leaveMs);
  }

  asked(): void {
    this.#askedInTerm = this.#peers.ranges.term;
  }

  resigned(from: Address, { term, pending, id }: RangeMessage<"resign">): void {
    const { ranges } = this.#peers;
    const isOther = (one: Address): boolean => one !== from;
    if (id === 0 || id !== this.#together.id) this.#together = { id, voters: new Set() };
    const gone = this.#together.voters.add(from);
    // The sender may have voted for a claim that was won without either node hearing of it.
    const inherited = term === ranges.term ? pending.filter((one) => !gone.has(one)) : [];
    this.#peers.enrol(inherited);
    ranges.pending = [...new Set([...ranges.pending, ...inherited])].filter(isOther);
    ranges.electors = ranges.electors.filter(isOther);
    ranges.witnesses = ranges.witnesses.filter(isOther);
    ranges.changeVoters((voters) => voters.filter(isOther));
    ranges.isUnsaved = true;
    this.#resigned = [...this.#resigned.filter(isOther), from];
  }

  /** If the witnesses differ from the running nodes, starts a renewal or asks the leader for one. Retries with backoff. */
  renew(nowMs: number): void {
    const { ranges, view, leader, away } = this.#peers;
    const witnesses = new Set(ranges.witnesses);
    const leads = leader === view.self;
    const members = `${ranges.term} ${view.up.length} ${away.length} ${leader}`;
    if (members !== this.#members) [this.#members, this.#doublings] = [members, 0];
    const hasLeft = (one: Address): boolean =>
      !view.down.includes(one) && !this.#peers.isStalled(one);
    const isStale =
      ranges.pending.length > 0 ||
      [view.self, ...view.up].some((one) => !witnesses.has(one)) ||
      (leads && (this.#askedInTerm === ranges.term || away.some(hasLeft)));
    // A witness that is down causes a renewal too. Otherwise hosts that are lost one by one would add up to a majority.
    const hasLost =
      leads && view.up.length + 1 >= leastWitnesses && view.down.some((one) => witnesses.has(one));
    if (!(isStale || hasLost) || ranges.roster.size === 0 || ranges.granted.isEmpty) {
      this.#renewMs = Infinity;
      return;
    }
    if (nowMs >= this.#renewMs) {
      this.#renewMs = Infinity;
      // A try that finds the claimant busy has not failed, and a node that is stopping cannot wait long.
      if (!leads || this.#claimant.isIdle(nowMs)) this.#doublings++;
      if (leads) this.#claimant.begin(nowMs, null);
      // If most voters of a claim miss that it was won, as in a restart, too few witnesses remain for the next.
      const voters = view.up.filter((one) => ranges.openVote?.voters.includes(one));
      shuffle(voters, this.#peers.rng);
      for (const to of new Set([leader, ...voters.slice(0, maxAsked)]))
        if (to !== view.self) this.#peers.send(to, { kind: "renew" });
    }
    const firstMs = perMemberMs * (view.up.length + 1) + (leads ? 0 : answerMs);
    const pauseMs = isStale ? backoffMs(firstMs, slowMs, this.#doublings) : slowMs;
    this.#renewMs = Math.min(this.#renewMs, nowMs + pauseMs);
  }

  /** If the node is stopping, waits up to `handOverMs` for a renewal, then resigns: tells others that it is no witness. */
  leave(nowMs: number): void {
    const { ranges, view } = this.#peers;
    this.#resigned = this.#resigned.filter((one) => view.up.includes(one));
    if (view.isLeaving !== true) return;
    this.#leaveMs = Math.min(this.#leaveMs, nowMs + handOverMs);
    const staying = view.up.filter((one) => !this.#resigned.includes(one));
    const heirs = staying.filter((one) => ranges.witnesses.includes(one));
    const { term, pending, granted } = ranges;
    const isSettled = heirs.length === staying.length && pending.length === 0;
    if (!isSettled && !granted.isEmpty && nowMs < this.#leaveMs) return;
    this.hasLeft = true;
    // The last witness stays one, for its next start. In term 0 the witnesses, if any, are those that release fa794c8d stored.
    if (term === 0 || (heirs.length === 0 && ranges.witnesses.length > 0)) return;
    const id = ranges.openVote?.id ?? 0;
    ranges.witnesses = ranges.electors = [];
    ranges.openVotes = [];
    ranges.isUnsaved = true;
    const resign = { kind: "resign", term, pending, granted: granted.ranges(), id } as const;
    for (const to of view.up) this.#peers.send(to, resign);
  }
}
