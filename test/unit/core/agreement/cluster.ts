/** Machines with the timing of production, whose messages and syncs take no time unless a test holds them back. */
import { Agreement } from "../../../../core/agreement/agreement.ts";
import type { Command, Operation, Result } from "../../../../core/agreement/commands.ts";
import { agreementConfig } from "../../../../core/agreement/config.ts";
import type {
  AgreementEffect,
  AgreementEvent,
  AgreementMessage,
  Stored,
} from "../../../../core/agreement/messages.ts";
import type { Entry, Group, Session, VoterName } from "../../../../core/agreement/state.ts";
import { decodeAgreement, encodeAgreement } from "../../../../core/agreement/wire.ts";
import type { Address } from "../../../../core/base/ids.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

export const txn = (...operations: Operation[]): Command => ({ op: "txn", operations });
export const set = (key: string, bytes = 1): Command =>
  txn({ verb: "set", key, value: new Uint8Array(bytes) });
export const lock = (key: string, session: string): Command => txn({ verb: "lock", key, session });
export const create = (id: string, more: Partial<Session> = {}): Command => ({
  op: "create",
  session: { id, node: "", ttlMs: 0, lockDelayMs: 0, deletesKeys: false, details: "", ...more },
});

/** "ok", the code of a failure, the first reason of a conflict, or "waiting". */
export function outcome(result: Result | undefined): string | undefined {
  if (result === undefined) return "waiting";
  if (result.is === "conflict") return result.failed[0]?.reason;
  return result.is === "failure" ? result.code : "ok";
}

export class Cluster {
  nowMs = 0;
  readonly answers = new Map<number, Result>();
  readonly files = new Map<number, Stored>();
  readonly cutOff = new Set<number>();
  /** The nodes whose syncs never end. */
  readonly hung = new Set<number>();
  /** Sees the effects of each event. */
  observe?: (effects: readonly AgreementEffect[], n: number, event: AgreementEvent) => void;
  readonly #nodes: Agreement[] = [];
  readonly #events: [number, AgreementEvent][] = [];
  #lastId = 0;

  /** Node 0 leads. Two further nodes have no vote. */
  constructor(voters = 3, keys: readonly Entry[] = []) {
    for (let n = 0; n < voters + 2; n++) this.wipe(n);
    this.found(1000, [...Array(voters).keys()], { keys });
  }

  get leader(): number {
    return this.#nodes.findIndex(({ status }, n) => status.isLeader && !this.cutOff.has(n));
  }

  get group(): Group {
    return this.node(this.leader).status.group as Group;
  }

  node(n: number): Agreement {
    return this.#nodes[n] as Agreement;
  }

  wipe(n: number, stored: Stored | null = null): void {
    const [address, rng] = [String(n) as Address, createRng(String(++this.#lastId))];
    this.#nodes[n] = new Agreement({
      address,
      config: agreementConfig,
      rng,
      nowMs: this.nowMs,
      stored,
      members: () => this.#nodes.map((_, i) => String(i) as Address),
    });
  }

  found(
    id: number,
    nodes: number[],
    more: { keys?: readonly Entry[]; delayMs?: number; origin?: number } = {},
  ) {
    const voters = this.#enlist(nodes);
    const group = {
      id,
      version: id,
      voters,
      wanted: voters,
      prefixes: ["k"],
      longestTtlMs: 0,
      origin: more.origin ?? 1000,
    };
    const result = this.ask({ op: "found", group, delayMs: 0, ...more }, nodes[0]);
    if (outcome(result) === "ok") this.publish(group);
    return result;
  }

  configure(nodes: number[], prefixes = ["k"]): Command {
    return { op: "configure", version: this.group.version, wanted: this.#enlist(nodes), prefixes };
  }

  publish(group = this.group): void {
    for (const n of this.#nodes.keys()) this.post(n, { type: "group", group });
    this.pass(0);
  }

  post(n: number, event: AgreementEvent): void {
    this.#events.push([n, event]);
  }

  /** @returns the request's key in `answers` */
  begin(command: Command, n = this.leader): number {
    this.post(n, { type: "request", id: ++this.#lastId, command });
    return this.#lastId;
  }

  ask(command: Command, n = this.leader, waitMs = 0): Result | undefined {
    const id = this.begin(command, n);
    this.pass(waitMs);
    return this.answers.get(id);
  }

  /** Lets time pass until the request is answered. */
  answerTo(id: number, withinMs = 60_000): Result | undefined {
    const endMs = this.nowMs + withinMs;
    while (!this.answers.has(id) && this.nowMs < endMs) this.pass(agreementConfig.tickMs);
    return this.answers.get(id);
  }

  list(key = "k"): Result & { is: "keys" } {
    return this.ask({ op: "list", key }) as Result & { is: "keys" };
  }

  pass(ms: number): void {
    for (const endMs = this.nowMs + ms; ; ) {
      for (const [n, event] of this.#events) this.#handle(n, event);
      this.#events.length = 0;
      if (this.nowMs >= endMs) return;
      this.nowMs += agreementConfig.tickMs;
      for (const [n, { isActive }] of this.#nodes.entries())
        if (isActive) this.post(n, { type: "tick" });
    }
  }

  #enlist(nodes: number[]): VoterName[] {
    for (const n of nodes) this.ask({ op: "enlist" }, n);
    return nodes.map((n) => ({ id: this.node(n).status.id, address: String(n) as Address }));
  }

  #handle(n: number, event: AgreementEvent): void {
    const out: AgreementEffect[] = [];
    this.node(n).handle(event, this.nowMs, out);
    this.observe?.(out, n, event);
    for (const effect of out) {
      if (effect.type === "answer") this.answers.set(effect.id, effect.result);
      if (effect.type === "store") {
        const before = effect.isWhole ? [] : (this.files.get(n)?.changes ?? []);
        this.files.set(n, { ...effect, changes: [...before, ...effect.changes] });
      }
      if (effect.type === "store" && !this.hung.has(n)) this.post(n, { type: "stored" });
      if (effect.type !== "send" || this.cutOff.has(n) !== this.cutOff.has(Number(effect.to)))
        continue;
      if (!(effect.to in this.#nodes)) continue;
      const message = decodeAgreement(encodeAgreement(effect.message)) as AgreementMessage;
      this.post(Number(effect.to), { type: "message", from: String(n) as Address, message });
    }
  }
}
