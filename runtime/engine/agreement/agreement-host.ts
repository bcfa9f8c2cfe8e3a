/**
 * Runs the consensus state machine of `core/agreement` on the network thread, and gives it a clock, the transport and the file in
 * which a voter persists its state. A group is the set of voters; the mirror is the copy of their keys in `catalog_keys`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Agreement } from "../../../core/agreement/agreement.ts";
import {
  type Command,
  failure,
  isRepeatable,
  type Result,
} from "../../../core/agreement/commands.ts";
import type { Head } from "../../../core/wire/migration-messages.ts";
import { agreementConfig as config } from "../../../core/agreement/config.ts";
import type { AgreementEffect, AgreementEvent, Stored } from "../../../core/agreement/messages.ts";
import type { MirrorEvent } from "../../../core/agreement/mirror.ts";
import { type Group, hasVoter, isNewerGroup, spareVoters } from "../../../core/agreement/state.ts";
import { decodeAgreement, encodeAgreement } from "../../../core/agreement/wire.ts";
import type { ActorId, Address } from "../../../core/base/ids.ts";
import { WireError } from "../../../core/wire/wire-error.ts";
import { SystemRng } from "../../base/process/random.ts";
import type { Answer, Question } from "../service/agreement-service.ts";
import { type Owner, VoterFile, type Write } from "./voter-file.ts";

type GroupNews = Extract<AgreementEvent, { type: "group" }>;
type MirrorNews = Extract<AgreementEvent, { type: "mirror" }>;
/** The latest versions whose commit was acknowledged to clients. The writer process may report them to this thread only later. */
type Written = { readonly type: "written"; readonly heads: readonly Head[] };
export type HostInput = Question | GroupNews | MirrorNews | Written | { readonly type: "resign" };
export type HostOutput = Answer | GroupNews | MirrorEvent;

export interface HostOptions extends Owner {
  readonly address: Address;
  readonly path: string;
  readonly members?: () => readonly Address[];
  /** The last version of an actor that the replica holds. */
  readonly headOf?: (actor: ActorId) => number;
  /** Broadcasts at once the versions that are being held back for a batch. */
  readonly hurry?: () => void;
  send(to: Address, isReliable: boolean, bytes: Uint8Array): void;
  report(output: HostOutput): void;
  log(level: "info" | "warn" | "error", message: string, fields: object): void;
}

/** Fits QUIC's smallest packet. Datagrams do not wait behind a snapshot, which shares the channel. */
const datagramBytes = 1000;
const reopenMs = 5000;

export class AgreementHost {
  readonly #options: HostOptions;
  #machine: Agreement;
  /** Null while the voter's file cannot be used. The state machine then has no vote, and only forwards requests. */
  #file: VoterFile | null = null;
  #writes: Write[] = [];
  #writing: Promise<void> | null = null;
  /** The calls of `erase` that wait for their turn among the writes. */
  readonly #erasures: PromiseWithResolvers<void>[] = [];
  readonly #asked = new Map<number, Command>();
  #published: Group | null = null;
  #reported: Group | null = null;
  #written: readonly Head[] = [];
  #isOpening = false;
  #isTickDue = false;
  #dropped = 0;
  #reopen: NodeJS.Timeout | undefined;

  constructor(options: HostOptions) {
    this.#options = options;
    this.#machine = this.#newMachine(null);
  }

  get counters(): Record<string, number> {
    const [group, { status }] = [this.#machine.group ?? this.#reported, this.#machine];
    if (group === null) return {};
    return {
      agreement_voter: Number(hasVoter(group.voters, status.id)),
      agreement_leader: Number(status.isLeader),
      agreement_spare_voters: status.isLeader ? spareVoters(group, status.healthy) : 0,
      agreement_term: status.term,
      agreement_keys: status.keys,
      agreement_sessions: status.sessions,
      agreement_state_bytes: status.bytes,
      agreement_waiting_requests: this.#asked.size,
      agreement_dropped_messages_total: this.#dropped,
      agreement_file_failing: Number(this.#file === null),
    };
  }

  /** Starts from the file. If that fails, it is tried again later. */
  async open(whyVoid?: string): Promise<void> {
    const { path, address, clusterId } = this.#options;
    this.#isOpening = true;
    await this.#writing;
    const file = new VoterFile(path, { address, clusterId });
    try {
      const message =
        "the voter's file was set aside, so this node has no vote: see patina agreement status";
      const stored = await file.open(
        (why, to) => this.#options.log("error", message, { why, to }),
        whyVoid,
      );
      this.#restart(file, stored);
    } catch (error) {
      await file.close();
      this.#fail((error as Error).message);
    }
    this.#isOpening = false;
  }

  /** Resolves when this node has handed its leadership over, or has given up on that. */
  async resign(): Promise<void> {
    this.#handle({ type: "resign" });
    for (let ms = 0; this.#machine.role === "leader" && ms < 2 * config.electionMs; ms += 10)
      await sleep(10);
  }

  /** Removes former values from the file, after a purge. @throws Error if the file cannot be used now */
  erase(): Promise<void> {
    // A rewrite would bring back a file that is being set aside.
    if (this.#file === null || this.#isOpening)
      return Promise.reject(new Error("the voter's file is not open"));
    const erasure = Promise.withResolvers<void>();
    this.#erasures.push(erasure);
    this.#writing ??= this.#write(this.#file);
    return erasure.promise;
  }

  close(): void {
    clearTimeout(this.#reopen);
    this.#restart(null, null);
  }

  take(input: HostInput): void {
    if (input.type === "written") {
      this.#written = input.heads;
      return;
    }
    // Broadcast the batched versions now, because the lock's next holder is about to wait for them.
    if (input.type === "request" && "carried" in input.command && input.command.op !== "renew")
      this.#options.hurry?.();
    if (input.type === "group" && isNewerGroup(input.group, this.#published))
      this.#published = input.group;
    if (input.type === "cancel") this.#asked.delete(input.id);
    if (input.type === "request") this.#asked.set(input.id, input.command);
    this.#handle(input);
  }

  message(from: Address, bytes: Uint8Array): void {
    try {
      const message = decodeAgreement(bytes);
      if (message !== null) this.#handle({ type: "message", from, message });
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#drop(from, error.message);
    }
  }

  #drop(from: Address, why: string): void {
    this.#dropped++;
    this.#options.log("warn", "dropped an invalid agreement message from a peer", { from, why });
  }

  #handle(event: AgreementEvent): void {
    try {
      const effects: AgreementEffect[] = [];
      this.#machine.handle(event, performance.now(), effects);
      for (const effect of effects) this.#carryOut(effect);
    } catch (error) {
      // The protocol tolerates crashes, so restart only the state machine rather than the whole node.
      this.#fail(`a bug in Patina, please report it: ${(error as Error).stack}`);
    }
    const { group, isActive } = this.#machine;
    if (group !== null && group !== this.#reported) this.#options.report({ type: "group", group });
    this.#reported = group ?? this.#reported;
    if (!isActive || this.#isTickDue) return;
    this.#isTickDue = true;
    // As in `DueTimers`, messages that arrived during a stall are handled before the tick.
    setTimeout(setImmediate, config.tickMs, () => {
      this.#isTickDue = false;
      this.#handle({ type: "tick" });
    });
  }

  #carryOut(effect: AgreementEffect): void {
    if (effect.type === "send") {
      const bytes = encodeAgreement(effect.message);
      this.#options.send(effect.to, effect.isReliable || bytes.length > datagramBytes, bytes);
    } else if (effect.type === "store") {
      if (this.#file === null) return;
      this.#writes.push(effect);
      this.#writing ??= this.#write(this.#file);
    } else if (effect.type === "answer") this.#answer(effect.id, effect.result);
    else if (effect.type === "dropped") this.#drop(effect.from, effect.why);
    else if (effect.type === "copy")
      void this.open(`it is a copy of the voter's file at ${effect.of}`);
    else {
      if (effect.type === "deposed")
        this.#options.log("info", "this node has stopped leading the voters", {});
      else if (effect.isWhole)
        this.#options.log("info", "this node leads the voters", effect.stamp);
      this.#options.report(effect);
    }
  }

  async #write(file: VoterFile): Promise<void> {
    try {
      while (this.#writes.length + this.#erasures.length > 0) {
        if (this.#erasures.length > 0)
          await file.erase().then(() => this.#erasures.shift()?.resolve());
        const writes = this.#writes.splice(0);
        if (writes.length > 0) await file.write(writes);
        for (let i = 0; i < writes.length && this.#file === file; i++)
          this.#handle({ type: "stored" });
      }
    } catch (error) {
      if (this.#file === file) this.#fail((error as Error).message);
      for (const { reject } of this.#erasures.splice(0)) reject(error);
    }
    this.#writing = null;
  }

  #fail(why: string): void {
    const { path } = this.#options;
    this.#options.log("error", "this node cannot vote; retrying", { path, why });
    if (this.#file !== null) this.#restart(null, null);
    this.#reopen ??= setTimeout(() => void this.#retry(), reopenMs);
  }

  async #retry(): Promise<void> {
    await this.open();
    if (this.#file === null) this.#reopen?.refresh();
    else this.#reopen = undefined;
  }

  #restart(file: VoterFile | null, stored: Stored | null): void {
    const old = this.#file;
    void Promise.resolve(this.#writing).then(() => old?.close());
    if (this.#machine.status.isLeader) this.#carryOut({ type: "deposed" });
    for (const [id, command] of this.#asked)
      this.#answer(
        id,
        failure(
          isRepeatable(command) ? "unavailable" : "unknown",
          "agreement was interrupted on this node",
        ),
      );
    const { mirror } = this.#machine.status;
    [this.#file, this.#writes] = [file, []];
    this.#machine = this.#newMachine(stored);
    this.#handle({ type: "mirror", at: mirror });
    const group = this.#published;
    this.#handle(group === null ? { type: "tick" } : { type: "group", group });
  }

  #newMachine(stored: Stored | null): Agreement {
    const { address, members } = this.#options;
    return new Agreement({
      members,
      address,
      config,
      rng: new SystemRng(),
      nowMs: performance.now(),
      stored,
      voidIndex: this.#file?.voidIndex,
      headOf: (actor) =>
        Math.max(
          this.#options.headOf?.(actor) ?? 0,
          this.#written.find((head) => head.actor === actor)?.version ?? 0,
        ),
    });
  }

  #answer(id: number, result: Result): void {
    this.#asked.delete(id);
    this.#options.report({ type: "answer", id, result });
  }
}
