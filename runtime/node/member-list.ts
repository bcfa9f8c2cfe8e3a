/** The main thread's copy of the member list, kept current by reports from the network thread. */
import type { Address } from "../../core/base/ids.ts";
import type { LiveEvent, LiveNode } from "../engine/observe/live-trace.ts";
import type { MemberInfo } from "../engine/service/node-service.ts";
import { shownMembers } from "../../core/swim/whereabouts.ts";
import { nodePrefixOf } from "../../core/node/region.ts";

const newMs = 30_000;

export class MemberList {
  /** When each member was first seen. */
  readonly #since = new Map<string, number>();
  readonly #members = new Map<string, MemberInfo>();
  readonly #listeners = new Set<(member: MemberInfo) => void>();

  update(list: readonly MemberInfo[]): void {
    for (const member of list) {
      if (!this.#members.has(member.addr)) this.#since.set(member.addr, performance.now());
      this.#members.set(member.addr, member);
      for (const listener of this.#listeners) listener(member);
    }
  }

  discard(addr: string): void {
    this.#members.delete(addr);
    this.#since.delete(addr);
  }

  rtts(list: readonly (readonly [addr: string, rttMs: number])[]): void {
    for (const [addr, rttMs] of list) {
      const member = this.#members.get(addr);
      if (member !== undefined) this.#members.set(addr, { ...member, rttMs });
    }
  }

  /** Whether the member is unknown or was first seen less than `newMs` ago. */
  isNew(addr: string): boolean {
    const since = this.#since.get(addr);
    return since === undefined || performance.now() - since < newMs;
  }

  isHere(addr: string): boolean {
    const state = this.#members.get(addr)?.state;
    return state === "alive" || state === "suspect";
  }

  /** Addresses of all alive or suspect members except `own`. */
  here(own: string): string[] {
    return [...this.#members.keys()].filter((addr) => addr !== own && this.isHere(addr));
  }

  all(): MemberInfo[] {
    return shownMembers(this.#sorted());
  }

  /** Absent members count too, since they have their regions' rows. */
  get hasSeveralRegions(): boolean {
    return new Set(this.all().map(({ region }) => region)).size > 1;
  }

  node(addr: Address): LiveNode | null {
    const member = this.#members.get(addr);
    if (member === undefined) return null;
    return { name: member.name, region: member.region, actor: member.actorId };
  }

  /** The current members as trace events, for a new trace listener. */
  present(): LiveEvent[] {
    return this.#sorted().flatMap(
      ({ addr, state, incarnation: inc, epoch, silence }): LiveEvent[] => {
        const about = addr as Address;
        const member = { k: "member", about, state, inc, epoch } as const;
        return silence ? [member, { k: "silence", about, silence }] : [member];
      },
    );
  }

  on(changed: (member: MemberInfo) => void): () => void {
    this.#listeners.add(changed);
    return () => this.#listeners.delete(changed);
  }

  #sorted(): MemberInfo[] {
    return [...this.#members.values()].sort((a, b) => (a.addr < b.addr ? -1 : 1));
  }
}

/** The name of the member that writes, or once wrote, as this actor; the start of the id if there is none. */
export function nameOfActor(members: readonly MemberInfo[], actor: string): string {
  const member = members.find(({ actorId }) => nodePrefixOf(actorId) === nodePrefixOf(actor));
  return member?.name ?? actor.slice(0, 8);
}
