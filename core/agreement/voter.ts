/**
 * A voter's roles and elections. They are Raft's, with pre-vote and leadership transfer (Ongaro, "Consensus: Bridging
 * Theory and Practice", sections 3.4, 3.6, 3.10 and 9.6). Only the four `become…` functions change the role.
 */
import { assert, unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import { Follower } from "./follower.ts";
import { Leader } from "./leader.ts";
import type { Context, VoterMessage } from "./messages.ts";
import { comparePositions, hasVoter, isMajority, type VoterName } from "./state.ts";
import type { VoterStorage } from "./storage.ts";

type Role =
  | { readonly name: "follower" }
  /** A candidate that times out keeps its `votes`: those of slow disks may still elect it in this term. */
  | { readonly name: "preCandidate"; readonly preVotes: Set<string>; readonly votes: Set<string> }
  | { readonly name: "candidate"; readonly votes: Set<string> }
  | { readonly name: "leader"; readonly leader: Leader };

export type RoleName = Role["name"];

export class Voter {
  readonly #context: Context;
  readonly #storage: VoterStorage;
  #role: Role = { name: "follower" };
  #heardAtMs = -Infinity;
  #electionAtMs = 0;
  /** Campaigns since a leader was last heard. Each waits longer, so that slow disks and links get one through. */
  #campaigns = 0;
  readonly #follower: Follower;

  constructor(context: Context, storage: VoterStorage) {
    this.#context = context;
    this.#storage = storage;
    this.#follower = new Follower(context, storage);
    if (storage.group?.voters.length !== 1) this.#resetElectionTimer();
  }

  get role(): RoleName {
    return this.#role.name;
  }

  get leader(): Leader | null {
    return this.#role.name === "leader" ? this.#role.leader : null;
  }

  tick(): void {
    if (this.leader !== null) {
      this.leader.tick();
      if (this.leader.mustStepDown) this.#stepDown();
    } else if (this.#context.nowMs >= this.#electionAtMs && this.#storage.writingSinceMs === null) {
      if (this.#isVoter) this.#becomePreCandidate();
    }
  }

  /** Lets a leader begin and commit batches of commands, and step down if it is ready to hand over. */
  advance(): void {
    this.leader?.advance();
    if (this.leader?.canTransfer === true) this.#stepDown();
  }

  receive(address: Address, message: VoterMessage): void {
    const storage = this.#storage;
    const { group, term } = message;
    const sender = { id: message.from, address };
    if (message.to !== storage.hardState.id || group < storage.hardState.group) return;
    const order = group - storage.hardState.group || term - storage.hardState.term;
    if (order < 0) return storage.send(sender, { kind: "stale" });
    if (order > 0) {
      this.becomeFollower();
      storage.setHardState({ group, term, vote: "" });
    }
    switch (message.kind) {
      case "preVote":
      case "requestVote":
        // A leader must have every committed round (AG02).
        if (comparePositions(message.position, storage.position) < 0) return;
        return message.kind === "preVote" ? this.#grantPreVote(sender) : this.#grantVote(sender);
      case "preVoteGranted":
        return this.#countPreVote(sender.id);
      case "voteGranted":
        // Votes are requested only after the node's own is counted.
        return this.#votes.has(message.to) ? this.#countVote(sender.id) : undefined;
      case "timeoutNow":
      case "append":
      case "snapshot":
        return this.#hearLeader(sender, message);
      case "ack":
        return this.leader?.acknowledged(sender.id, message);
      case "stale":
        return;
      default:
        unreachable(message);
    }
  }

  /** Allowed in every role. */
  becomeFollower(): void {
    if (this.leader !== null) this.#resetElectionTimer();
    this.leader?.stop();
    this.#role = { name: "follower" };
  }

  #becomePreCandidate(): void {
    assert(this.role !== "leader", "a leader does not campaign");
    assert(this.#isVoter, "a pre-candidate is a voter");
    this.#role = { name: "preCandidate", preVotes: new Set(), votes: this.#votes };
    this.#request("preVote");
    this.#countPreVote(this.#storage.hardState.id);
  }

  /** After a pre-vote; or from a follower that founds a group, or that its leader names as successor. */
  becomeCandidate(): void {
    assert(this.role !== "leader", "a leader does not campaign");
    assert(this.#isVoter, "a candidate is a voter");
    const { id, term } = this.#storage.hardState;
    const role: Role = (this.#role = { name: "candidate", votes: new Set() });
    this.#campaigns++;
    this.#storage.setHardState({ term: term + 1, vote: id });
    this.#storage.afterSync(() => {
      if (this.#role !== role) return;
      this.#request("requestVote");
      this.#countVote(id);
    });
  }

  #becomeLeader(): void {
    assert(this.#isQuorum(this.#votes), "a new leader has the votes of a majority");
    assert(this.#isVoter, "a new leader is a voter");
    assert(
      this.#storage.hasSyncedVote(this.#storage.hardState.id),
      "a new leader voted for itself",
    );
    this.#campaigns = 0;
    this.#role = { name: "leader", leader: new Leader(this.#context, this.#storage) };
  }

  #stepDown(): void {
    const successor = this.leader?.successor;
    this.becomeFollower();
    if (successor !== undefined) this.#storage.send(successor, { kind: "timeoutNow" });
  }

  get #voters(): readonly VoterName[] {
    return this.#storage.group?.voters ?? [];
  }

  get #isVoter(): boolean {
    return hasVoter(this.#voters, this.#storage.hardState.id);
  }

  get #votes(): Set<string> {
    return "votes" in this.#role ? this.#role.votes : new Set();
  }

  #isQuorum(ids: ReadonlySet<string>): boolean {
    return isMajority(this.#voters, (id) => ids.has(id));
  }

  #resetElectionTimer(): void {
    const { nowMs, config, rng } = this.#context;
    const spreadMs = config.electionMs * Math.max(1, Math.min(this.#campaigns, 8));
    this.#electionAtMs = nowMs + config.electionMs + rng.below(spreadMs);
  }

  #request(kind: "preVote" | "requestVote"): void {
    const { hardState, position } = this.#storage;
    this.#resetElectionTimer();
    for (const voter of this.#voters)
      if (voter.id !== hardState.id) this.#storage.send(voter, { kind, position });
  }

  #grantPreVote(candidate: VoterName): void {
    const { nowMs, config } = this.#context;
    if (this.leader === null && nowMs - this.#heardAtMs >= config.electionMs - config.heartbeatMs)
      this.#storage.send(candidate, { kind: "preVoteGranted" });
  }

  #grantVote(candidate: VoterName): void {
    if (this.#storage.hardState.vote !== "") return;
    this.#storage.setHardState({ vote: candidate.id });
    this.#defer();
    this.#storage.afterSyncInTerm(() => this.#storage.send(candidate, { kind: "voteGranted" }));
  }

  #countPreVote(id: string): void {
    if (this.#role.name === "preCandidate" && this.#isQuorum(this.#role.preVotes.add(id)))
      this.becomeCandidate();
  }

  #countVote(id: string): void {
    if (this.#isQuorum(this.#votes.add(id))) this.#becomeLeader();
  }

  #hearLeader(leader: VoterName, message: VoterMessage): void {
    if (this.leader !== null || !this.#follower.recognizes(leader.id))
      return this.#context.drop(leader.address, "the term already has another leader");
    if (message.kind === "append" || message.kind === "snapshot") {
      this.#campaigns = 0;
      this.#defer();
      this.#follower.accept(leader, message);
    } else if (this.#isVoter) this.becomeCandidate();
  }

  /** Gives a leader or a candidate one election timeout. */
  #defer(): void {
    this.becomeFollower();
    this.#heardAtMs = this.#context.nowMs;
    this.#resetElectionTimer();
  }
}
