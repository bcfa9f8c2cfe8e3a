/**
 * The voters' Raft leader, for one term. It runs the waiting commands on its state as one batch, a *round*, and answers them when
 * a majority has seen that round and stored its state. One round is open at a time, so each begins from a committed state.
 */
import { assert } from "../base/assert.ts";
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
import { type Ack, Progress } from "./progress.ts";
import type { VoterStorage } from "./storage.ts";
import type { Context } from "./messages.ts";
import {
  allKeys,
  type Change,
  comparePositions,
  type Group,
  hasVoter,
  isMajority,
  noPosition,
  type VoterName,
} from "./state.ts";
import { relocated } from "./locator.ts";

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
  { hasFile, hardState, lastPosition, state }: VoterStorage,
  leader: Leader | null,
): VoterStatus {
  return {
    id: hasFile ? hardState.id : "",
    isLeader: leader !== null,
    fence: hardState.group,
    delayMs: state.tables.delay.get(allKeys) ?? 0,
    term: hardState.term,
    stamp: lastPosition,
    group: state.group,
    keys: state.tables.key.size,
    sessions: state.tables.session.size,
    bytes: state.bytes,
    healthy: leader?.healthy ?? [],
  };
}

export class Leader {
  readonly #context: Context;
  readonly #storage: VoterStorage;
  readonly #executor: Executor;
  #followers = new Map<string, Progress>();
  readonly #places = new Places();
  readonly #queue = new Set<Request>();
  /** Blocking reads that found nothing new. */
  readonly #blocked = new Set<Request>();
  #rounds = 0;
  #open: Round | null = null;
  /** Whether timers and the voters are to be looked at in the next round. */
  #isUpkeepDue = false;
  #committed = noPosition;
  /** Detects a slow disk: when the followers committed a round that this node has not synced yet. Infinity if there is none. */
  #outrunAtMs = Infinity;
  #resignedAtMs = Infinity;

  constructor(context: Context, storage: VoterStorage) {
    this.#context = context;
    this.#storage = storage;
    // The first round is Raft's no-op: at an earlier term's position the state could still be overwritten (AG03).
    this.#executor = new Executor(context, storage.state, storage.position.index + 1);
    this.#listFollowers();
    this.#propose({ changes: [], results: new Map() });
  }

  get #group(): Group {
    return this.#storage.group as Group;
  }

  get healthy(): string[] {
    const others = [...this.#followers].filter(([, { isHealthy }]) => isHealthy);
    return [this.#storage.hardState.id, ...others.map(([id]) => id)];
  }

  get successor(): VoterName | undefined {
    const { voters, wanted } = this.#group;
    return voters.find(({ id }) => {
      const follower = this.#followers.get(id);
      return hasVoter(wanted, id) && follower?.isHealthy === true && follower.isCurrent;
    });
  }

  /** Whether it has lost its majority, its disk hangs, or it has resigned and found no successor in time. */
  get mustStepDown(): boolean {
    const { nowMs, config } = this.#context;
    return (
      !this.#hasMajority(({ heardAtMs }) => nowMs - heardAtMs < 2 * config.electionMs) ||
      nowMs - (this.#storage.writingSinceMs ?? nowMs) > config.requestMs ||
      nowMs - this.#resignedAtMs >= config.electionMs
    );
  }

  get canTransfer(): boolean {
    return this.#open === null && this.#isLeaving;
  }

  /** Whether to hand over: the leader has resigned, has a much slower disk than the others, or is to be removed by its successor. */
  get #isLeaving(): boolean {
    const { nowMs, config } = this.#context;
    const hasResigned = this.#resignedAtMs <= nowMs;
    const isSlow = nowMs - this.#outrunAtMs > config.electionMs;
    const isWanted = hasVoter(this.#group.wanted, this.#storage.hardState.id);
    if (hasResigned && this.#followers.size === 0) return true;
    return (hasResigned || isSlow || !isWanted) && this.successor !== undefined;
  }

  /** The open round is committed first, so that its clients get an answer and a successor is up to date. */
  resign(): void {
    this.#resignedAtMs = Math.min(this.#resignedAtMs, this.#context.nowMs);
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

  /** Begins and commits as many rounds as possible, and sends the followers what is due. */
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
      if (voters !== null) executor.setVoters({ voters });
      const moved = relocated(this.#group, this.#context.addressOf);
      if (moved !== null) executor.setVoters(moved);
    }
    const results = new Map<Request, Result>();
    for (const request of this.#queue) {
      // A renewal that waited behind a flood of other work would let its session end.
      const isFull = executor.workBytes >= this.#context.config.batchBytes;
      if (isFull && request.command.op !== "renew") continue;
      this.#queue.delete(request);
      const result = executor.run(request.command) ?? {
        is: "status",
        status: statusOf(this.#storage, this),
      };
      if (result.is === "unchanged" && !this.#mustConfirm(request)) this.#blocked.add(request);
      else results.set(request, result);
    }
    const changes = executor.takeChanges();
    if (changes.length === 0 && results.size === 0 && this.#queue.size === 0) return false;
    if (this.#group !== group) this.#reconfigured(group.voters);
    this.#propose({ changes, results });
    return true;
  }

  #reconfigured(before: readonly VoterName[]): void {
    const [{ voters }, { id, term }] = [this.#group, this.#storage.hardState];
    const changed = [...before, ...voters].filter(
      (one) => hasVoter(before, one.id) !== hasVoter(voters, one.id),
    );
    assert(changed.length <= 1, "a round adds or removes at most one voter");
    assert(this.#committed.term === term, "the voters change only after the term's first commit");
    assert(hasVoter(voters, id), "the voters include the leader");
    this.#listFollowers();
  }

  #propose(round: Round): void {
    assert(this.#open === null, "one round is open at a time");
    const base = this.#storage.position;
    const position = { term: this.#storage.hardState.term, index: this.#executor.index };
    assert(round.changes.length === 0 || position.index > base.index, "changes raise the index");
    if (comparePositions(position, base) > 0)
      this.#storage.append([{ base, position, changes: round.changes }]);
    // A sole voter waits for nobody, and would run its whole queue within one event.
    else if (this.#queue.size > 0 && this.#group.voters.length === 1)
      this.#storage.setHardState({});
    this.#rounds++;
    this.#open = round;
  }

  #commit(round: Round): boolean {
    const { position, syncedPosition, hardState, writingSinceMs, state } = this.#storage;
    // A majority need not include the leader's own disk (Ongaro, section 10.2.1).
    const isSynced = writingSinceMs === null;
    if (!this.#hasMajority((one) => one.isCurrent && one.round === this.#rounds, isSynced))
      return false;
    assert(
      !isSynced || comparePositions(syncedPosition, position) === 0,
      "a leader counts itself only when it has synced",
    );
    assert(position.term === hardState.term, "a leader commits only in its own term");
    assert(comparePositions(position, this.#committed) >= 0, "the committed position never falls");
    if (this.#outrunAtMs === Infinity) {
      this.#outrunAtMs = this.#context.nowMs;
      this.#storage.afterSync(() => (this.#outrunAtMs = Infinity));
    }
    this.#committed = position;
    this.#open = null;
    for (const [request, result] of round.results) this.#reply(request, result);
    const isWhole = this.#rounds === 1;
    const changes = isWhole ? state.rows() : round.changes;
    if (changes.length === 0) return true;
    this.#executor.startTimers(changes);
    this.#context.out.push({ type: "committed", stamp: position, isWhole, changes });
    // To compare many changes with many readers would cost more than to run the reads.
    this.#wake(
      ({ command }) => changes.length > 64 || changes.some((change) => concerns(change, command)),
    );
    return true;
  }

  /**
   * The next list of voters. It differs by one voter, so that the majorities before and after overlap (AG08); null if none is due.
   */
  #nextVoters(): VoterName[] | null {
    const { voters, wanted } = this.#group;
    const { healthy } = this;
    const missing = wanted.filter(({ id }) => !hasVoter(voters, id));
    const choices =
      missing.length > 0
        ? missing.filter(({ id }) => healthy.includes(id)).map((voter) => voters.concat(voter))
        : voters
            .filter(({ id }) => !hasVoter(wanted, id) && id !== this.#storage.hardState.id)
            .map((voter) => voters.filter((other) => other !== voter));
    return choices.find((next) => isMajority(next, (id) => healthy.includes(id))) ?? null;
  }

  #listFollowers(): void {
    const { voters, wanted } = this.#group;
    const others = [...voters, ...wanted].filter(({ id }) => id !== this.#storage.hardState.id);
    this.#followers = new Map(
      others.map((name) => [
        name.id,
        this.#followers.get(name.id) ?? new Progress(this.#context, this.#storage, name),
      ]),
    );
  }

  #hasMajority(test: (follower: Progress) => boolean, countsSelf = true): boolean {
    const own = this.#storage.hardState.id;
    return isMajority(this.#group.voters, (id) =>
      id === own ? countsSelf : test(this.#followers.get(id) as Progress),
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
