/**
 * An operator's request for a purge (CT36). It keeps asking each member to purge everything that it held when the request was
 * made, and tells from the answers who has erased that data. The members keep no record of it.
 */
import { type Address, stemOf } from "../base/ids.ts";
import type { Known } from "../members/record.ts";
import type { Replica } from "../node/replica.ts";
import type { Member } from "../swim/member-list.ts";
import { lastAddressOf } from "../swim/whereabouts.ts";
import type { PurgeMessage, PurgeProgress } from "./wire.ts";
import { canErase } from "./older-members.ts";
import type { PurgeSchedule } from "./schedule.ts";

export interface MemberErasure {
  readonly address: Address;
  readonly name: string | undefined;
  /** `waiting`: for a round. `erasing`: the rest is up to the member. `keeping`: copies, on purpose. `blocked`: by one that is `older`. */
  readonly state:
    | "erased"
    | "waiting"
    | "erasing"
    | "keeping"
    | "blocked"
    | "older"
    | "absent"
    | "forgotten";
  /** Null if it has erased. Names members by their addresses. */
  readonly why: string | null;
}

export interface InquiryOptions {
  readonly id: number;
  readonly replica: Replica;
  readonly schedule: PurgeSchedule;
  readonly send: (to: Address, message: PurgeMessage) => void;
}

type Decision = Pick<MemberErasure, "state" | "why">;

export class PurgeInquiry {
  readonly #options: InquiryOptions;
  readonly #startedMs: number;
  /** Each member's last answer, and the first era (purge round) that is known to cover its writes. */
  readonly #answers = new Map<Address, PurgeProgress & { readonly coveredIn: number }>();

  constructor(nowMs: number, options: InquiryOptions) {
    this.#options = options;
    this.#startedMs = nowMs;
  }

  /** Asks the members that have not erased yet. Call it at once, and then about once a second. */
  ask(nowMs: number): void {
    const { id, replica, schedule, send } = this.#options;
    const self = replica.membership.identity.address;
    schedule.demand(nowMs, this.#startedMs);
    this.heard(self, schedule.progress(nowMs, this.#startedMs));
    for (const { address, state } of this.#ofRunning())
      if (address !== self && !["erased", "keeping", "older"].includes(state))
        send(address, { kind: "askProgress", id, ageMs: nowMs - this.#startedMs });
  }

  heard(from: Address, progress: PurgeProgress): void {
    const before = this.#answers.get(from);
    const isSame = before?.isCovered === true && before.erases === progress.erases;
    // Keep the first covering era. While writes go on, new eras keep beginning, and the request would never be settled.
    const coveredIn = isSame ? before.coveredIn : progress.era;
    this.#answers.set(from, { ...progress, coveredIn });
  }

  /** Whether to wait longer would change nothing. */
  get isSettled(): boolean {
    return this.#ofRunning().every(({ state }) => state !== "waiting" && state !== "erasing");
  }

  report(nowMs: number): MemberErasure[] {
    const { replica } = this.#options;
    const running = this.#ofRunning();
    const listed = new Set(running.map(({ address }) => address));
    const absent = replica
      .awaitedMembers({ monoMs: nowMs, wallMs: 0 })
      .filter(({ address }) => !listed.has(address))
      .map(({ address, name, state, waitsMs }): MemberErasure => {
        const purges = waitsMs.purges > 0 ? "wait for it" : "go ahead without it";
        const why = `it ${state === "down" ? "is down" : "was stopped"}, and purges ${purges}`;
        return { address, name, state: "absent", why };
      });
    return [...running, ...absent, ...this.#ofForgotten()];
  }

  #ofRunning(): MemberErasure[] {
    const own = this.#options.replica.membership.identity.address;
    const cause = [...this.#answers.values()].find(
      (one) => !one.isCovered && one.why !== null,
    )?.why;
    const byRegion = Map.groupBy(this.#options.replica.members.running(), ({ region }) => region);
    return [...byRegion.values()].flatMap((members) => {
      // A member may hold the writes of the asking node, and those of its own region.
      const sources = [own, ...members.map(({ address }) => address)].flatMap(
        (address) => this.#answers.get(address) ?? [],
      );
      const era = sources.reduce(
        (latest, one) => Math.max(latest, one.isCovered ? one.coveredIn : Infinity),
        0,
      );
      return members.map((member) => {
        const { address, name } = member;
        return { address, name, ...this.#judge(member, era, cause) };
      });
    });
  }

  /** @param era the one that the member must erase; Infinity if it has not begun. @param cause why it has not */
  #judge(member: Member, era: number, cause?: string | null): Decision {
    if (!canErase(member)) return { state: "older", why: "it runs release 0.6.0; upgrade it" };
    const answer = this.#answers.get(member.address);
    if (answer === undefined) return { state: "waiting", why: "it has not answered" };
    if (era === Infinity) {
      const why = (answer.isCovered ? null : answer.why) ?? cause;
      return { state: "waiting", why: why ? `the purge waits: ${why}` : "the purge is under way" };
    }
    if (answer.erasedEra >= era) {
      if (answer.kept === null) return { state: "erased", why: null };
      return { state: "keeping", why: `it has erased them, but keeps ${answer.kept}` };
    }
    if (!answer.erases && answer.why !== null) return { state: "blocked", why: answer.why };
    return { state: "erasing", why: answer.why ?? "it is still at work" };
  }

  #ofForgotten(): MemberErasure[] {
    // The record of a removal also holds for the former address of a member that has run elsewhere since.
    const running = new Map(
      this.#options.replica.members.running().map((one) => [one.name, stemOf(one.nodeId)]),
    );
    const runs = ({ name = "", nodeId }: Partial<Known>): boolean =>
      running.has(name) && (nodeId == null || running.get(name) === stemOf(nodeId));
    const why = "it was removed from the cluster, which cannot erase its disk";
    return this.#options.replica.records.ends
      .list()
      .filter((end) => !runs(end))
      .map(({ address, name }) => ({
        address: lastAddressOf(address),
        name,
        state: "forgotten",
        why,
      }));
  }
}
