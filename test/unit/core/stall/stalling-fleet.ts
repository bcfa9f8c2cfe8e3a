/** Runs `core/stall` on many nodes with one fixed list of members, over a network that delays and loses messages. */
import { type Address, actorId, address } from "../../../../core/base/ids.ts";
import type { Members, StallEffect } from "../../../../core/stall/port.ts";
import type { Stall } from "../../../../core/stall/stall.ts";
import { Stalls } from "../../../../core/stall/stalls.ts";
import { groupByRegion } from "../../../../core/swim/by-region.ts";
import {
  decodeBulletinMessage,
  encodeBulletinMessage,
} from "../../../../core/wire/bulletin-messages.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

const stepMs = 10;

export class StallingFleet {
  nowMs = 0;
  messages = 0;
  loss = 0;
  readonly nodes;
  readonly #rng;
  readonly #byAddress;
  readonly #arrivals = new Map<number, (() => void)[]>();

  constructor(size: number, regions = 1, seed = "1") {
    this.#rng = createRng(seed);
    const identities = Array.from({ length: size }, (_, n) => ({
      address: address(`n${String(n).padStart(3, "0")}`),
      actor: actorId(String(n).padStart(32, "0")),
      region: `r${n % regions}`,
      epoch: 1,
    }));
    const addresses = identities.map((one) => one.address);
    const byRegion = groupByRegion(identities);
    const identityOf = (member: Address) => identities[Number(member.slice(1))]!;
    this.nodes = identities.map((identity) => {
      const members = {
        identity,
        identityOf,
        leaving: false,
        isPeer: (member: Address) => member !== identity.address,
        aliveAddresses: () => addresses,
        aliveByRegion: () => byRegion,
        regionOf: (member: Address) => identityOf(member).region,
      } as unknown as Members;
      /** The highest version that it holds, of any actor. */
      const store = { held: 0 };
      const machine = new Stalls(members, ({ version }) => version <= store.held, this.#rng);
      const shown = new Map<Address, Map<string, string>>();
      return { ...identity, identity, store, machine, shown, isDeaf: false };
    });
    this.#byAddress = new Map(this.nodes.map((node) => [node.address, node]));
  }

  stall(n: number, cause: Stall["cause"] | null): void {
    const stall = cause && { cause, detail: "", sinceMs: this.nowMs - 2000 };
    this.act(n, (machine, out) => machine.setStall(this.nowMs, stall, out));
  }

  note(n: number, key: string, value: string, version: number | null, rank = 0): void {
    this.nodes[n]!.machine.setNotes(this.nowMs, [{ key, value, version, rank }], []);
  }

  /** What each node takes to be the stall of node `n`. */
  causesOf(n: number) {
    return this.nodes.map(({ machine }) => machine.stallOf(this.nodes[n]!.address)?.cause);
  }

  valuesOf(n: number, key: string) {
    return this.nodes.map(({ shown }) => shown.get(this.nodes[n]!.address)?.get(key));
  }

  run(ms: number): void {
    for (const untilMs = this.nowMs + ms; this.nowMs < untilMs; this.nowMs += stepMs) {
      for (const arrive of this.#arrivals.get(this.nowMs) ?? []) arrive();
      this.#arrivals.delete(this.nowMs);
      for (const [n, node] of this.nodes.entries())
        if (node.machine.dueMs <= this.nowMs)
          this.act(n, (machine, out) => machine.tick(this.nowMs, out));
    }
  }

  act(n: number, input: (machine: Stalls, out: StallEffect[]) => void): void {
    const node = this.nodes[n]!;
    const out: StallEffect[] = [];
    input(node.machine, out);
    for (const effect of out) {
      if (effect.type === "notes") node.shown.set(effect.about, effect.values);
      else if (effect.type === "send")
        this.#send(node.address, effect.to, encodeBulletinMessage(effect.message, this.nowMs));
    }
  }

  #send(from: Address, to: Address, bytes: Uint8Array): void {
    this.messages++;
    if (this.#byAddress.get(to)!.isDeaf || this.#rng.unit() < this.loss) return;
    const atMs = this.nowMs + stepMs * (1 + this.#rng.below(10));
    if (!this.#arrivals.has(atMs)) this.#arrivals.set(atMs, []);
    this.#arrivals
      .get(atMs)!
      .push(() =>
        this.act(Number(to.slice(1)), (machine, out) =>
          machine.message(atMs, from, decodeBulletinMessage(bytes, atMs)!, out),
        ),
      );
  }
}
