/**
 * Runs `core/stall` with a real timer and the transport. Each member spreads a "bulletin", which says whether its store is
 * stalled, and carries "notes": values of its own rows that some member may not have stored yet.
 */
import type { Address } from "../../../../core/base/ids.ts";
import type { Notice } from "../../../../core/node/event.ts";
import type { Replica } from "../../../../core/node/replica.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import type { OwnNote } from "../../../../core/stall/own-notes.ts";
import type { StallEffect } from "../../../../core/stall/port.ts";
import { type Stall, stalledAfterMs } from "../../../../core/stall/stall.ts";
import { Stalls } from "../../../../core/stall/stalls.ts";
import {
  decodeBulletinMessage,
  encodeBulletinMessage,
} from "../../../../core/wire/bulletin-messages.ts";
import { Alarm } from "../../../base/process/alarm.ts";
import { SystemRng } from "../../../base/process/random.ts";

export interface StallHostOptions {
  readonly replica: Replica;
  send(to: Address, bytes: Uint8Array): void;
  /** This member has announced another state. */
  changed(about: Address): void;
  noted(about: Address, values: ReadonlyMap<string, string>): void;
}

const slackMs = 20;

export class StallHost {
  readonly #options: StallHostOptions;
  readonly #machine: Stalls;
  readonly #alarm = new Alarm(() => this.#run((nowMs, out) => this.#machine.tick(nowMs, out)));

  constructor(options: StallHostOptions) {
    const { replica } = options;
    this.#options = options;
    this.#machine = new Stalls(replica.membership, (head) => replica.holds(head), new SystemRng());
    replica.stallOf = this.#machine.stallOf;
  }

  announcedBy(member: Address): Stall | null {
    return this.#machine.announcedBy(member);
  }

  setStall(stall: Omit<Stall, "sinceMs"> | null): void {
    const before = this.#machine.stallOf(this.#options.replica.membership.identity.address);
    this.#run((nowMs, out) => {
      // The time of its own migration does not count against the node.
      const goesOn = before !== null && before.cause !== "migrating";
      const sinceMs = goesOn ? before.sinceMs : nowMs - stalledAfterMs;
      this.#machine.setStall(nowMs, stall && { ...stall, sinceMs }, out);
    });
  }

  setNotes(notes: readonly OwnNote[], withdrawn: readonly string[]): void {
    this.#run((nowMs) => this.#machine.setNotes(nowMs, notes, withdrawn));
  }

  committed(chunks: readonly Chunk[]): void {
    const bytes = chunks.reduce((sum, { payload }) => sum + payload.length, 0);
    this.#machine.committed(performance.now(), bytes);
  }

  notice(notice: Notice): void {
    this.#run((nowMs, out) => this.#machine.notice(nowMs, notice, out));
  }

  /** @returns whether this message of the `host` channel was about bulletins @throws WireError */
  heard(from: Address, bytes: Uint8Array): boolean {
    const message = decodeBulletinMessage(bytes, performance.now());
    if (message !== null)
      this.#run((nowMs, out) => this.#machine.message(nowMs, from, message, out));
    return message !== null;
  }

  stop(): void {
    this.#alarm.cancel();
  }

  #run(work: (nowMs: number, out: StallEffect[]) => void): void {
    const nowMs = performance.now();
    const out: StallEffect[] = [];
    work(nowMs, out);
    for (const effect of out) {
      if (effect.type === "stall") this.#options.changed(effect.about);
      else if (effect.type === "notes") this.#options.noted(effect.about, effect.values);
      else this.#options.send(effect.to, encodeBulletinMessage(effect.message, nowMs));
    }
    const dueMs = Math.max(nowMs, this.#machine.dueMs);
    if (dueMs < this.#alarm.dueMs) this.#alarm.set(dueMs, dueMs > nowMs ? slackMs : 0);
  }
}
