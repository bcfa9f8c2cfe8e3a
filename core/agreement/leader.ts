/**
 * One term of a leader. It runs the waiting commands on its state, and answers them when a majority has seen that
 * round and stored its state. One round is open at a time, so each begins from a committed state.
 */
import type { Address } from "../base/ids.ts";
import {
  failure,
  isBlocking,
  isRepeatable,
  type LeaderCommand,
  Places,
  type Result,
  type VoterStatus,
} from "./commands.ts";
import { Executor } from "./executor.ts";
import { type Ack, Follower } from "./follower.ts";
import type { Ledger } from "./ledger.ts";
import type { Context } from "./messages.ts";
import {
  allKeys,
  type Change,
  compareStamps,
  type Group,
  hasVoter,
  isMajority,
  type VoterName,
} from "./state.ts";

interface Request {
  readonly from: Address;
  readonly id: number;
  readonly command: LeaderCommand;
  readonly atMs: number;
}

interface Round {
  readonly changes: readonly Change[];
  readonly results: ReadonlyMap<Request, Result>;
}

export const notLeader = failure("notLeader", "this node is not the leader");

export function statusOf(
  { hasFile, ballot, lastStamp, state }: Ledger,
  leader: Leader | null,
): VoterStatus {
  return {
    id: hasFile ? ballot.id : "",
    isLeader: leader !== null,
    fence: ballot.group,
    delayMs: state.tables.delay.get(allKeys) ?? 0,
    term: ballot.term,
    stamp: lastStamp,
    group: state.group,
    keys: state.tables.key.size,
    sessions: state.tables.session.size,
    bytes: state.bytes,
    healthy: leader?.healthy ?? [],
  };
}

export class Leader {
  readonly #context: Context;
  readonly #ledger: Ledger;
  readonly #executor: Executor;
  #followers = new Map<string, Follower>();
  readonly #places = new Places();
  readonly #queue = new Set<Request>();
  /** Blocking reads that found nothing new. */
  readonly #blocked = new Set<Request>();
  #rounds = 0;
  #open: Round | null = null;
  /** Whether timers and the voters are to be looked at in the next round. */
  #isUpkeepDue = false;

  constructor(context: Context, ledger: Ledger) {
    this.#context = context;
    this.#ledger = ledger;
    // The first round only restamps the state: under an earlier term's stamp it could still be overwritten (AG03).
    this.#executor = new Executor(context, ledger.state, ledger.stamp.index + 1);
    this.#listFollowers();
    this.#propose({ changes: [], results: new Map() });
  }

  get #group(): Group {
    return this.#ledger.group as Group;
  }

  get healthy(): string[] {
    const others = [...this.#followers].filter(([, { isHealthy }]) => isHealthy);
    return [this.#ledger.ballot.id, ...others.map(([id]) => id)];
  }

  get successor(): VoterName | undefined {
    const { voters, wanted } = this.#group;
    return voters.find(({ id }) => {
      const follower = this.#followers.get(id);
      return hasVoter(wanted, id) && follower?.isHealthy === true && follower.isCurrent;
    });
  }

  /** Whether it has lost its majority, its disk hangs, or it is to be removed, which it leaves to its successor. */
  get mustResign(): boolean {
    const { nowMs, config } = this.#context;
    return (
      !this.#hasMajority(({ heardAtMs }) => nowMs - heardAtMs < 2 * config.electionMs) ||
      nowMs - (this.#ledger.writingSinceMs ?? nowMs) > config.requestMs ||
      (this.#open === null && this.#isLeaving)
    );
  }

  get #isLeaving(): boolean {
    return !hasVoter(this.#group.wanted, this.#ledger.ballot.id) && this.successor !== undefined;
  }

  request(from: Address, id: number, command: LeaderCommand): void {
    const result = this.#places.take(command);
    if (result === null) this.#queue.add({ from, id, command, atMs: this.#context.nowMs });
    else this.#context.send(from, { kind: "reply", id, result });
  }

  acknowledged(id: string, ack: Ack): void {
    this.#followers.get(id)?.acknowledged(ack);
  }

  tick(): void {
    this.#isUpkeepDue = true;
    this.#wake((request) => this.#mustConfirm(request));
    const { nowMs, config } = this.#context;
    for (const request of this.#queue) {
      // Its sender will soon give up, and can still be told for certain that nothing was done.
      if (nowMs - request.atMs < config.requestMs / 2) break;
      this.#queue.delete(request);
      this.#reply(
        request,
        failure("unavailable", "the voters did not store earlier requests in time"),
      );
    }
  }

  /** Does what the last events have made possible. */
  advance(): void {
    while (this.#open === null ? this.#begin() : this.#commit(this.#open));
    for (const follower of this.#followers.values()) follower.update(this.#rounds);
  }

  stop(): void {
    const unknown = failure(
      "unknown",
      "the leader stepped down before a majority had confirmed the request",
    );
    for (const request of this.#open?.results.keys() ?? [])
      this.#reply(request, isRepeatable(request.command) ? notLeader : unknown);
    for (const request of [...this.#queue, ...this.#blocked]) this.#reply(request, notLeader);
    this.#context.out.push({ type: "deposed" });
  }

  #begin(): boolean {
    if ((this.#queue.size === 0 && !this.#isUpkeepDue) || this.#isLeaving) return false;
    const executor = this.#executor;
    const group = this.#group;
    if (this.#isUpkeepDue) {
      this.#isUpkeepDue = false;
      executor.expire();
      const voters = this.#nextVoters();
      if (voters !== null) executor.setVoters(voters);
    }
    const results = new Map<Request, Result>();
    for (const request of this.#queue) {
      // A renewal that waited behind a flood of other work would let its session end.
      const isFull = executor.workBytes >= this.#context.config.batchBytes;
      if (isFull && request.command.op !== "renew") continue;
      this.#queue.delete(request);
      const result = executor.run(request.command) ?? {
        is: "status",
        status: statusOf(this.#ledger, this),
      };
      if (result.is === "unchanged" && !this.#mustConfirm(request)) this.#blocked.add(request);
      else results.set(request, result);
    }
    const changes = executor.takeChanges();
    if (changes.length === 0 && results.size === 0 && this.#queue.size === 0) return false;
    if (this.#group !== group) this.#listFollowers();
    this.#propose({ changes, results });
    return true;
  }

  #propose(round: Round): void {
    const base = this.#ledger.stamp;
    const stamp = { term: this.#ledger.ballot.term, index: this.#executor.index };
    if (compareStamps(stamp, base) > 0)
      this.#ledger.record([{ base, stamp, changes: round.changes }]);
    // A sole voter waits for nobody, and would run its whole queue within one event.
    else if (this.#queue.size > 0 && this.#group.voters.length === 1) this.#ledger.setBallot({});
    this.#rounds++;
    this.#open = round;
  }

  #commit(round: Round): boolean {
    const { stamp, writingSinceMs, state } = this.#ledger;
    if (writingSinceMs !== null) return false;
    if (!this.#hasMajority((one) => one.isCurrent && one.round === this.#rounds)) return false;
    this.#open = null;
    for (const [request, result] of round.results) this.#reply(request, result);
    const isWhole = this.#rounds === 1;
    const changes = isWhole ? state.rows() : round.changes;
    if (changes.length === 0) return true;
    this.#executor.startTimers(changes);
    this.#context.out.push({ type: "committed", stamp, isWhole, changes });
    // To compare many changes with many readers would cost more than to run the reads.
    this.#wake(
      ({ command }) => changes.length > 64 || changes.some((change) => concerns(change, command)),
    );
    return true;
  }

  /** One voter more or less, so that the majorities before and after overlap (AG08); null if none is due. */
  #nextVoters(): VoterName[] | null {
    const { voters, wanted } = this.#group;
    const { healthy } = this;
    const missing = wanted.filter(({ id }) => !hasVoter(voters, id));
    const choices =
      missing.length > 0
        ? missing.filter(({ id }) => healthy.includes(id)).map((voter) => voters.concat(voter))
        : voters
            .filter(({ id }) => !hasVoter(wanted, id) && id !== this.#ledger.ballot.id)
            .map((voter) => voters.filter((other) => other !== voter));
    return choices.find((next) => isMajority(next, (id) => healthy.includes(id))) ?? null;
  }

  #listFollowers(): void {
    const { voters, wanted } = this.#group;
    const others = [...voters, ...wanted].filter(({ id }) => id !== this.#ledger.ballot.id);
    this.#followers = new Map(
      others.map((name) => [
        name.id,
        this.#followers.get(name.id) ?? new Follower(this.#context, this.#ledger, name),
      ]),
    );
  }

  #hasMajority(test: (follower: Follower) => boolean): boolean {
    const own = this.#ledger.ballot.id;
    return isMajority(
      this.#group.voters,
      (id) => id === own || test(this.#followers.get(id) as Follower),
    );
  }

  #mustConfirm({ atMs }: Request): boolean {
    return this.#context.nowMs - atMs >= this.#context.config.confirmMs;
  }

  #wake(test: (request: Request) => boolean): void {
    for (const request of this.#blocked)
      if (test(request) && this.#blocked.delete(request)) this.#queue.add(request);
  }

  #reply({ from, id, command }: Request, result: Result): void {
    this.#places.free(command);
    this.#context.send(from, { kind: "reply", id, result });
  }
}

function concerns({ table, name }: Change, command: LeaderCommand): boolean {
  if (!isBlocking(command) || command.op === "sessions") return table === "session";
  return (
    table === "key" && (command.op === "get" ? name === command.key : name.startsWith(command.key))
  );
}
