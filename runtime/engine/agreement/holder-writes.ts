/**
 * Ensures that the next holder of a lock sees the writes of earlier holders. The node reports its clients' latest versions to the
 * voters with each lock command, and applies the versions that other nodes have reported before a lock is granted here.
 */
import { failure, type Owed, type Result } from "../../../core/agreement/commands.ts";
import type { Head } from "../../../core/wire/migration-messages.ts";
import { limits } from "../../../core/agreement/config.ts";
import type { HolderCommand } from "../../../core/agreement/holders.ts";
import {
  memberOf,
  isRunning,
  lostAfterMs,
  mayReturn,
  membersToAsk,
  receivedIn,
  survivingVersion,
} from "../../../core/agreement/lost-writes.ts";
import type { ActorId, Address } from "../../../core/base/ids.ts";
import type { AwaitedMember } from "../../../core/members/waiting.ts";
import { markOf, regionalActor } from "../../../core/node/region.ts";
import type { Logger } from "../observe/logger.ts";
import type { AgreementApi, AskOptions } from "../service/agreement-service.ts";
import type { MemberInfo, NodeService } from "../service/node-service.ts";

export interface WritingNode extends Pick<NodeService, "actorId" | "members" | "unready"> {
  awaitedMembers(): Promise<readonly AwaitedMember[]>;
  /** Waits until these versions and the earlier ones are applied. @returns those that are not */
  unapplied(heads: readonly Head[], timeoutMs: number): Promise<readonly Head[]>;
}

/** How long a grant waits for missing writes. It is less than clients allow a node to report that it has no majority. */
const usualWaitMs = 3000;
/** Other members are asked about a version that has not arrived within this time. */
const stepMs = 500;
const answerMs = 1000;
/** A member that counts as running, but has not answered this node for so long, is treated as absent. */
const unansweredMs = 10_000;
/** The most missing versions to ask about at once, so that a node that is far behind sends few requests. */
const maxReconsidered = 8;

/** Ends a wait for writes. Its message is for the client. */
class Behind extends Error {}

export class HolderWrites {
  readonly #node: WritingNode;
  readonly #ask: AgreementApi["ask"];
  readonly #log: Logger;
  /** The last version that this node's clients have written, as each of its actors. */
  readonly #own = new Map<ActorId, number>();
  /** By address: since when questions have gone unanswered, and when the last one did. */
  readonly #unanswered = new Map<string, { sinceMs: number; lastMs: number }>();

  constructor(node: WritingNode, ask: AgreementApi["ask"], log: Logger) {
    this.#node = node;
    this.#ask = ask;
    this.#log = log;
  }

  get own(): Head[] {
    return Array.from(this.#own, ([actor, version]) => ({ actor, version }));
  }

  wrote({ actor, version }: Head): void {
    if (version > (this.#own.get(actor) ?? 0)) this.#own.set(actor, version);
  }

  /**
   * Runs a command that may take, renew or release a lock. If the voters answer `owed`, this node applies the earlier holders'
   * writes that they list, and asks again. If that takes too long, the command fails without effect.
   */
  async run(command: HolderCommand, { signal, holder }: AskOptions = {}): Promise<Result> {
    const { wrote = [], waitMs = usualWaitMs } = holder ?? {};
    const endMs = performance.now() + Math.min(waitMs, usualWaitMs);
    const heads = [...wrote, ...this.own].slice(-limits.carriedHeads);
    const carried = { actor: this.#node.actorId as ActorId, heads };
    const locks = command.op === "txn" && command.operations.some(({ verb }) => verb === "lock");
    try {
      if (locks && wrote.length > 0) await this.#apply(wrote, endMs, signal);
      let result = await this.#ask({ ...command, carried }, { signal });
      for (let tries = 0; result.is === "owed"; tries++) {
        if (tries > 0 && performance.now() >= endMs)
          throw new Behind("other holders keep writing faster than this node catches up");
        const corrected = await this.#catchUp(result.writes, endMs, signal);
        const caughtUp = { index: result.index, corrected };
        result = await this.#ask({ ...command, carried: { ...carried, caughtUp } }, { signal });
      }
      return result;
    } catch (error) {
      if (error instanceof Behind) return failure("behind", error.message);
      throw error;
    }
  }

  /** @returns the actors' latest versions, where they differ from what the voters have recorded @throws Behind */
  async #catchUp(owed: readonly Owed[], endMs: number, signal?: AbortSignal): Promise<Head[]> {
    const versions = new Map(owed.map(({ actor, version }) => [actor, version]));
    const known = new Map(versions);
    const open = owed.filter(({ isOpen }) => isOpen);
    const latest = await Promise.all(open.map(({ actor }) => this.#latest(actor)));
    for (const { actor, version } of latest.flat())
      if (version > (versions.get(actor) ?? 0)) versions.set(actor, version);
    const heads = Array.from(versions, ([actor, version]) => ({ actor, version }));
    const applied = await this.#apply(heads, endMs, signal);
    return applied.filter(({ actor, version }) => version !== known.get(actor));
  }

  /**
   * Asks for the latest versions of this actor's node, where a holder may have written since the last report to the voters.
   * @throws Behind
   */
  async #latest(actor: ActorId): Promise<readonly Head[]> {
    const fleet = this.#fleet();
    const writer = memberOf(actor, fleet.members);
    const actors = [actor, regionalActor(actor, markOf(writer?.region ?? fleet.region))];
    if (writer !== undefined && isRunning(writer) && !writer.silence) {
      const heads = await this.#headsAt(writer, actors);
      if (heads !== null) return heads;
      if (!this.#isOutOfReach(writer))
        throw new Behind(`${writer.name} has not said what the lock's last holder wrote there`);
    }
    const asked = membersToAsk(actor, fleet).map((member) => this.#headsAt(member, actors));
    return (await Promise.all(asked)).flatMap((heads) => heads ?? []);
  }

  /** @returns the same actors, without the versions that are lost @throws Behind */
  async #apply(heads: readonly Head[], endMs: number, signal?: AbortSignal): Promise<Head[]> {
    const versions = new Map(heads.map((head) => [head.actor, head]));
    const { region, members } = this.#fleet();
    const isReceived = receivedIn(region, members);
    for (let tries = 0; ; tries++) {
      const awaited = [...versions.values()].filter(({ actor }) => isReceived(actor));
      const lacking = await this.#node.unapplied(awaited, stepMs);
      signal?.throwIfAborted();
      const [first] = lacking;
      if (first === undefined) return [...versions.values()];
      if (tries > 0 && performance.now() >= endMs) throw new Behind(this.#explain(first));
      const asked = lacking.slice(0, maxReconsidered).map(async (head) => {
        versions.set(head.actor, { ...head, version: await this.#stillAwaited(head) });
      });
      await Promise.all(asked);
    }
  }

  /** Returns the actor's highest version, up to the missing one, that can still arrive from some member. */
  async #stillAwaited({ actor, version }: Head): Promise<number> {
    const fleet = { ...this.#fleet(), absent: await this.#node.awaitedMembers() };
    const writer = memberOf(actor, fleet.members);
    const headAt = async (member: MemberInfo): Promise<number | null> =>
      (await this.#headsAt(member, [actor]))?.[0]?.version ?? null;
    // A running writer may have lost its database, or a client may have named a version that does not exist.
    const atWriter = writer !== undefined && isRunning(writer) ? await headAt(writer) : null;
    if (atWriter === null ? mayReturn(actor, fleet) : atWriter >= version) return version;
    // A node that is still joining may not know all members.
    if (this.#node.unready !== null) return version;
    const asked = membersToAsk(actor, fleet).map(
      async (member) => (await headAt(member)) ?? (this.#isOutOfReach(member) ? 0 : null),
    );
    const surviving = survivingVersion(version, [atWriter ?? 0, ...(await Promise.all(asked))]);
    if (surviving < version)
      this.#log.warn(
        { actor, from: surviving + 1, to: version, host: writer?.name },
        "a lock is granted without writes of its last holder, since no member has them",
      );
    return surviving;
  }

  /** The member's highest version of each actor, or null if it does not answer. A member on an older release reports none. */
  async #headsAt({ addr }: MemberInfo, actors: ActorId[]): Promise<readonly Head[] | null> {
    const options = { to: addr as Address, signal: AbortSignal.timeout(answerMs) };
    const result = await this.#ask({ op: "inspect", actors }, options).catch(() => null);
    if (result?.is === "status") {
      this.#unanswered.delete(addr);
      return result.status.heads ?? actors.map((actor) => ({ actor, version: 0 }));
    }
    const nowMs = performance.now();
    for (const [address, { lastMs }] of this.#unanswered)
      if (nowMs - lastMs > 3 * unansweredMs) this.#unanswered.delete(address);
    const sinceMs = this.#unanswered.get(addr)?.sinceMs ?? nowMs;
    this.#unanswered.set(addr, { sinceMs, lastMs: nowMs });
    return null;
  }

  #isOutOfReach({ addr }: MemberInfo): boolean {
    const { sinceMs = 0, lastMs = 0 } = this.#unanswered.get(addr) ?? {};
    return lastMs - sinceMs >= unansweredMs;
  }

  #fleet(): { region: string; members: readonly MemberInfo[] } {
    const members = this.#node.members();
    return { region: memberOf(this.#node.actorId as ActorId, members)?.region ?? "", members };
  }

  #explain({ actor, version }: Head): string {
    const writer = memberOf(actor, this.#node.members());
    const lack = `this node has not applied what a holder of the lock wrote at ${writer?.name ?? "another node"} (version ${version} of ${actor})`;
    if (writer !== undefined && isRunning(writer)) return `${lack}; see patina status`;
    return `${lack}; that host is awaited for ${lostAfterMs / 60_000} minutes, or until patina members forget`;
  }
}
