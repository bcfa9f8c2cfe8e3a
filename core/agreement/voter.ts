/**
 * Elections, and following a leader. Elections are Raft's, with pre-vote (Ongaro, "Consensus: Bridging Theory and
 * Practice", sections 3.4, 3.6, 3.10 and 9.6); the stamp of the state stands for the end of the log.
 */
import { unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import { limits } from "./config.ts";
import { Leader } from "./leader.ts";
import type { Ledger } from "./ledger.ts";
import type { Context, Step, VoterMessage } from "./messages.ts";
import {
  type Change,
  changeBytes,
  compareStamps,
  hasVoter,
  isMajority,
  type Stamp,
  sum,
  type VoterName,
} from "./state.ts";

export class Voter {
  readonly #context: Context;
  readonly #ledger: Ledger;
  leader: Leader | null = null;
  /** Who has answered this node's poll, and its canvass, in this term. */
  #ayes: { support?: Set<string>; vote?: Set<string> } = {};
  #heardAtMs = -Infinity;
  #campaignAtMs = 0;
  /** Campaigns since a leader was last heard. Each waits longer, so that slow disks and links get one through. */
  #campaigns = 0;
  /** The whole state, while it arrives. */
  #copy: { readonly stamp: Stamp; readonly rows: Change[]; bytes: number } | null = null;

  constructor(context: Context, ledger: Ledger) {
    this.#context = context;
    this.#ledger = ledger;
    if (ledger.group?.voters.length !== 1) this.#awaitLeader();
  }

  tick(): void {
    if (this.leader !== null) {
      this.leader.tick();
      if (this.leader.mustResign) this.resign();
    } else if (this.#context.nowMs >= this.#campaignAtMs && this.#ledger.writingSinceMs === null)
      this.#ask("poll");
  }

  resign(): void {
    const successor = this.leader?.successor;
    this.follow();
    if (successor !== undefined) this.#ledger.send(successor, { kind: "takeOver" });
  }

  /** Gives up leading or campaigning. */
  follow(): void {
    if (this.leader !== null) this.#awaitLeader();
    this.leader?.stop();
    this.leader = null;
    this.#ayes = {};
    this.#copy = null;
  }

  campaign(): void {
    if (!this.#isVoter) return;
    this.follow();
    this.#campaigns++;
    this.#ledger.setBallot({ term: this.#ledger.ballot.term + 1, vote: this.#ledger.ballot.id });
    const { stamp } = this.#ledger;
    this.#afterSync(() => {
      // Another node may have won this term meanwhile, and sent a state with other voters.
      if (this.#ledger.stamp === stamp) this.#ask("canvass");
    });
  }

  receive(address: Address, message: VoterMessage): void {
    const ledger = this.#ledger;
    const { group, term } = message;
    const sender = { id: message.from, address };
    if (message.to !== ledger.ballot.id || group < ledger.ballot.group) return;
    const order = group - ledger.ballot.group || term - ledger.ballot.term;
    if (order < 0) return ledger.send(sender, { kind: "stale" });
    if (order > 0) {
      this.follow();
      ledger.setBallot({ group, term, vote: "" });
    }
    switch (message.kind) {
      case "poll":
      case "canvass":
        // A leader must have every committed round (AG02).
        if (compareStamps(message.stamp, ledger.stamp) < 0) return;
        return message.kind === "poll" ? this.#support(sender) : this.#vote(sender);
      case "support":
      case "vote":
        return this.#count(message.kind, sender.id);
      case "takeOver":
        return this.campaign();
      case "append":
      case "part":
        return this.leader === null ? this.#accept(sender, message) : undefined;
      case "ack":
        return this.leader?.acknowledged(sender.id, message);
      case "stale":
        return;
      default:
        unreachable(message);
    }
  }

  get #isVoter(): boolean {
    return hasVoter(this.#ledger.group?.voters ?? [], this.#ledger.ballot.id);
  }

  #awaitLeader(): void {
    const { nowMs, config, rng } = this.#context;
    const spreadMs = config.electionMs * Math.max(1, Math.min(this.#campaigns, 8));
    this.#campaignAtMs = nowMs + config.electionMs + rng.below(spreadMs);
  }

  /** Messages carry the term in which they are sent, so what was meant for an earlier one is dropped. */
  #afterSync(act: () => void): void {
    const { group, term } = this.#ledger.ballot;
    this.#ledger.afterSync(() => {
      if (this.#ledger.ballot.group === group && this.#ledger.ballot.term === term) act();
    });
  }

  #ask(kind: "poll" | "canvass"): void {
    const { group, ballot, stamp } = this.#ledger;
    this.#awaitLeader();
    if (group === null || !this.#isVoter) return;
    const answer = kind === "poll" ? "support" : "vote";
    this.#ayes[answer] = new Set();
    for (const voter of group.voters)
      if (voter.id !== ballot.id) this.#ledger.send(voter, { kind, stamp });
    this.#count(answer, ballot.id);
  }

  #support(candidate: VoterName): void {
    const { nowMs, config } = this.#context;
    if (this.leader === null && nowMs - this.#heardAtMs >= config.electionMs - config.heartbeatMs)
      this.#ledger.send(candidate, { kind: "support" });
  }

  #vote(candidate: VoterName): void {
    if (this.#ledger.ballot.vote !== "") return;
    this.#ledger.setBallot({ vote: candidate.id });
    this.#ayes = {};
    this.#heardAtMs = this.#context.nowMs;
    this.#awaitLeader();
    this.#afterSync(() => this.#ledger.send(candidate, { kind: "vote" }));
  }

  #count(kind: "support" | "vote", id: string): void {
    const ayes = this.#ayes[kind]?.add(id);
    if (!isMajority(this.#ledger.group?.voters ?? [], (one) => ayes?.has(one) === true)) return;
    if (kind === "support") return this.campaign();
    this.#ayes = {};
    this.#campaigns = 0;
    this.leader = new Leader(this.#context, this.#ledger);
  }

  #accept(leader: VoterName, message: VoterMessage & { kind: "append" | "part" }): void {
    this.#ayes = {};
    this.#campaigns = 0;
    this.#heardAtMs = this.#context.nowMs;
    this.#awaitLeader();
    const hasWritten =
      message.kind === "append" ? this.#append(message.steps) : this.#addPart(message);
    const acknowledge = (): void =>
      this.#ledger.send(leader, {
        kind: "ack",
        round: message.round,
        stamp: this.#ledger.syncedStamp,
        received: this.#copy?.rows.length ?? 0,
      });
    if (hasWritten) this.#afterSync(acknowledge);
    else acknowledge();
  }

  #append(all: readonly Step[]): boolean {
    const ledger = this.#ledger;
    const at = all.findIndex(({ base }) => compareStamps(base, ledger.stamp) === 0);
    if (at < 0 || ledger.group === null) return false;
    const steps = all.slice(at);
    if (steps.some(({ stamp }, i) => compareStamps(stamp, (steps[i - 1] ?? ledger).stamp) <= 0))
      return false;
    for (const { changes } of steps) for (const change of changes) ledger.state.apply(change);
    ledger.record(steps);
    this.#copy = null;
    return true;
  }

  #addPart({ stamp, at, total, rows }: VoterMessage & { kind: "part" }): boolean {
    if (compareStamps(stamp, this.#ledger.stamp) <= 0) return false;
    if (this.#copy === null || compareStamps(stamp, this.#copy.stamp) > 0)
      this.#copy = { stamp, rows: [], bytes: 0 };
    const copy = this.#copy;
    if (compareStamps(stamp, copy.stamp) < 0 || at !== copy.rows.length) return false;
    if (copy.bytes > 2 * limits.stateBytes) return false;
    for (const row of rows) copy.rows.push(row);
    copy.bytes += sum(rows, changeBytes);
    if (copy.rows.length < total) return false;
    this.#ledger.replace(stamp, copy.rows);
    return true;
  }
}
