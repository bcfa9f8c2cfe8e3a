/**
 * Sends an operator's question to all members and collects their answers (`service/member-questions.ts`). Both are bytes here: the
 * main threads read and write them.
 */
import type { Address } from "../../../../../core/base/ids.ts";
import type { Replica } from "../../../../../core/node/replica.ts";
import { shownMembers, withoutFormerAddresses } from "../../../../../core/swim/whereabouts.ts";
import type { HostMessage } from "../../../../../core/wire/host-messages.ts";
import type {
  AskedMember,
  AskOptions,
  MemberReply,
  NoAnswer,
} from "../../../service/member-questions.ts";
import { mayRunPrevious } from "./previous-release.ts";

const defaultTimeoutMs = 5000;
/** How many questions this node works on at once. It tells further askers that it is busy. */
const maxAnswering = 32;
/** The limit on all answers to one question. Those that come after it is reached are dropped. */
const maxTotalBytes = 128 * 1024 * 1024;

export const olderRelease: NoAnswer = { reason: "older", message: "runs an older release" };
const busy: NoAnswer = { reason: "busy", message: "is busy with other questions" };
const tooMuch: NoAnswer = {
  reason: "failed",
  message: "was left out, because the members' answers are too large together",
};

export interface MemberPollOptions {
  readonly replica: Replica;
  send(to: Address, message: HostMessage): void;
  /** Has the main thread answer. @param region the region of the member that asks */
  answer(question: Uint8Array, region: string): Promise<Uint8Array>;
}

interface Target {
  readonly member: AskedMember;
  /** Why it is not asked. */
  readonly failure: NoAnswer | null;
}

export class MemberPoll {
  readonly #options: MemberPollOptions;
  readonly #open = new Map<number, (from: string, body: Uint8Array) => void>();
  /** Begins at the time of the start, so that no answer to an earlier run is taken. */
  #lastId = Date.now();
  #answering = 0;

  constructor(options: MemberPollOptions) {
    this.#options = options;
  }

  /** @returns a reply for each member, in order of their names */
  async ask(question: Uint8Array, options: AskOptions): Promise<MemberReply<Uint8Array>[]> {
    const { only, timeoutMs = defaultTimeoutMs } = options;
    const targets = this.#targets().filter(({ member }) =>
      only === "self"
        ? member.isSelf
        : (only?.some((one) => one === member.name || one === member.addr) ?? true),
    );
    const asked = targets.filter(({ failure }) => failure === null).map(({ member }) => member);
    const answers = await this.#collect(asked, question, timeoutMs);
    const late: NoAnswer = {
      reason: "timeout",
      message: `did not answer within ${Math.round(timeoutMs / 100) / 10} s`,
    };
    return targets.map(({ member, failure }) => {
      const outcome = failure ?? answers.get(member.addr) ?? late;
      return outcome instanceof Uint8Array
        ? { member, answer: outcome }
        : { member, failure: outcome };
    });
  }

  heard(from: Address, message: HostMessage): void {
    if (message.kind === "answer") this.#open.get(message.id)?.(from, message.body);
    if (message.kind !== "question") return;
    const asker = this.#options.replica.membership.identityOf(from);
    void this.#answer(message.body, asker?.region ?? "").then((body) =>
      this.#options.send(from, { kind: "answer", id: message.id, body }),
    );
  }

  #collect(
    members: readonly AskedMember[],
    body: Uint8Array,
    timeoutMs: number,
  ): Promise<ReadonlyMap<string, Uint8Array | NoAnswer>> {
    const id = ++this.#lastId;
    const waiting = new Set(members.map(({ addr }) => addr));
    const answers = new Map<string, Uint8Array | NoAnswer>();
    let totalBytes = 0;
    return new Promise((resolve) => {
      const done = (): void => {
        clearTimeout(timer);
        this.#open.delete(id);
        resolve(answers);
      };
      const timer = setTimeout(done, waiting.size === 0 ? 0 : timeoutMs).unref();
      const take = (from: string, answer: Uint8Array): void => {
        if (!waiting.delete(from)) return;
        totalBytes += answer.length;
        if (answer.length === 0) answers.set(from, busy);
        // The transport may use its buffer again.
        else answers.set(from, totalBytes > maxTotalBytes ? tooMuch : new Uint8Array(answer));
        if (waiting.size === 0) done();
      };
      this.#open.set(id, take);
      for (const { addr, region, isSelf } of members) {
        if (isSelf) void this.#answer(body, region).then((answer) => take(addr, answer));
        else this.#options.send(addr as Address, { kind: "question", id, body });
      }
    });
  }

  /** @returns no bytes if this node is busy */
  async #answer(question: Uint8Array, region: string): Promise<Uint8Array> {
    if (this.#answering >= maxAnswering) return new Uint8Array();
    this.#answering++;
    try {
      return await this.#options.answer(new Uint8Array(question), region);
    } finally {
      this.#answering--;
    }
  }

  /** All members but those that have left for good or were forgotten. */
  #targets(): Target[] {
    const { replica } = this.#options;
    const { membership, members } = replica;
    const listed = shownMembers(withoutFormerAddresses(membership.members())).map(
      ({ name, address, region, actor, state }) => ({ name, address, region, actor, state }),
    );
    const unlisted = members
      .unlisted(performance.now())
      .map(({ address, name = address, region, state }) => {
        return { name, address, region, actor: null, state };
      });
    return [...listed, ...unlisted]
      .filter(({ address, state }) => state === "alive" || !members.hasEnded(address))
      .map(({ name, address, region, actor, state }): Target => {
        const isSelf = address === membership.identity.address;
        const member = { name, addr: address, region, actorId: actor, isSelf };
        return { member, failure: isSelf ? null : this.#whyNotAsked(address, state) };
      })
      .sort((a, b) => a.member.name.localeCompare(b.member.name, "en"));
  }

  #whyNotAsked(address: Address, state: string): NoAnswer | null {
    const { replica } = this.#options;
    if (state === "down") return { reason: "down", message: "is down" };
    if (state === "left") return { reason: "stopped", message: "is stopped" };
    const silence = replica.silenceOf(address);
    if (silence !== null && silence.cause !== "flapping")
      return { reason: "silent", message: "is silent" };
    return mayRunPrevious(replica, address) ? olderRelease : null;
  }
}
