/**
 * Tracks in-doubt migrations: a node has announced their commit to this member, which has not learnt the outcome (TU11). Such a
 * node may hold the only copy of a migration.
 */
import type { Address } from "../base/ids.ts";
import type { Now } from "../node/event.ts";
import type { Head, MigrationAsk, MigrationOutcome } from "../wire/migration-messages.ts";
import type { MigrationEffect, MigrationView } from "./port.ts";

const inquireEveryMs = 1000;

interface Doubt extends Pick<MigrationAsk, "id" | "round"> {
  /** The versions among which the migration is, if it has committed; null until the node has answered. */
  outcome: readonly Head[] | null;
}

export class Doubts {
  readonly #view: MigrationView;
  readonly #doubts = new Map<Address, Doubt>();
  #inquiredMs = -Infinity;

  constructor(view: MigrationView) {
    this.#view = view;
  }

  get nodes(): Address[] {
    return [...this.#doubts.keys()];
  }

  announced(node: Address, { id, round }: MigrationAsk): void {
    if (node !== this.#view.self) this.#doubts.set(node, { id, round, outcome: null });
  }

  /** Call when this member holds all migrations that the node had committed when it sent this request. */
  resolve(node: Address, { id, round }: MigrationAsk): void {
    const doubt = this.#doubts.get(node);
    // A request that was delayed says nothing about a later commit. Those of another process are not ordered.
    if (doubt?.id === id && doubt.round < round) this.#doubts.delete(node);
  }

  answered(node: Address, { id, round, heads }: MigrationOutcome): void {
    const doubt = this.#doubts.get(node);
    if (doubt?.id === id && doubt.round === round) doubt.outcome = heads;
  }

  /** @param holder the node that has this member's grant, and will tell the outcome by itself */
  tick(now: Now, holder: Address | null, out: MigrationEffect[]): void {
    if (this.#doubts.size === 0 || now.monoMs - this.#inquiredMs < inquireEveryMs) return;
    this.#inquiredMs = now.monoMs;
    const members = this.#view.members(now);
    for (const [node, { id, round, outcome }] of this.#doubts) {
      const state = members.find(({ address }) => address === node)?.state;
      const isHeld = outcome?.every((head) => this.#view.holds(head)) === true;
      if (state === undefined || isHeld) this.#doubts.delete(node);
      else if (state === "up" && node !== holder)
        out.push({ type: "send", to: node, message: { kind: "inquiry", id, round } });
    }
  }
}
