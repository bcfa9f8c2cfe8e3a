/** Runs the real machine on a simulated node. Messages and rows go through their codec, and syncs do not block it. */
import { Agreement } from "../../../core/agreement/agreement.ts";
import { checkpointKey, parseCheckpoint } from "../../../core/agreement/checkpoint.ts";
import type { Command, Result } from "../../../core/agreement/commands.ts";
import { agreementConfig } from "../../../core/agreement/config.ts";
import type {
  AgreementEffect,
  AgreementEvent,
  AgreementMessage,
} from "../../../core/agreement/messages.ts";
import { noPosition } from "../../../core/agreement/state.ts";
import {
  decodeAgreement,
  decodeRow,
  encodeAgreement,
  encodeRow,
} from "../../../core/agreement/wire.ts";
import type { Address } from "../../../core/base/ids.ts";
import type { Rng } from "../../../core/base/rng.ts";
import {
  type FullProtocolNode,
  type Random,
  refusal,
  unknownOutcome,
} from "../../../packaging/exports/sim.ts";
import { Table } from "./table.ts";
import type { File, Witness } from "./witness.ts";

/** Shorter than in production, so that a run has many elections and expiries. */
export const timing = {
  tickMs: 25,
  heartbeatMs: 50,
  electionMs: 150,
  requestMs: 600,
  confirmMs: 150,
};

/** Less than `requestMs`, after which a disk is taken to hang. */
export const slowSyncMs = 450;

export const params = {
  /** The mean time of a sync. One in fifty takes twenty times as long. */
  syncMs: 3,
  batchBytes: agreementConfig.batchBytes,
  recentBytes: agreementConfig.recentBytes,
  /** The mean time between an operator's actions; 0 for none. */
  operatorMs: 1000,
  losesDisks: true,
  /** Whether the operator replaces one host after another, and writes a book to see what survives. */
  replacesHosts: false,
  chasesUntilMs: 0,
  /** Until then a leader's ticks may be very late, so that it goes on long after it is deposed. */
  lateTicksUntilMs: 0,
  /** Whether some holders rely on a blocking read. Their lock delay leaves time for few holds. */
  holdsByRead: true,
};

/** `waitMs` cancels the command, and `to` is the node of a `NodeCommand`. */
export type Request = (Command | { op: "resign" }) & { waitMs?: number; to?: number };

export const addressOf = (n: number): Address => `n${n}` as Address;
export const numberOf = (address: string): number => Number(address.slice(1));

const toText = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
const toBytes = (text: string): Uint8Array => Buffer.from(text, "base64");

const rngOf = (random: Random): Rng => ({
  fork: () => rngOf(random),
  uint32: () => Math.floor(random.unit() * 2 ** 32),
  below: (bound) => random.below(bound),
  unit: () => random.unit(),
});

type Packet = { kind: string; bytes: string };
type Node = FullProtocolNode<Packet, typeof params>;

export class Host {
  readonly #node: Node;
  readonly #witness: Witness;
  readonly #machine: Agreement;
  readonly #table: Table;
  /** The file after the last write, and after each write that is not yet synced. */
  #file: File | undefined;
  readonly #writes: File[] = [];
  readonly #replies = new Map<number, (value: unknown) => void>();
  #lastId = 0;
  #isLeader = false;

  constructor(node: Node) {
    this.#node = node;
    this.#witness = node.ghost;
    this.#table = this.#witness.tables[node.n] = new Table(node.rng);
    const file = node.disk.get<File>("file");
    const changes = Object.values(file?.rows ?? {}).map((row) => decodeRow(toBytes(row)));
    this.#file = file;
    this.#machine = new Agreement({
      address: addressOf(node.n),
      config: { ...timing, ...node.params },
      rng: rngOf(node.rng),
      nowMs: node.monotonicMs,
      stored: file === undefined ? null : { ...file, changes },
    });
  }

  start(): void {
    const [node, witness] = [this.#node, this.#witness];
    if (witness.writing.delete(node.n))
      witness.seen.add("a crash falls between a write and its sync");
    node.disk.sync();
    witness.ids[node.n] = undefined;
    if (this.#file !== undefined) witness.synced(node.n, this.#file);
    this.#hearOfGroup();
    node.setTimer("tick", node.rng.below(timing.tickMs));
  }

  message(from: number, { bytes }: Packet): void {
    const message = decodeAgreement(toBytes(bytes)) as AgreementMessage;
    if (this.#writes.length > 0) this.#witness.seen.add("an event is handled during a sync");
    this.#handle({ type: "message", from: addressOf(from), message });
  }

  request(
    { waitMs, to = this.#node.n, ...command }: Request,
    reply: (value: unknown) => void,
  ): void {
    if (command.op === "resign") {
      this.#handle({ type: "resign" });
      return reply(null);
    }
    if (command.op === "inspect")
      this.#handle({
        type: "mirror",
        at: parseCheckpoint(this.#table.get(checkpointKey)) ?? undefined,
      });
    const id = ++this.#lastId;
    this.#replies.set(id, reply);
    if (waitMs !== undefined) this.#node.setTimer(`cancel ${id}`, waitMs, id);
    this.#handle({ type: "request", id, command, to: addressOf(to) });
  }

  timer(name: string, id: number): void {
    const node = this.#node;
    if (name === "tick") this.#tick();
    else if (name === "sync") {
      node.disk.sync();
      node.setTimer("stored", 0);
    } else if (name === "stored") {
      this.#witness.writing.delete(node.n);
      this.#witness.synced(node.n, this.#writes.shift() as File);
      if (this.#writes.length > 0) this.#write();
      this.#handle({ type: "stored" });
    } else {
      this.#handle({ type: "cancel", id });
      this.#replies.get(id)?.(unknownOutcome("cancelled"));
      this.#replies.delete(id);
    }
  }

  state(): { role: string } {
    return { role: this.#isLeader ? "leader" : "follower" };
  }

  #tick(): void {
    const node = this.#node;
    if (this.#witness.stuck === null) return;
    const isLate =
      this.#isLeader && node.nowMs < node.params.lateTicksUntilMs && node.rng.chance(0.2);
    node.setTimer("tick", isLate ? node.rng.below(1500) : timing.tickMs);
    (this.#witness.ticksMs[node.n] ??= []).push(node.nowMs);
    this.#table.tick();
    if (node.rng.chance(0.15)) this.#hearOfGroup();
    if (this.#machine.isActive) this.#handle({ type: "tick" });
  }

  #hearOfGroup(): void {
    this.#table.exchange(this.#witness.fleet);
    const { group } = this.#table;
    if (group !== null) this.#handle({ type: "group", group });
  }

  #handle(event: AgreementEvent): void {
    const [node, witness] = [this.#node, this.#witness];
    const out: AgreementEffect[] = [];
    this.#machine.handle(event, node.monotonicMs, out);
    for (const effect of out) {
      if (effect.type === "committed" || effect.type === "deposed")
        this.#table.mirror.handle(effect);
      if (effect.type === "send") {
        const { to, message, isReliable } = effect;
        const packet = { kind: message.kind, bytes: toText(encodeAgreement(message)) };
        witness.sent(message);
        node.send(numberOf(to), packet, { reliable: isReliable });
      } else if (effect.type === "store") this.#store(effect);
      else if (effect.type === "answer") this.#answer(effect.id, effect.result);
      else if (effect.type === "deposed") this.#isLeader = false;
      else if (effect.type === "dropped") witness.broken ??= `a message is dropped: ${effect.why}`;
      else if (effect.type === "copy") witness.broken ??= "a voter takes itself for a copy";
      else
        witness.committed(
          this.#file?.hardState.group ?? 0,
          effect.stamp,
          effect.changes,
          node.nowMs,
        );
    }
    if (this.#isLeader) return;
    const { isLeader, group, term } = this.#machine.status;
    this.#isLeader = isLeader;
    if (isLeader && group !== null) witness.elected(node.n, group, term);
  }

  #answer(id: number, result: Result): void {
    const reply = this.#replies.get(id);
    if (reply === undefined) throw new Error(`request ${id} is not waiting for an answer`);
    if (result.is === "unchanged" || (result.is === "failure" && result.code === "notLeader"))
      throw new Error("a reply that is meant for the forwarder has reached a client");
    this.#replies.delete(id);
    this.#node.clearTimer(`cancel ${id}`);
    if (result.is !== "failure") {
      if (this.#file === undefined) this.#witness.seen.add("a node without a vote forwards");
      reply(result);
    } else if (result.code === "unknown") {
      this.#witness.seen.add("an outcome is unknown");
      reply(unknownOutcome(result.why));
    } else reply(refusal(result.why));
  }

  #store({ hardState, position, changes, isWhole }: AgreementEffect & { type: "store" }): void {
    const rows = new Map(Object.entries(isWhole ? {} : (this.#file?.rows ?? {})));
    for (const change of changes) {
      const name = `${change.table} ${change.name}`;
      if (change.value === null) rows.delete(name);
      else rows.set(name, toText(encodeRow(change)));
    }
    const file = { hardState, position, rows: Object.fromEntries(rows) };
    const row = rows.has("group ") ? decodeRow(toBytes(rows.get("group ") as string)) : null;
    if (row?.table === "group" && row.value !== null)
      this.#witness.wrote(
        row.value,
        file,
        this.#file?.position ?? noPosition,
        changes,
        this.#node.nowMs,
      );
    this.#file = file;
    if (this.#writes.push(file) === 1) this.#write();
  }

  #write(): void {
    const node = this.#node;
    this.#witness.writing.add(node.n);
    node.disk.set("file", this.#writes[0]);
    const usualMs = node.params.syncMs * (node.rng.chance(0.02) ? 20 : 2 * node.rng.unit());
    node.setTimer(
      "sync",
      node.nowMs < (this.#witness.slowUntilMs[node.n] ?? 0) ? slowSyncMs : usualMs,
    );
  }
}
