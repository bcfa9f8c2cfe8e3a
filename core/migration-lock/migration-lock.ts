/**
 * Lets one node at a time migrate, over all rows that the reachable members have. The node asks every member for a lease
 * (`asker.ts`). Each member blocks its writes to the affected tables, and names the versions that the node must first receive
 * (`grantor.ts`). This state machine runs beside the replica and only reads from it. See `DESIGN.md`.
 */
import type { FencedHeads, MigrationEffect, MigrationView } from "./port.ts";
import { Asker, type MigrationRequest } from "./asker.ts";
import { Doubts } from "./doubts.ts";
import { digestOf, Electors, noRolls } from "./electors.ts";
import { Grantor } from "./grantor.ts";
import { Renewal } from "./renewal.ts";
import type { Rng } from "../base/rng.ts";
import type { Now } from "../node/event.ts";
import type { Address } from "../base/ids.ts";
import type {
  Head,
  RollOffer,
  Rolls,
  MigrationInquiry,
  MigrationMessage,
} from "../wire/migration-messages.ts";

/** How often the host calls `tick` while the machine `isActive`. */
export const lockTickMs = 100;

export class MigrationLock {
  readonly #view: MigrationView;
  readonly #asker: Asker;
  readonly #grantor: Grantor;
  readonly #doubts: Doubts;
  readonly #electors = new Electors();
  readonly #renewal: Renewal;

  /** @param rolls the lists of electors (`electors.ts`) that the node's last run has stored */
  constructor(view: MigrationView, rng: Rng, rolls: Rolls = noRolls) {
    this.#view = view;
    this.#asker = new Asker(view, this.#electors, rng);
    this.#doubts = new Doubts(view);
    this.#grantor = new Grantor(view, this.#doubts, this.#electors);
    this.#renewal = new Renewal(view, this.#electors, rng);
    this.#electors.learn(rolls);
  }

  get rolls(): Rolls {
    return this.#electors.rolls;
  }

  /** When to call `tick` even if the machine is not active. */
  get dueMs(): number {
    return this.#renewal.dueMs;
  }

  get isActive(): boolean {
    return this.#asker.isActive || this.#grantor.holder !== null || this.#doubts.nodes.length > 0;
  }

  /** Takes the lock, or changes which tables it blocks. The effect `held` follows, unless `release` or `lost` comes first. */
  hold(now: Now, wish: MigrationRequest): MigrationEffect[] {
    return this.#run(now, (out) => this.#asker.hold(now, wish, out));
  }

  release(now: Now): MigrationEffect[] {
    return this.#run(now, (out) => this.#asker.release(out));
  }

  /** Has the node that holds the lock end one of its sessions (TU09). */
  terminate(now: Now, session: number): MigrationEffect[] {
    return this.#run(now, (out) => this.#grantor.terminate(session, out));
  }

  message(now: Now, from: Address, message: MigrationMessage): MigrationEffect[] {
    return this.#run(now, (out) => this.#deliver(now, from, message, out));
  }

  fenced(now: Now, token: number, own: FencedHeads): MigrationEffect[] {
    return this.#run(now, (out) => this.#grantor.fenced(token, own, out));
  }

  /** Call when a `save` effect is done. @param migrations the latest migrations that the node holds, read after the effect */
  saved(
    now: Now,
    { to, receipt }: Extract<MigrationEffect, { type: "save" }>,
    migrations: readonly Head[],
  ): MigrationEffect[] {
    return this.#run(now, (out) =>
      out.push({ type: "send", to, message: { ...receipt, migrations } }),
    );
  }

  /** Call when a member has come, gone, been removed, stalled or recovered. */
  membersChanged(now: Now): void {
    this.#renewal.changed(now.monoMs);
  }

  /** Call when versions were applied or committed. */
  moved(now: Now): MigrationEffect[] {
    return this.#run(now, (out) => {
      this.#grantor.moved(out);
      this.#asker.settle(now.monoMs, out);
    });
  }

  tick(now: Now): MigrationEffect[] {
    return this.#run(now, (out) => {
      this.#grantor.tick(now.monoMs, out);
      this.#doubts.tick(now, this.#grantor.holder, out);
      this.#asker.tick(now, out);
      this.#renewal.tick(now, out);
    });
  }

  #deliver(now: Now, from: Address, message: MigrationMessage, out: MigrationEffect[]): void {
    if ("rolls" in message) this.#learn(now, message.rolls);
    if (message.kind === "ask") this.#grantor.asked(now.monoMs, from, message, out);
    else if (message.kind === "release") this.#grantor.released(from, message, out);
    else if (message.kind === "terminate") this.#asker.terminate(message, out);
    else if (message.kind === "inquiry") this.#tellOutcome(from, message, out);
    else if (message.kind === "outcome") this.#doubts.answered(from, message);
    else if (message.kind === "offer") this.#takeOffer(from, message, out);
    else if (message.kind === "receipt") this.#renewal.received(now, from, message, out);
    else this.#asker.answered(now, from, message, out);
  }

  #learn(now: Now, rolls: Rolls | null): void {
    const before = this.#electors.digest;
    if (rolls !== null) this.#electors.learn(rolls);
    if (this.#electors.digest !== before) this.#renewal.changed(now.monoMs);
  }

  #takeOffer(
    to: Address,
    { id, round, rolls: offered, after }: RollOffer,
    out: MigrationEffect[],
  ): void {
    const rolls = digestOf(offered) === this.#electors.digest ? null : this.rolls;
    const knowsOutcomes = this.#doubts.nodes.length === 0 && !this.#mayBeCommitting;
    const isCurrent = knowsOutcomes && after.every((head) => this.#view.holds(head));
    out.push({ type: "save", to, receipt: { kind: "receipt", id, round, rolls, isCurrent } });
  }

  /** A stalled store may still be working on a commit, although the node has lost the lock. */
  get #mayBeCommitting(): boolean {
    return this.#asker.isCommitting || this.#view.stallOf(this.#view.self) !== null;
  }

  #tellOutcome(to: Address, { id, round }: MigrationInquiry, out: MigrationEffect[]): void {
    if (this.#mayBeCommitting) return;
    out.push({
      type: "send",
      to,
      message: { kind: "outcome", id, round, heads: this.#view.heads() },
    });
  }

  /** A node is a member like any other, but its messages to itself need no network. */
  #run(now: Now, work: (out: MigrationEffect[]) => void): MigrationEffect[] {
    const { self } = this.#view;
    const all: MigrationEffect[] = [];
    const forHost: MigrationEffect[] = [];
    work(all);
    // The loop also visits the effects that it adds.
    for (const effect of all) {
      if (effect.type === "send" && effect.to === self)
        this.#deliver(now, self, effect.message, all);
      else forHost.push(effect);
    }
    return forHost;
  }
}
