/**
 * One node's state machine for agreement, the Raft-based consensus that decides locks and agreed keys. Every node forwards
 * requests to the leader, and a few nodes (the group of voters) vote. `DESIGN.md` has the protocol.
 */
import { unreachable } from "../base/assert.ts";
import type { ActorId, Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import {
  checkCommand,
  type Command,
  failure,
  type Failure,
  isForNode,
  type Result,
  type VoterStatus,
} from "./commands.ts";
import type { AgreementConfig } from "./config.ts";
import { Forwarder } from "./forwarder.ts";
import { notLeader, statusOf } from "./leader.ts";
import { VoterStorage } from "./storage.ts";
import type {
  AgreementEffect,
  AgreementEvent,
  AgreementMessage,
  Context,
  Stored,
} from "./messages.ts";
import {
  allKeys,
  type Change,
  type Group,
  hasVoter,
  isAgreed,
  isNewerGroup,
  isRelated,
} from "./state.ts";
import { type RoleName, Voter } from "./voter.ts";
import { asReceived } from "./wire.ts";
import { Locator } from "./locator.ts";

export interface AgreementOptions {
  readonly address: Address;
  readonly config: AgreementConfig;
  /** Must differ from one process to the next. */
  readonly rng: Rng;
  readonly nowMs: number;
  /** The contents of the voter's file, synced since it was opened. Null if there is no file, or it is a copy of another's. */
  readonly stored: Stored | null;
  /** The other members that are alive. A voter that has moved looks for the others among them. */
  readonly members?: (() => readonly Address[]) | undefined;
  readonly voidIndex?: VoterStatus["voidIndex"];
  /** Returns the highest version of an actor that this node holds. */
  readonly headOf?: ((actor: ActorId) => number) | undefined;
}

export class Agreement {
  readonly #context: Context;
  readonly #storage: VoterStorage;
  readonly #voter: Voter;
  readonly #forwarder: Forwarder;
  readonly #locator: Locator;
  /** Messages from this node to itself. */
  readonly #own: AgreementMessage[] = [];
  /** The newest group that the mirror (the copy of the agreed keys in a replicated table) has shown to this node. */
  #published: Group | null = null;
  /**
   * Until this time the node refuses to become a voter: it is about to stop, so it must not replace another voter that is leaving.
   */
  #leavingUntilMs = -Infinity;
  #mirror: VoterStatus["mirror"];
  readonly #voidIndex: VoterStatus["voidIndex"];
  readonly #headOf: (actor: ActorId) => number;

  constructor({
    address,
    config,
    rng,
    nowMs,
    stored,
    voidIndex,
    members = () => [],
    headOf = () => 0,
  }: AgreementOptions) {
    this.#headOf = headOf;
    this.#voidIndex = voidIndex;
    const send = (to: Address, message: AgreementMessage): void => {
      const isReliable = message.kind === "request" || message.kind === "reply";
      if (to === address) this.#own.push(message);
      else this.#context.out.push({ type: "send", to, message, isReliable });
    };
    const drop = (from: Address, why: string): void =>
      void this.#context.out.push({ type: "dropped", from, why });
    const addressOf: Context["addressOf"] = (voter) => this.#locator.addressOf(voter);
    this.#context = { address, config, rng, nowMs, out: [], addressOf, send, drop };
    const freshId = [rng.uint32(), rng.uint32()]
      .map((n) => n.toString(16).padStart(8, "0"))
      .join("");
    this.#storage = new VoterStorage(this.#context, stored, freshId);
    this.#voter = new Voter(this.#context, this.#storage);
    this.#forwarder = new Forwarder(this.#context);
    this.#locator = new Locator(this.#context, this.#storage.hardState.id, members);
  }

  /** The newest group that this node knows. */
  get group(): Group | null {
    const [newest, published] = [this.#newest, this.#published];
    if (published === null || published.id !== newest?.id) return newest;
    // A removed voter gets no more updates, and its last state may be uncommitted, so it trusts the published group instead.
    const { id } = this.#storage.hardState;
    return hasVoter(published.voters, id) || hasVoter(published.wanted, id) ? newest : published;
  }

  get #newest(): Group | null {
    const own = this.#storage.group;
    return own !== null &&
      (isNewerGroup(own, this.#published) || !isRelated(own, this.#published ?? own))
      ? own
      : this.#published;
  }

  get role(): RoleName {
    return this.#voter.role;
  }

  get status(): VoterStatus {
    return {
      ...statusOf(this.#storage, this.#voter.leader),
      mirror: this.#mirror,
      voidIndex: this.#voidIndex,
    };
  }

  /** Whether the machine needs ticks. */
  get isActive(): boolean {
    return this.#forwarder.waiting > 0 || this.#isVoter || this.#locator.hasMoved;
  }

  get #isVoter(): boolean {
    const group = this.#newest;
    return (
      group !== null &&
      group.id === this.#storage.group?.id &&
      hasVoter(group.voters, this.#storage.hardState.id)
    );
  }

  /** Whether to announce this voter's address. Until it has heard a leader, the others may list it elsewhere than its file does. */
  get #mayBeSought(): boolean {
    return (
      this.#locator.hasMoved || (this.role === "preCandidate" && !this.#forwarder.hasHeardLeader)
    );
  }

  /** Handles one event, and appends its effects to `out`. @param nowMs a monotonic clock, read after the event happened */
  handle(event: AgreementEvent, nowMs: number, out: AgreementEffect[]): void {
    this.#context.nowMs = nowMs;
    this.#context.out = out;
    this.#locator.see(this.group);
    this.#handle(event);
    const { address } = this.#context;
    do {
      for (const message of this.#own.splice(0)) this.#receive(address, message);
      if (this.#voter.leader !== null && !this.#isVoter) this.#voter.becomeFollower();
      const { hardState } = this.#storage;
      if (this.#voter.leader !== null)
        this.#forwarder.heard(address, hardState.group, hardState.term);
      this.#locator.see(this.group);
      this.#voter.advance();
      if (this.group !== null) this.#forwarder.flush(this.group);
    } while (this.#own.length > 0);
  }

  #handle(event: AgreementEvent): void {
    switch (event.type) {
      case "tick":
        if (this.#isVoter && !this.#locator.isMuted) this.#voter.tick();
        if (this.#mayBeSought) this.#locator.announce();
        return this.#forwarder.tick(this.group);
      case "message":
        return this.#receive(event.from, event.message);
      case "request": {
        const { id, command, to = this.#context.address } = event;
        const isLost = this.group === null && !isForNode(command);
        const result = isLost
          ? failure("noGroup", "the cluster has no agreement group")
          : (checkCommand(command) ?? asReceived(command));
        if ("op" in result) return this.#forwarder.request(id, result, to);
        return void this.#context.out.push({ type: "answer", id, result });
      }
      case "cancel":
        return this.#forwarder.cancel(event.id);
      case "stored":
        return this.#storage.stored();
      case "mirror":
        this.#mirror = event.at;
        return;
      case "group":
        if (!isRelated(event.group, this.#storage.group ?? event.group)) return;
        if (isNewerGroup(event.group, this.#published)) this.#published = event.group;
        return;
      case "resign":
        this.#leavingUntilMs = this.#context.nowMs + 10 * this.#context.config.requestMs;
        return this.#voter.leader?.resign();
      default:
        unreachable(event);
    }
  }

  #receive(from: Address, message: AgreementMessage): void {
    const { group, term } = this.#storage.hardState;
    if (message.kind === "request") this.#serve(from, message.id, message.command);
    else if (message.kind === "reply") this.#forwarder.replied(from, message.id, message.result);
    else if (message.kind === "who") {
      if (message.voter !== undefined) this.#locator.receive(from, message.voter);
      if (this.#voter.leader !== null) this.#context.send(from, { kind: "leader", group, term });
    } else if (message.group >= (this.#published?.id ?? 0)) {
      if (message.kind !== "leader") {
        if (!this.#locator.admits(message.from, from))
          return this.#context.drop(from, "this voter also runs at another address");
        if (!this.#locator.isMuted) this.#voter.receive(from, message);
      }
      if (message.kind === "leader" || message.kind === "append")
        this.#forwarder.heard(from, message.group, message.term);
    }
  }

  #serve(from: Address, id: number, command: Command): void {
    const reply = (result: Result): void => this.#context.send(from, { kind: "reply", id, result });
    const refusal = checkCommand(command) ?? (command.op === "found" ? this.#found(command) : null);
    if (refusal !== null) return reply(refusal);
    const { leader } = this.#voter;
    if (!isForNode(command))
      return leader === null ? reply(notLeader) : leader.request(from, id, command);
    if (command.op === "inspect" && command.actors !== undefined) {
      const heads = command.actors.map((actor) => ({ actor, version: this.#headOf(actor) }));
      return reply({ is: "status", status: { ...this.status, heads } });
    }
    if (command.op === "enlist" && this.#context.nowMs < this.#leavingUntilMs)
      return reply(failure("unavailable", "this node is leaving"));
    if (command.op === "enlist" && !this.#storage.hasFile) this.#storage.setHardState({});
    if (command.op === "fence" && command.group > this.#storage.hardState.group) {
      this.#voter.becomeFollower();
      this.#storage.setHardState({ group: command.group, term: 0, vote: "" });
    }
    this.#storage.afterSync(() => reply({ is: "status", status: this.status }));
  }

  /** Only the first voter may found a group, and only once, so that its first position names one state. */
  #found({ group, delayMs, keys }: Command & { op: "found" }): Failure | null {
    const storage = this.#storage;
    if (group.voters[0]?.id !== storage.hardState.id)
      return failure("invalid", "this node is not the group's first voter");
    const isSuperseded = group.id < (this.#published?.id ?? 0);
    if (isSuperseded || group.id <= Math.max(storage.hardState.group, storage.lastPosition.index))
      return failure("invalid", "this node already has this group or a newer one");
    const rows: Change[] = [{ table: "group", name: "", value: group }];
    if (delayMs > 0) rows.push({ table: "delay", name: allKeys, value: delayMs });
    for (const entry of keys ?? storage.state.under("")) {
      const isEphemeral = storage.state.tables.session.get(entry.session)?.deletesKeys === true;
      if (isAgreed(group, entry.key) && !isEphemeral)
        rows.push({
          table: "key",
          name: entry.key,
          value: { ...entry, session: "", modifyIndex: group.id },
        });
    }
    this.#voter.becomeFollower();
    storage.found(group.id, rows);
    this.#voter.becomeCandidate();
    return null;
  }
}
